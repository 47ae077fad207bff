"""A role binding that two clusters could both create belongs to one of them."""

from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from cdktf_cdktf_provider_google.provider import GoogleProvider
from stack_json import render_app

from aether_infra import gcp
from aether_infra.review.predict import predict_plans
from aether_infra.review.synthesized_stack import Stack
from aether_infra.terraform.moves import move_construct
from configs import ROOT

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
ACCOUNT = "machines@acme.iam.gserviceaccount.com"
DATABASE = "projects/acme/secrets/database"


def render(class_name: str, *, id_: str = "shop", **arguments: Any) -> dict[str, Any]:
    app: App = Testing.app()
    stack = TerraformStack(app, "team")
    GoogleProvider(stack, "google")
    if id_ != "shop":
        move_construct(stack, "shop", to=id_)
    secrets = {"DB": f"{DATABASE}/versions/1"}
    if class_name == "GkeCluster":
        arguments["namespace"] = "shop"
    nodes = getattr(gcp, class_name)(stack, id_, image=IMAGE, secrets=secrets, **arguments)
    nodes.grant("roles/cloudsql.client")
    nodes.grant("roles/viewer")
    nodes.grant("roles/storage.objectUser", "gs://invoices")
    return render_app(app)["team"]


def list_conditional(stack: dict[str, Any]) -> list[str]:
    blocks = Stack(stack).resources.values()
    return sorted(each.get("secret_id", each["role"]) for each in blocks if "condition" in each)


@pytest.mark.further
@pytest.mark.parametrize(
    ("class_name", "arguments", "expected"),
    [
        ("GkeCluster", {}, [DATABASE, "roles/cloudsql.client"]),
        ("VmCluster", {"service_account": ACCOUNT}, [DATABASE, "roles/cloudsql.client"]),
        ("VmCluster", {}, []),
    ],
)
def test_a_shared_principal_gets_a_condition_where_google_accepts_one(
    class_name: str, arguments: dict[str, str], expected: list[str]
) -> None:
    assert list_conditional(render(class_name, **arguments)) == expected


def test_the_manual_and_the_api_reference_say_what_conditions_mean_for_gcloud() -> None:
    """In a policy with a condition, gcloud's commands prompt for one, and fail without a terminal."""
    for text in ((ROOT / "docs/clouds/gcp.md").read_text("utf-8"), gcp.GkeCluster.grant.__doc__ or ""):
        assert all(each in text for each in ("add-iam-policy-binding", "--condition=None"))
    assert "remove-iam-policy-binding --condition=None" in (ROOT / "CHANGELOG.md").read_text("utf-8")


@pytest.mark.further
@pytest.mark.parametrize("id_", ["shop", "moved"])
def test_the_unconditional_bindings_are_forgotten(id_: str, monkeypatch: pytest.MonkeyPatch) -> None:
    new = render("GkeCluster", id_=id_)
    monkeypatch.setattr(gcp.GkeCluster, "_binding_owner", None)
    changes = predict_plans({"team": render("GkeCluster")}, {"team": new})["team"].resource_changes
    actions = [
        action for each in changes if each.type.startswith("google_") for action in each.change.actions
    ]
    assert sorted(each for each in actions if each != "no-op") == ["create", "create", "forget", "forget"]


@pytest.mark.further
def test_a_second_cluster_with_the_same_service_account_gets_a_warning(tmp_path: Path) -> None:
    stack = TerraformStack(App(outdir=str(tmp_path)), "team")
    GoogleProvider(stack, "google")
    accounts = {"shop": ACCOUNT, "staging": ACCOUNT, "webshop": f"other-{ACCOUNT}"}
    clusters = [
        gcp.VmCluster(stack, id_, image=IMAGE, service_account=email) for id_, email in accounts.items()
    ]
    warned = [
        each.node.id
        for each in clusters
        if any("firewall rules (team/shop)" in str(entry.data) for entry in each.node.metadata)
    ]
    assert warned == ["staging"]
