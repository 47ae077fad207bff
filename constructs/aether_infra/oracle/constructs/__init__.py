"""The constructs and stacks for Oracle Cloud. They run at synthesis."""
