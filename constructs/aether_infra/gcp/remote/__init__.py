"""The CLI's access to clusters on Google Cloud. It runs on the operator's machine."""
