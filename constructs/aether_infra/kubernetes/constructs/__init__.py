"""The constructs and stacks for Kubernetes. They run at synthesis."""
