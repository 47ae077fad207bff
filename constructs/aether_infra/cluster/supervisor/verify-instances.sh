# Find out which instances this node really runs, and tell the other nodes and the CLI.
#
# The states that 1.0.0-alpha lists can be wrong in both directions: see `applications/instances.py`.
#
# Reads: API_LOADED_SLICES NODE_ID core inactive is_core
# Sets: inactive is_complete is_needed is_stuck runs_all

# Sets:
#   runs_all     this node runs every active slice
#   is_complete  no slice lacks an instance that this node could run
#   is_stuck     an instance on this node is lost, or lags behind an active one
#   is_needed    this node has the only active instance of a slice
#   inactive     the slices that are stuck on this node, or missing although every core node should run them
observe_instances() {
    [ -n "$API_LOADED_SLICES" ] && running=$(observe_slices) || return
    loaded=''
    if [ -n "$running" ]; then loaded=$(get 127.0.0.1 "$API_LOADED_SLICES") || return; fi
    last_inactive=$inactive
    read -r runs_all is_complete is_stuck is_needed inactive <<END
$({ printf %s "$loaded" | json_rows; echo "$running" | sort; } | assess_instances)
END
    # A slice is reported in its second round, because more writes during a start cause more wrong states.
    if [ "$is_core" = yes ] && { [ -z "$inactive" ] || [ "$inactive" = "$last_inactive" ]; }; then
        set_override "inactive.$NODE_ID" "${inactive:--}"
    fi
}
assess_instances() {
    awk -v core="$core" '
    $1 == "slices" { is_loaded[$3] = 1 }
    $7 == "ACTIVE" && !is_loaded[$2] { $7 = "LOST" }
    $7 == "ACTIVE" && $3 <= 1 { needed = 1 }
    $1 == "run" && $7 != "ACTIVE" {
        if ($3 < $5 || $7 != "NONE") incomplete = 1
        if (!$3 && $7 != "LOST") next
        remote = 1
        if ($7 != "NONE") stuck = 1
        if ($7 != "NONE" || $5 >= core) inactive = inactive " " $2
    }
    END { print (remote ? "no" : "yes"), (incomplete ? "no" : "yes"), (stuck ? "yes" : "no"), (needed ? "yes" : "no") inactive }'
}
