#!/bin/sh
# Destroy the cluster and its data. Arguments such as -auto-approve are passed to `terraform destroy`.
set -eu
cd "$(dirname "$0")"
. ./functions.sh

# Print the value of `protect` as Terraform reads it. The rest of the module may not evaluate with a partial state.
configured_protect() (
    directory=$(mktemp -d) || exit
    trap 'rm -r "$directory"' EXIT
    cp "$1/variables.tf" "$1/aether-tfvars.tf" "$1/aether.tfvars" "$directory" || exit
    echo '{"terraform": {"required_providers": {"terraform": {"source": "terraform.io/builtin/terraform"}}}}' \
        >"$directory/versions.tf.json"
    unset TF_DATA_DIR TF_WORKSPACE
    echo var.protect | "$terraform" -chdir="$directory" console -no-color -var-file=aether.tfvars
)

for module in . workload; do
    if [ -d "$module" ]; then
        initialize "$module"
        protect=$(applied_protect "$module")
        # An unfinished first apply or destroy leaves no guards, which does not prove that the cluster is unprotected.
        [ -n "$protect" ] || protect=$(configured_protect "$module")
        if ! printf '%s\n' "$protect" | grep -qx false; then
            echo "The cluster is protected. Set protect = false in $module/aether.tfvars, and run ./apply.sh first." >&2
            exit 1
        fi
    fi
done
for module in workload .; do
    if [ -d "$module" ]; then
        lift_guards "$module"
        run_to_end "$module" destroy -var-file=aether.tfvars "$@"
    fi
done
