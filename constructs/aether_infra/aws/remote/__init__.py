"""The CLI's access to clusters on AWS. It runs on the operator's machine."""
