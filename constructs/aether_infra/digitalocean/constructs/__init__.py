"""The constructs and stacks for DigitalOcean. They run at synthesis."""
