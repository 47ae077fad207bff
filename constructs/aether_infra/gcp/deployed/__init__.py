"""Code that runs on Compute Engine instances."""
