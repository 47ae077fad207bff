#!/bin/sh
# Create or update the cluster. Arguments such as -auto-approve are passed to `terraform apply`.
set -eu
cd "$(dirname "$0")"
. ./functions.sh

for module in . workload; do
    if [ -d "$module" ]; then
        initialize "$module"
        protect=$(applied_protect "$module")
        [ "$protect" != false ] || lift_guards "$module"
        run_to_end "$module" apply -var-file=aether.tfvars "$@"
    fi
done
