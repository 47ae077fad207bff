# Observe the node's process and its routes.
#
# Reads: API_NODE_ROUTES API_PROBE HTTP_ERROR READINESS_PATH api has_joined is_alive is_busy is_ready leader members
#   state
# Sets: api can_write is_alive is_busy is_ready is_suspended leader lost_routes members

# A busy node can miss a request, so it keeps its last `leader` and `members`.
observe_own_status() {
    is_alive=yes is_busy=no known_leader=$leader known_members=$members
    if [ "$api" = unknown ]; then
        is_live 127.0.0.1 || { is_alive=no && note_silence && return; }
        get 127.0.0.1 "$API_PROBE" >/dev/null || return
        api=supported
    fi
    if read_status 127.0.0.1; then return; fi
    if [ "$has_joined" = yes ]; then
        leader=$known_leader members=$known_members
        if is_working; then is_busy=yes; else is_alive=no; fi
    else
        is_live 127.0.0.1 || is_alive=no
        note_silence
    fi
}
observe_readiness() {
    get 127.0.0.1 "$READINESS_PATH" >/dev/null
    case $? in
    0) is_ready=yes ;;
    "$HTTP_ERROR")
        if [ "$is_ready" = yes ] && [ "$has_joined" = yes ]; then is_suspended=yes; fi
        is_ready=no
        ;;
    esac
}
observe_node() {
    if [ -e /tmp/writes-failing ]; then can_write=no; else can_write=yes; fi
    observe_own_status
    set_flag /tmp/health/management-port [ "$is_busy" = yes ]
    if [ "$is_alive" = no ]; then
        is_ready=no
        return
    fi
    if [ "$api" = unknown ]; then
        observe_readiness
        return
    fi
    set_flag /tmp/unmanaged false # the node was only too busy for the probes
    observe_peers
    # A node that stops being ready also loses its leader, so a ready node with a leader needs no readiness request.
    if [ "$is_ready" != yes ] || ! has_majority_leader; then observe_readiness; fi
    observe_quorum
}

list_routes() { # host
    response=$(get "$1" "$API_NODE_ROUTES") || return
    printf %s "$response" | json_fields routes method path
}
has_routes() { # host
    [ -n "$(list_routes "$1")" ]
}
# Sets `lost_routes` if the node lacks a route that it once had, or has no routes while other nodes have some.
observe_routes() {
    routes=$(list_routes 127.0.0.1) || return
    known_routes=$(printf '%s\n' "$known_routes" "$routes" | grep . | sort -u)
    lost_routes=no
    if [ "$known_routes" != "$(printf '%s\n' "$routes" | sort -u)" ]; then
        lost_routes=yes
    elif [ -z "$routes" ] && [ "$state" = connected ] && [ "$(count has_routes)" -gt 0 ]; then
        lost_routes=yes
    fi
}
