"""Code that runs in Lambda and on EC2 instances."""
