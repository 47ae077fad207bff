"""A Kubernetes cluster that runs real pods, in namespaces of this machine. It changes none of its settings."""
