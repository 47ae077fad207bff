#!/bin/sh
# Push a local image to the cluster's registry, and print its new name.
# Usage: ./push-image.sh IMAGE [TAG]
set -eu
image=${1:?"usage: $0 IMAGE [TAG]"}
tag=${2:-$(date -u +%Y%m%d-%H%M%S)}
cd "$(dirname "$0")"
. ./functions.sh
if ! command -v docker >/dev/null && command -v podman >/dev/null; then
    docker() { podman "$@"; }
fi

"$terraform" init -input=false -upgrade >&2
# Test with -json, because -raw succeeds with a warning before the first apply.
if ! "$terraform" output -json registry_url >/dev/null 2>&1; then
    run_terraform . apply -var-file=aether.tfvars -target='REGISTRY' >&2 # create only the registry
fi
registry=$("$terraform" output -raw registry_url)
host=${registry%%/*}
{
    LOGIN
} >&2 || echo "The login failed, as it does with some credential helpers. Trying the push anyway." >&2
docker tag "$image" "$registry:$tag"
docker push "$registry:$tag" >&2
echo "$registry:$tag"
