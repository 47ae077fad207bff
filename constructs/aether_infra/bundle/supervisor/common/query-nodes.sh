# Requests to the management API and the health port of Aether nodes, and the peer list.
#
# Reads: ADMIN_REQUEST_TIMEOUT AETHER_API_KEY AETHER_API_KEYS AETHER_CLIENT_KEY API_ACTIVE_STATE API_CONFIG
#   API_LIFECYCLE API_STATUS CLUSTER_PEERS CORE_MAX HEALTH_PORT HTTP_ERROR LIVENESS_PATH MANAGEMENT_PORT NODE_ID REPAIRS
#   REQUEST_TIMEOUT SUPERVISOR WGET_KEY_FILE WRITE_TIMEOUT core core_peers earlier is_core later later_count node_key
#   others own_path target_host voter_hosts
# Sets: HTTP_ERROR TIMED_OUT WGET_KEY_FILE core core_peers earlier is_core later later_count leader members others
#   own_host position target_host voter_hosts

# wget exits with HTTP_ERROR after an error response. `timeout` exits with TIMED_OUT or more if it ends a command.
HTTP_ERROR=8
TIMED_OUT=124

request() { # timeout, arguments of wget
    request_seconds=$1
    shift
    feed_watchdog "$request_seconds"
    timeout "$request_seconds" wget -q -O - "$@"
}
resolve_host() { # name
    feed_watchdog "$REQUEST_TIMEOUT"
    timeout "$REQUEST_TIMEOUT" getent ahostsv4 "$1" 2>/dev/null
}
# Sets `target_host` to the host's name, or to its last known address while DNS fails: see `find-problems.sh`.
choose_address() { # host
    target_host=$1
    [ -e /tmp/health/dns ] && [ -e /tmp/addresses ] || return
    while read -r known_host known_address; do
        if [ "$known_host" = "$1" ]; then target_host=${known_address:-$1}; fi
    done </tmp/addresses
}
# Sends a GET request with a read-only key. A peer can reject that key during an update or a change of the secret, and
# only then gets the operator key. wget has one exit status for all HTTP errors, so a second request looks for the 403.
get() { # host, path, optional timeout, optional limit on silence
    choose_address "$1"
    set -- "${3:-$REQUEST_TIMEOUT}" ${4:+-T "$4" -t 1} "http://$target_host:$MANAGEMENT_PORT$2"
    WGETRC=$WGET_KEY_FILE request "$@" 2>/dev/null
    read_result=$?
    [ "$read_result" = "$HTTP_ERROR" ] && WGETRC=$WGET_KEY_FILE request "$@" -S 2>&1 | grep -q ' 403 ' || return "$read_result"
    WGETRC=$WGET_KEY_FILE-operator request "$@" 2>/dev/null
}
# Gets several paths with one wget, as a cheap check for changes. Starting processes is most of our CPU time.
get_all() { # paths on this node
    for own_path; do
        shift
        set -- "$@" "http://127.0.0.1:$MANAGEMENT_PORT$own_path"
    done
    WGETRC=$WGET_KEY_FILE request "$REQUEST_TIMEOUT" "$@" 2>/dev/null
}
# Every process of the host can read a command's arguments, so wget reads the keys from configuration files.
WGET_KEY_FILE=/tmp/wgetrc
write_key_files() {
    printf 'header = X-API-Key: %s\n' "${node_key:-${AETHER_CLIENT_KEY:-$AETHER_API_KEY}}" >"$WGET_KEY_FILE"
    printf 'header = X-API-Key: %s\n' "$AETHER_API_KEY" >"$WGET_KEY_FILE-operator"
    printf 'header = X-API-Key: %s\n' "$(find_admin_key)" >"$WGET_KEY_FILE-admin"
}
find_admin_key() {
    printf %s "$AETHER_API_KEYS" | tr ';' '\n' | grep -m 1 ':ADMIN$' | cut -d : -f 1
}
# Exits if a required key is missing. Without an ADMIN key, neither the CLI nor the keeper could deploy applications.
require_keys() {
    if [ -z "$(find_admin_key)" ]; then
        log 'the node cannot start: AETHER_API_KEYS has no ADMIN key. A key without a role is a VIEWER, so write one as KEY:NAME:service:ADMIN'
    elif [ "$REPAIRS" = on ] && [ -z "$node_key" ]; then
        log 'the node cannot start: AETHER_CLUSTER_SECRET is empty. Give that secret a long random value'
    else
        return 0
    fi
    exit 1
}
admin_request() { # path on this node, options of wget
    request_path=$1
    shift
    WGETRC=$WGET_KEY_FILE-admin request "$ADMIN_REQUEST_TIMEOUT" "$@" "http://127.0.0.1:$MANAGEMENT_PORT$request_path" 2>/dev/null
}
post_json() { # path on this node, document
    admin_request "$1" -T "$WRITE_TIMEOUT" -t 1 --header 'Content-Type: application/json' --post-data "$2" >/dev/null
}
post_to_peer() { # host, key in the dynamic configuration, value
    WGETRC=$WGET_KEY_FILE-operator request "$REQUEST_TIMEOUT" -t 1 --header 'Content-Type: application/json' \
        --post-data "{\"key\":\"$2\",\"value\":\"$3\"}" "http://$1:$MANAGEMENT_PORT$API_CONFIG" >/dev/null 2>&1
}
delete_resource() { # path on this node
    admin_request "$1" -T "$WRITE_TIMEOUT" -t 1 --method DELETE >/dev/null
}
route() { # route with %s, id
    echo "${1%%\%s*}$2${1#*\%s}"
}

# Sets `leader` and `members`. Aether reports a missing leader as "none".
read_status() { # host
    leader=none members=''
    response=$(get "$1" "$API_STATUS") || return
    response=$(printf %s "$response" | json_rows | awk -f "$SUPERVISOR/common/read-status.awk")
    leader=${response%%[[:space:]]*} members=${response#*[[:space:]]}
}
is_live() { # host
    get "$1" "$LIVENESS_PATH" >/dev/null
}
is_on_duty() { # host to query, node id
    [ "$(get "$1" "$(route "$API_LIFECYCLE" "$2")" | json_get state)" = "$API_ACTIVE_STATE" ]
}
has_flag() { # host, file on its health port
    choose_address "$1"
    request "$REQUEST_TIMEOUT" "http://$target_host:$HEALTH_PORT/$2" >/dev/null 2>&1
}
has_supervisor() { # host
    has_flag "$1" ''
}
is_serving() { # host
    has_flag "$1" serving
}
asks_for_quiet() { # host
    has_flag "$1" quiet
}
count() { # check; prints how many of the other core nodes pass it
    passed=0
    for host in $others; do
        if "$1" "$host"; then passed=$((passed + 1)); fi
    done
    echo "$passed"
}
core_ids() {
    for core_peer in $core_peers; do echo "${core_peer%%:*}"; done
}
count_live_voters() { # this node included, and retiring ones excluded
    if [ -e /tmp/all-connected ]; then
        echo "$CORE_MAX"
    else
        for host in $voter_hosts; do is_live "$host" && echo "$host"; done | grep -c .
    fi
}
# Aether lets a node that is not in the peer list vote until the leader demotes it, which could form a second quorum.
require_core_node() {
    if [ "$is_core" = yes ]; then return; fi
    log "the node cannot start: NODE_ID '$NODE_ID' is not in CLUSTER_PEERS, but it has the supervisor of a core node"
    exit 1
}

# Parse the peer list, which contains only core nodes.
core_peers=$(echo "$CLUSTER_PEERS" | tr , '\n')
core=0 position=0 is_core=no earlier='' later='' later_count=0 voter_hosts='' own_host=''
while IFS=: read -r id host _; do
    core=$((core + 1))
    if [ "$id" = "$NODE_ID" ]; then
        is_core=yes position=$core own_host=$host host=127.0.0.1
    elif [ "$is_core" = yes ]; then
        later="$later $host" later_count=$((later_count + 1))
    else
        earlier="$earlier $host"
    fi
    if [ "$core" -le "$CORE_MAX" ]; then voter_hosts="$voter_hosts $host"; fi
done <<END
$core_peers
END
others="$earlier $later"
