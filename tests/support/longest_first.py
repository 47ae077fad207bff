"""A pytest plugin that orders the tests so that all workers finish at about the same time."""

import os

import pytest

LONGEST = (
    "kubernetes/test_real_pods.py",
    "provisioning/test_mistakes.py",
    "cli/test_deploy_and_destroy.py",
    "provisioning/test_remedies.py",
    "rollout/test_*.py",
    "vm/test_boot.py",
    "azure/test_deployment.py",
    "oracle/test_deployment.py",
    "gcp/test_deployment.py",
    "aws/test_terraform.py",
    "kubernetes/test_deploy.py",
    "review/test_every_key.py",
    "aws/test_team_stack.py",
    "aws/test_bundle_lifecycle.py",
    "aws/test_existing_parts.py",
    "aws/test_shared_zone.py",
    "kubernetes/test_bundle.py",
    "provisioning/test_released_states.py",
    "provisioning/test_documented_mistakes.py",
    "image/test_containers.py",
    "kubernetes/test_updates.py",
    "cluster/test_upgraded_clusters.py",
    "cluster/test_standalone_clusters.py",
    "cluster/test_limited_clusters.py",
    "checkov/test_checkov.py",
    "gcp/test_shared_grants.py",
    "cli/test_kubernetes_operations.py",
    "docs/test_installation.py",
)
CLUSTERS = ("cluster/test_running_clusters.py", "cluster/test_stressed_clusters.py")
"""Tests that run a cluster in real time. Many of them at once starve each other, so two workers start with all."""


@pytest.hookimpl(trylast=True)  # after tests have been deselected
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Start the longest tests first. `--dist worksteal` gives each worker one contiguous share of the list."""
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    clusters, long = (
        [item for pattern in patterns for item in items if item.path.match(pattern)]
        for patterns in (CLUSTERS, LONGEST)
    )
    short, remaining = [item for item in items if item not in clusters and item not in long], len(items)
    items.clear()
    for worker in range(workers):
        share = clusters[worker :: min(workers, 2)] if worker < 2 else []
        share += long[workers - 1 - worker :: workers]
        fill = max(0, remaining // (workers - worker) - len(share))
        share, short = share + short[:fill], short[fill:]
        items += share
        remaining -= len(share)
    items += short
