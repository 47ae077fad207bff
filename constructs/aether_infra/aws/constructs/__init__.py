"""The constructs and stacks for AWS. They run at synthesis."""
