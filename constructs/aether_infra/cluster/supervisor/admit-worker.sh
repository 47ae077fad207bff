# Keep a new worker from forming a second quorum.
#
# It votes until the leader demotes it (`RabiaEngine`), and the quorum does not grow. Together with a core node that is
# cut off, it could therefore elect a second leader and commit writes.
#
# Reads: API_PROBE API_ROLES CORE_MAX DEMOTION_TIMEOUT FAST_INTERVAL NODE_ID START_SECONDS leader started_at voter_hosts
# Sets: nothing

core_nodes_agree() {
    agreed_leader=''
    for host in $voter_hosts; do
        if read_status "$host"; then
            [ "$leader" != none ] && [ "$leader" = "${agreed_leader:-$leader}" ] || return
            # A node that is cut off can still name the right leader, but the others do not list it.
            [ "$(count_core_members)" -ge "$CORE_MAX" ] || return
            agreed_leader=$leader
        else
            is_member "$host" || return # it may reject this node's API key, or have another API
        fi
    done
}
wait_for_agreement() {
    until core_nodes_agree; do
        report_unready 'a worker starts only when all core nodes agree on a leader'
        pause "$FAST_INTERVAL"
    done
}
is_demoted() {
    has_line "$(get 127.0.0.1 "$API_ROLES" | json_fields nodes nodeId role)" "$NODE_ID WORKER"
}
# A node with an unknown API is left to `decide`.
await_demotion() {
    voting_since=''
    until is_demoted; do
        core_nodes_agree || restart 'the core nodes no longer agree on a leader'
        if [ -n "$voting_since" ]; then
            if [ "$(seconds_since "$voting_since")" -ge "$DEMOTION_TIMEOUT" ]; then
                get 127.0.0.1 "$API_PROBE" >/dev/null || return
                restart 'the leader has not demoted it to a worker'
            fi
        elif is_live 127.0.0.1; then
            voting_since=$(now)
        elif [ "$(seconds_since "$started_at")" -ge "$START_SECONDS" ]; then
            restart 'it does not respond'
        fi
        pause 1
    done
}
