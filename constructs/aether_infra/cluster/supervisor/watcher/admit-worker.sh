# Keep a new worker from forming a second quorum.
#
# It votes until the leader demotes it (`RabiaEngine`), and the quorum does not grow. Together with a core node that is
# cut off, it could therefore elect a second leader and commit writes.
#
# Reads: API_PROBE API_ROLES CORE_MAX FAST_INTERVAL NODE_ID action is_split leader state voter_hosts
# Sets: is_split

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
        supervise_for "$FAST_INTERVAL"
    done
}
is_demoted() {
    has_line "$(get 127.0.0.1 "$API_ROLES" | json_fields nodes nodeId role)" "$NODE_ID WORKER"
}
# Until then, the worker is in the state `voting`, or `dead` while it starts. One with an unknown API is left to the
# watcher's rounds.
await_demotion() {
    until is_demoted; do
        if core_nodes_agree; then is_split=no; else is_split=yes; fi
        if [ "$state" = voting ] || is_live 127.0.0.1; then enter_state voting; else enter_state dead; fi
        decide
        if [ "$action" = restart ]; then
            if [ "$state" = voting ] && [ "$is_split" = no ]; then get 127.0.0.1 "$API_PROBE" >/dev/null || return; fi
            restart
        fi
        pause 1
    done
}
