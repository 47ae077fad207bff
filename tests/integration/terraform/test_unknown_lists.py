"""References work in `public_routes` and `cors_origins`. Real Terraform evaluates and checks them."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from cdktf import Testing
from real_terraform import terraform
from team_stacks import TeamStack

REFERENCE = r"(?<![\w.:/-])(?:data\.)?(?:google|terraform)_\w+\.[\w-]+(?:\[\d+]|\.\w+)*"


@pytest.fixture(scope="module")
def module() -> str:
    """A module with the checks of a cluster on VMs, and with an output of a node's user data."""
    stack = TeamStack(Testing.app(), "shop", "gcp", "VmCluster")
    routes, origins = (stack.add_variable(name, "list(string)") for name in ("routes", "origins"))
    origins.add_override("sensitive", value=True)
    stack.add_cluster(
        "orders", public_routes=["get /a/{id}", *routes.list_value], cors_origins=origins.list_value
    )
    document = json.loads(Testing.synth(stack))
    resources = document["resource"]
    checks = {name: each for name, each in resources["terraform_data"].items() if "variable-checks" in name}
    user_data = next(iter(resources["google_compute_instance_template"].values()))["metadata"]["user-data"]
    kept = "environment"
    blocks = {
        "variable": document["variable"],
        "locals": {name: each for name, each in document["locals"].items() if re.search(kept, name)},
        "output": {"user_data": {"value": user_data, "sensitive": True}},
    }
    text = re.sub(rf"{REFERENCE}|\blocal\.(?![\w-]*(?:{kept}))[\w-]+", r'\\"reference\\"', json.dumps(blocks))
    return json.dumps(json.loads(text) | {"resource": {"terraform_data": checks}})


def plan_variables(directory: Path, module: str, **values: Any) -> list[str]:
    """The assignments of the two variables on a VM."""
    (directory / "main.tf.json").write_text(module, "utf-8")
    (directory / "terraform.tfvars.json").write_text(json.dumps(values), "utf-8")
    terraform(directory, "init")
    terraform(directory, "plan", "-out=plan")
    outputs = json.loads(terraform(directory, "show", "-json", "plan"))["planned_values"]["outputs"]
    files = json.loads(outputs["user_data"]["value"].removeprefix("#cloud-config"))["write_files"]
    [script] = [each["content"] for each in files if each["path"].endswith("/environment.sh")]
    return re.findall(r"AETHER_INFRA_(?:CORS_ORIGINS|PUBLIC_ROUTES)=.*", script)


@pytest.mark.parametrize(
    ("routes", "origins"),
    [(["* /hooks/*", "GET /"], ["https://a.example", "http://[::1]:3000"]), ([], ["*"])],
)
def test_a_vm_gets_the_entries(tmp_path: Path, module: str, routes: list[str], origins: list[str]) -> None:
    assert plan_variables(tmp_path, module, routes=routes, origins=origins) == [
        f"AETHER_INFRA_CORS_ORIGINS='{','.join(origins)}'",
        f"AETHER_INFRA_PUBLIC_ROUTES='GET /a/{{id}},{','.join(routes)}'",
    ]


@pytest.mark.parametrize(
    ("name", "routes", "origins"),
    [
        ("public_routes", ["/hooks"], []),
        ("cors_origins", [], ["https://A.example/"]),
        ("cors_origins", [], ["*", "https://a.example"]),
    ],
)
def test_terraform_rejects_what_no_node_could_match(
    tmp_path: Path, module: str, name: str, routes: list[str], origins: list[str]
) -> None:
    with pytest.raises(AssertionError, match=rf"a\s+reference\s+in\s+{name}\s+is\s+not"):
        plan_variables(tmp_path, module, routes=routes, origins=origins)
