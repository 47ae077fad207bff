"""Code that runs on Droplets."""
