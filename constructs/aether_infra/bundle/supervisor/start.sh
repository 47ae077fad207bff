# The supervisor's entry point: start.sh ROLE DIALECT REPAIRS [COMMAND...]
#
# ROLE     is `core` or `worker`
# DIALECT  names the node's management API: see `cluster/dialects.py`
# REPAIRS  is `on` or `off`
# COMMAND  starts the node; default: Java
#
# common/      has what all parts (the supervisor's processes) use: the log, requests to nodes, JSON and timeouts
# main/        has the main process, which starts and stops Java and the other parts
# watcher/     observes the node. `decide-node.awk` decides whether it gets traffic or restarts
# keeper/      saves and restores the applications
# reporter/    finds problems, and publishes them with the metrics
# standalone/  replaces the main program, the watcher and the keeper on a worker
# generated/   exists only in the bundle: see `bundle/variables.py`
#
# Reads: MAIN_PROGRAM SUPERVISOR
# Sets: DIALECT REPAIRS ROLE SUPERVISOR

# This script must run before any assignment, because it saves the container's environment.
. "${0%/*}/common/environment.sh"
SUPERVISOR=${0%/*} ROLE=$1 DIALECT=$2 REPAIRS=$3
shift 3
. "$SUPERVISOR/load.sh"
. "$SUPERVISOR/$MAIN_PROGRAM"
