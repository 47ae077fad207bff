# Define the functions that this node's supervisor needs, and choose its main program.
#
# Reads: DIALECT ROLE SUPERVISOR
# Sets: MAIN_PROGRAM

LOADED_SCRIPTS=''
load() { # scripts
    for loaded_script in "$@"; do
        LOADED_SCRIPTS="$LOADED_SCRIPTS $loaded_script"
        . "$SUPERVISOR/$loaded_script"
    done
}
# Returns 0 if the script is loaded. A supervisor loads only what its node needs, so check before an optional call.
includes() { # file name of a script
    case "$LOADED_SCRIPTS " in *"/$1 "*) ;; *) return 1 ;; esac
}
load_core_scripts() {
    load watcher/gate-rollout.sh keeper/store-applications.sh common/overrides.sh keeper/observe-applications.sh
    load common/blueprints.sh keeper/change-applications.sh keeper/track-plan.sh keeper/converge-applications.sh
    load keeper/share-record.sh keeper/keep-applications.sh reporter/measure-cpu.sh reporter/probe-writes.sh
    load reporter/report-jvm.sh reporter/find-problems.sh reporter/clean-tmp.sh reporter/publish-metrics.sh
    load reporter/measure-heap.sh reporter/report-node.sh
}

load generated/protocol.sh common/join-keys.sh "generated/api-$DIALECT.sh"
load common/timeouts.sh common/basics.sh common/json.sh common/query-nodes.sh main/supervise-parts.sh
load main/keep-notes.sh main/record-restarts.sh main/prepare-node.sh main/load-agent.sh main/drain-node.sh
load main/load-repairs.sh main/run-process.sh main/explain-failure.sh main/limit-requests.sh reporter/count-requests.sh
if [ "$ROLE" = worker ]; then
    load standalone/worker-timeouts.sh keeper/store-applications.sh common/blueprints.sh reporter/measure-cpu.sh
    load reporter/find-problems.sh reporter/clean-tmp.sh reporter/publish-metrics.sh reporter/report-node.sh
    load standalone/isolate-node.sh standalone/read-record.sh standalone/download-version.sh
    load standalone/run-version.sh standalone/switch-version.sh standalone/take-turns.sh standalone/follow-record.sh
    load reporter/measure-heap.sh standalone/report-worker.sh standalone/watch-worker.sh
    MAIN_PROGRAM=standalone/start-worker.sh
else
    load_core_scripts
    load watcher/gate-pod.sh watcher/resize-cluster.sh watcher/observe-node.sh watcher/observe-peers.sh
    load watcher/classify-node.sh watcher/verify-instances.sh watcher/repair-writes.sh watcher/repair-node.sh
    load reporter/compare-state.sh watcher/track-start.sh watcher/decide-node.sh reporter/forget-workers.sh
    load reporter/guard-port.sh watcher/watch-node.sh main/wait-for-turn.sh
    MAIN_PROGRAM=main/start-node.sh
fi
