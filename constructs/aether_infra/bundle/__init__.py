"""The bundle of Aether 1.0.0-alpha: the one archive that every node runs, on every compute type.

supervisor/       the shell program that runs and watches the node. `start.sh` is its entry point
java/             the sources of `repairs.jar`, which is committed so that users need no JDK: see `make java`
archive.py        packs both
variables.py      generates the files through which the supervisor shares definitions with the CLI
selection.py      chooses between this bundle and that of 1.0.0-rc4, which is in `runtime`
start_command.py  the command that verifies and runs the archive in a node's container
"""
