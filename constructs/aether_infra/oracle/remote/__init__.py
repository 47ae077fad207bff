"""The CLI's access to clusters on Oracle Cloud. It runs on the operator's machine."""
