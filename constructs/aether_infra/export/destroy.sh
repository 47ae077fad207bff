#!/bin/sh
# Destroy the cluster and its data. Arguments such as -auto-approve are passed to `terraform destroy`.
set -eu
cd "$(dirname "$0")"
terraform=${TERRAFORM_BINARY_NAME:-terraform}

if grep -Eqs '^protect += true' aether.tfvars workload/aether.tfvars; then
    echo "The cluster is protected. Set protect = false in aether.tfvars, and run ./apply.sh first." >&2
    exit 1
fi
for module in workload .; do
    if [ -d "$module" ]; then
        "$terraform" -chdir="$module" init -input=false -upgrade
        for guard in terraform_data.protected terraform_data.aether-destroy-guard; do
            if "$terraform" -chdir="$module" state list "$guard" 2>/dev/null | grep -q .; then
                "$terraform" -chdir="$module" state rm "$guard"
            fi
        done
        "$terraform" -chdir="$module" destroy -var-file=aether.tfvars "$@"
    fi
done
