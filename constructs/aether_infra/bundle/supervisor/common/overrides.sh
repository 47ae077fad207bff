# Read and write the keys of Aether Infra in the cluster's dynamic configuration.
#
# Nodes and the CLI communicate through these keys: see `cluster/protocol.py`.
#
# Reads: API_CONFIG API_CONFIG_OVERRIDES KEY_LOCK MAX_LOCK_SECONDS SUPERVISOR last_locks locks overrides
# Sets: expired_locks last_locks locks overrides

# Sets `overrides`, `locks` and `expired_locks`. The locks expire once none of them has changed for its LIFETIME.
read_overrides() {
    overrides=$(get 127.0.0.1 "$API_CONFIG_OVERRIDES") || return
    overrides=$(printf %s "$overrides" | json_rows) || return
    locks=$(printf '%s\n' "$overrides" | grep "^$KEY_LOCK\.") expired_locks=''
    if [ "$locks" != "$last_locks" ]; then last_locks=$locks locks_renewed_at=$(now); fi
    if [ -z "$locks" ]; then return; fi
    if echo "$locks" |
        awk -v age="$(seconds_since "$locks_renewed_at")" -v fallback="$MAX_LOCK_SECONDS" \
            -f "$SUPERVISOR/common/locks-expired.awk"; then
        expired_locks=$(echo "$locks" | cut -f 1) locks=''
    fi
}
override() { # key; prints its value at the last `read_overrides`
    printf '%s\n' "$overrides" | select_rows "$1"
}
write_override() { # key, value
    post_json "$API_CONFIG" "{\"key\":\"$1\",\"value\":\"$2\"}"
}
set_override() { # like write_override, but skips a write that would change nothing
    [ "$(override "$1")" = "$2" ] || write_override "$@"
}
last_locks='' locks=''
