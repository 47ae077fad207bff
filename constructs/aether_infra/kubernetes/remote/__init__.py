"""The CLI's access to clusters on Kubernetes. It runs on the operator's machine."""
