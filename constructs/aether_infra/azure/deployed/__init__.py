"""Code that runs on Azure virtual machines."""
