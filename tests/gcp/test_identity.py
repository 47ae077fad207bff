"""The GKE clusters of one project cannot read each other's secrets."""

from collections.abc import Callable
from typing import Any

import pytest
from cdktf import Testing
from compositions.gcp import IMAGE, add_stack
from stack_json import render_app, resources

from aether_infra import gcp

SECRET = "projects/my-project/secrets/database/versions/1"  # noqa: S105 - a reference
CONFIG = f"""
cluster.name = "NAME"
cloud.secrets.DB = "{SECRET}"
cloud.manager.enabled = true
cloud.manager.image = "ghcr.io/acme/manager:1.0.0"
cloud.manager.api_keys = "projects/my-project/secrets/manager/versions/1"
cloud.gcp.project = "my-project"
"""


def list_readers(stack: dict[str, Any]) -> list[str]:
    bindings = resources(stack, "google_secret_manager_secret_iam_member")
    return [each["member"].partition("/subject/")[2] for each in bindings]


@pytest.mark.further
@pytest.mark.parametrize("name", ["shop", "staging"])
def test_only_the_clusters_own_account_reads_its_secrets(
    synthesize: Callable[[str], dict[str, Any]], name: str
) -> None:
    stacks = synthesize(CONFIG.replace("NAME", name))
    assert list_readers(stacks["gcp"]) == [f"ns/aether/sa/{name}-secret-sync"] * 2
    workload = stacks["gcp-workload"]
    manifests = [each["manifest"] for each in resources(workload, "kubernetes_manifest")]
    [sync] = (each["spec"] for each in manifests if each["kind"] == "SecretSync")
    account = workload["resource"]["kubernetes_service_account_v1"][sync["serviceAccountName"].split(".")[1]]
    assert account["metadata"]["name"] == f"{name}-secret-sync"


@pytest.mark.further
def test_a_construct_gets_access_only_with_a_namespace_of_its_own() -> None:
    app = Testing.app()
    stack = add_stack(app, "team")
    shared: dict[str, Any] = {"image": IMAGE, "secrets": {"DB": SECRET}}
    with pytest.raises(ValueError, match="namespace is required"):
        gcp.GkeCluster(stack, "shop", **shared)
    gcp.GkeCluster(stack, "shop", namespace="aether", **shared)
    gcp.GkeCluster(stack, "staging", namespace="staging", **shared)
    assert list_readers(render_app(app)["team"]) == ["ns/aether/sa/aether-node", "ns/staging/sa/aether-node"]

    with pytest.raises(ValueError, match="pass another namespace="):
        gcp.GkeCluster(stack, "preview", namespace="aether", **shared)
    with pytest.raises(ValueError, match="namespace is required"):
        gcp.GkeCluster(stack, "search", image=IMAGE).grant("roles/cloudsql.client")
