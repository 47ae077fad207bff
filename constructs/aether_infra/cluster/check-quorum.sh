# Observe the core nodes from one of their VMs, for `quorum.py`. Each line is a node id, or `self`, and its state.
# The script fails if it cannot tell whether this node runs.

container=''
if command -v docker >/dev/null; then container=$(timeout 20 docker ps --quiet --filter 'name=^aether$') || exit; fi
if [ -z "$container" ]; then
    echo self down
    exit
fi

timeout 90 docker exec --interactive aether sh <<'CONTAINER'
unset http_proxy
fetch() { # host and port, path
    LC_ALL=C timeout 3 wget -O /dev/null "http://$1/$2" 2>&1
}
observe() { # host
    # During an election, and for an Aether with an unknown API, a supervisor publishes only `serving`.
    for flag in member serving; do
        error=$(fetch "$1:$HEALTH_PORT" "$flag") && echo up && return
        case $error in
        *' 404'*) ;;
        *refused*) fetch "$1:$MANAGEMENT_PORT" | grep -q refused || { echo unknown && return; } ;;
        *) echo unknown && return ;;
        esac
    done
    echo down
}
echo "self $(observe 127.0.0.1)"
for peer in $(echo "$CLUSTER_PEERS" | tr , '\n' | head -n "$CORE_MAX"); do
    if [ "${peer%%:*}" != "$NODE_ID" ]; then echo "${peer%%:*} $(observe "$(echo "$peer" | cut -d : -f 2)")"; fi
done
CONTAINER
