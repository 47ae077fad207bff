"""The CLI's access to clusters on Azure. It runs on the operator's machine."""
