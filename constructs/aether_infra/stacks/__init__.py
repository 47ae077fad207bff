"""Builds the stacks of configuration files, and connects them to their states."""
