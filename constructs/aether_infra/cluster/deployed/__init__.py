"""Templates of the scripts and units that run on the VMs of every cloud."""
