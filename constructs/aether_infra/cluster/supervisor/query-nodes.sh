# Requests to the management API and the health port of Aether nodes, and the peer list.
#
# Reads: ADMIN_REQUEST_TIMEOUT AETHER_API_KEY AETHER_API_KEYS CLUSTER_PEERS CORE_MAX HEALTH_PORT LIVENESS_PATH
#   MANAGEMENT_PORT NODE_ID REQUEST_TIMEOUT WGET_KEY_FILE WRITE_TIMEOUT core earlier is_core later later_count line
#   others voter_hosts
# Sets: WGET_KEY_FILE core earlier is_core later later_count line others own_host position voter_hosts

log() {
    echo "aether-infra: $*" >&2
}
log_once() { # message
    if [ "$1" != "$last_message" ]; then log "$1"; fi
    last_message=$1
}
now() {
    date +%s
}
seconds_since() { # time
    echo $(($(now) - $1))
}
# Unlike `sleep` alone, this lets a trap run at once.
pause() { # seconds
    sleep "$1" &
    wait $!
}
has_line() { # lines, line
    while IFS= read -r line; do
        if [ "$line" = "$2" ]; then return 0; fi
    done <<END
$1
END
    return 1
}
set_flag() { # file, command that says whether it exists
    flag=$1
    shift
    if "$@"; then true >"$flag"; elif [ -e "$flag" ]; then rm -f "$flag"; fi
}
leave_load_balancer() {
    rm -f /tmp/health/serving /tmp/health/ready /tmp/health/member
}

request() { # timeout, arguments of wget
    request_seconds=$1
    shift
    timeout "$request_seconds" wget -q -O - "$@"
}
get() { # host, path, optional timeout
    WGETRC=$WGET_KEY_FILE request "${3:-$REQUEST_TIMEOUT}" "http://$1:$MANAGEMENT_PORT$2" 2>/dev/null
}
# A key without a role has the ADMIN role.
admin_key=$(printf %s "$AETHER_API_KEYS" | tr -d ' \t\r' | tr ';' '\n' | grep -viE '^$|:(viewer|operator)$' |
    head -n 1 | cut -d : -f 1)
# Every process of the host can read a command's arguments, so wget reads the keys from configuration files.
WGET_KEY_FILE=/tmp/wgetrc
write_key_files() {
    printf 'header = X-API-Key: %s\n' "$AETHER_API_KEY" >"$WGET_KEY_FILE"
    printf 'header = X-API-Key: %s\n' "$admin_key" >"$WGET_KEY_FILE-admin"
}
admin_request() { # path on this node, options of wget
    request_path=$1
    shift
    WGETRC=$WGET_KEY_FILE-admin request "$ADMIN_REQUEST_TIMEOUT" "$@" "http://127.0.0.1:$MANAGEMENT_PORT$request_path" 2>/dev/null
}
post_json() { # path on this node, document
    admin_request "$1" -T "$WRITE_TIMEOUT" -t 1 --header 'Content-Type: application/json' --post-data "$2" >/dev/null
}
delete_resource() { # path on this node
    admin_request "$1" -T "$WRITE_TIMEOUT" -t 1 --method DELETE >/dev/null
}
route() { # route with %s, id
    echo "${1%%\%s*}$2${1#*\%s}"
}

is_live() { # host
    get "$1" "$LIVENESS_PATH" >/dev/null
}
has_flag() { # host, file on its health port
    request "$REQUEST_TIMEOUT" "http://$1:$HEALTH_PORT/$2" >/dev/null 2>&1
}
is_serving() { # host
    has_flag "$1" serving
}
count() { # check; prints how many of the other core nodes pass it
    passed=0
    for host in $others; do
        if "$1" "$host"; then passed=$((passed + 1)); fi
    done
    echo "$passed"
}
core_ids() {
    echo "$CLUSTER_PEERS" | tr , '\n' | cut -d : -f 1
}
count_live_voters() { # this node included, and retiring ones excluded
    for host in $voter_hosts; do is_live "$host" && echo "$host"; done | grep -c .
}

# Parse the peer list, which contains only core nodes.
core=0 position=0 is_core=no earlier='' later='' later_count=0 voter_hosts='' own_host='' last_message=''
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
$(echo "$CLUSTER_PEERS" | tr , '\n')
END
others="$earlier $later"
