"""Code that runs on Oracle Cloud compute instances."""
