# Apply and delete blueprints on this node.
#
# Reads: API_APPLY_BLUEPRINT API_BLUEPRINT API_DROPS_ROUTES SUPERVISOR
# Sets: nothing

apply_blueprint() { # id, and '' if the autoscaler may lower the counts; standard input has `SLICE INSTANCES`
    awk -v id="$1" -v pinned="${2-$API_DROPS_ROUTES}" -f "$SUPERVISOR/common/blueprint-toml.awk" >/tmp/blueprint.toml
    admin_request "$API_APPLY_BLUEPRINT" --header 'Content-Type: application/toml' --post-file /tmp/blueprint.toml >/dev/null
}
delete_blueprint() { # id
    delete_resource "$(route "$API_BLUEPRINT" "$1")"
}
