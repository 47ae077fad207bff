"""Boots the user data of a stack with real systemd, cloud-init and Docker or Podman, under systemd-nspawn.

`seeds` renders the user data, `network` connects guests to each other and to a registry, and `guest` controls one of
them. `tests/fakes/vm_services.py` is their cloud. `make test-boot` builds the VM image.
"""
