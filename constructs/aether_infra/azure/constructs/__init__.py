"""The constructs and stacks for Azure. They run at synthesis."""
