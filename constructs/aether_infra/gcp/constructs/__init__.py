"""The constructs and stacks for Google Cloud. They run at synthesis."""
