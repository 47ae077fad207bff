"""Instance and function roles allow the calls that their code makes. `test_nodes.py` covers the manager's role."""

from base64 import b64decode
from pathlib import Path
from typing import Any

import pytest
import role_permissions

from aether_infra.aws.constructs.lambda_function import read_sources

ROOT = Path(__file__).parents[2]


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("cloud", "config"),
    [
        ("aws", "tests/configs/ec2-private.toml"),
        ("gcp", "tests/configs/gcp-vm-manager.toml"),
        ("azure", "tests/configs/azure-vm-manager.toml"),
        ("oracle", "tests/configs/oracle-vm-manager.toml"),
    ],
)
def test_instance_role_allows_the_calls_of_its_scripts(cloud: str, config: str, synthesize: Any) -> None:
    stack = synthesize(ROOT / config)[cloud]
    required = role_permissions.required_script_permissions(cloud, stack)
    assert {permission for _, permission in required} == {
        permission for found in role_permissions.SCRIPTS[cloud].values() for permission in found
    }
    assert required - role_permissions.granted_instance_permissions(cloud, stack) == set()


def test_oke_nodes_can_pull_images(synthesize: Any) -> None:
    stack = synthesize(ROOT / "apps/examples/oracle.toml")["oracle"]
    for name, pool in stack["resource"]["oci_containerengine_node_pool"].items():
        script = b64decode(pool["node_metadata"]["user_data"]).decode()
        required = role_permissions.required_script_permissions("oracle", {"resource": {"": {name: script}}})
        assert {permission for _, permission in required} == {"read repos"}
        assert required - role_permissions.granted_instance_permissions("oracle", stack) == set()


@pytest.mark.further
@pytest.mark.parametrize(("function", "role"), [("rollout_gate", "rollout-gate")])
def test_function_role_allows_its_calls(function: str, role: str, synthesize: Any) -> None:
    stack = synthesize(ROOT / "apps/examples/aws-manager.toml")["aws"]
    actions = role_permissions.requested_actions("".join(read_sources(function).values()))
    assert actions
    assert role_permissions.missing_aws_permissions(actions, role, stack) == set()
