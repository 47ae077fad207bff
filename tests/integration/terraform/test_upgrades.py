"""Clusters that earlier releases deployed upgrade without loss.

`earlier-versions.json.xz` contains the examples and stacks of every release since 0.1.0 (commit 9dde9ee).
"""

import json
import lzma
import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from edit_cost import compare
from previous_release import PREVIOUS
from public_api import STACKS_FILE
from stub_stack import stub_stack
from synthesis import synthesized_stacks
from upgrade_steps import follow_upgrade_steps

from aether_infra.clouds import load_config_text
from aether_infra.cluster.markers import ROLES_OUTPUT

VERSIONS = json.loads(lzma.decompress(STACKS_FILE.read_bytes()))
REVISIONS = """
aws_ecs_task_definition aws_lambda_invocation aws_ssm_association aws_ssm_document azurerm_virtual_machine_run_command
google_compute_instance_template google_storage_bucket_object oci_core_instance_configuration
oci_objectstorage_object terraform_data
"""
"""Resource types that deliver the nodes' scripts and can only change by replacement."""
DROPPED = "aws_ecr_lifecycle_policy"
"""Removed on purpose: it deleted images that nodes could still be running."""
STORAGE_CLASS = "kubernetes_storage_class_v1"
"""Its parameters are immutable, but replacing it does not affect existing volumes."""
ORACLE_AUTOSCALER = "oci_autoscaling_auto_scaling_configuration"
"""Its policy is immutable, and the workers keep running while it is replaced."""
WORKERS = re.compile(
    r"\w+\.(nodes_worker|aether_worker|metrics-server_)"
    r"|\w+\.(nodes|aether)_(autoscaler|launch-template|scaling|scaling-policy)_[0-9A-F]{8}"
)
"""What only workers need. None of it has state, and a file without a worker key no longer gets it."""
GKE_PROXY_RULE = "kubernetes_network_policy_v1.aether_health-checks-policy_"
"""Removed on purpose: it opened the management port to Google's proxies."""
PROGRAM_STORES = re.compile(
    r"aws_secretsmanager_secret(_version)?\.nodes_(supervisor|[\w-]*repairs)"
    r"|(azurerm_key_vault|oci_vault)_secret\.nodes_secrets_(machine|supervisor)"
)
"""The secrets that held what is now in the bundle."""
PUBLIC_MANAGEMENT = re.compile(r"\w+\.\w+_([\w-]+_)?(management(-\w+)?|from-operators)_[0-9A-F]{8}")
"""Removed on purpose where it admitted the internet to the management API without TLS."""
OKE_PORT_80 = re.compile(r"oci_core_network_security_group_security_rule\..*-load-balancer_from-.*-tcp-80_")
"""Removed on purpose with `tls_secret`, where the load balancer listens only on port 443."""
GKE_SHARED_GRANTS = re.compile(r"google_secret_manager_secret_iam_member\.nodes_(aether-bindings_)?read-")
"""Other GKE clusters could use them. `tests/integration/gcp/test_upgrade.py` shows the grants that replace them."""
GOOGLE_FRONTEND = re.compile(
    r"google_compute_(global_forwarding_rule|security_policy|target_http_proxy|url_map)\.|kubernetes_ingress_v1\."
)
"""Removed on purpose where it only rejected every request."""
IN_CI = {"0.1.0", PREVIOUS}


@pytest.mark.parametrize(
    ("version", "example"),
    [
        pytest.param(version, example, marks=() if version in IN_CI else pytest.mark.weekly)
        for version in VERSIONS
        for example in VERSIONS[version]
    ],
)
def test_an_upgrade_loses_nothing(version: str, example: str) -> None:
    released = VERSIONS[version][example]["stacks"]
    config = follow_upgrade_steps(VERSIONS[version][example]["config"], version)
    stacks = synthesized_stacks(config)
    cost = compare(released, stacks)
    [section] = load_config_text(config).sections.values()
    [before] = load_config_text(VERSIONS[version][example]["config"], safeguards=False).sections.values()
    removed = [] if section.config.aether_cluster(section).has_workers else [WORKERS]
    if before.management_cidrs and not section.management_clients:
        removed.append(PUBLIC_MANAGEMENT)
    if getattr(section, "tls_secret", None):
        removed.append(OKE_PORT_80)
    if section.cloud == "gcp" and section.is_closed_by_default:
        removed.append(GOOGLE_FRONTEND)
    if section.compute == "gke":
        removed.append(GKE_SHARED_GRANTS)

    def is_needed(address: str) -> bool:
        return not any(each.match(address) for each in removed)

    for name, stack in released.items():
        outputs = {output for output in stack.get("output", {}) if not output.startswith("cross-stack")}
        if PUBLIC_MANAGEMENT in removed:
            outputs.discard(ROLES_OUTPUT)  # Only the review reads it, and it may have named nothing else.
        assert outputs <= stacks[name].get("output", {}).keys()
        assert stacks[name]["terraform"]["backend"] == stack["terraform"]["backend"]
    assert not cost.refused
    assert not cost.lost
    if version == PREVIOUS:
        assert not list(filter(is_needed, cost.gaps))
    destructive = [each for each in cost.findings if each.is_destructive]
    if version == "0.1.0" and PUBLIC_MANAGEMENT in removed:
        # That release protected the management load balancer, so its removal needs `--allow-destructive`.
        destructive = [
            each for each in destructive if not each.addresses or any(map(is_needed, each.addresses))
        ]
    assert not destructive
    # The negative-TTL function had no state, and worked around a bug that AWS has fixed.
    changed = [each for each in cost.changed if "negative-ttl" not in each.address]
    changed = [each for each in changed if not each.address.startswith(GKE_PROXY_RULE)]
    changed = [each for each in changed if not PROGRAM_STORES.match(each.address)]
    changed = [each for each in changed if is_needed(each.address)]
    deleted = {each.type for each in changed if each.deletes and each.is_certain}
    assert deleted <= {*REVISIONS.split(), DROPPED, STORAGE_CLASS, ORACLE_AUTOSCALER}


@pytest.mark.parametrize("version", sorted(IN_CI))
def test_an_upgrade_updates_no_ssm_document_in_place(version: str) -> None:
    """The provider can ignore a return to a document's earlier content, so a downgrade would never be complete."""
    released = VERSIONS[version]["aws-ec2"]
    cost = compare(released["stacks"], synthesized_stacks(follow_upgrade_steps(released["config"], version)))
    existing = {
        f"aws_ssm_document.{name}" for name in released["stacks"]["aws"]["resource"]["aws_ssm_document"]
    }
    assert [each.address for each in cost.changed if each.address in existing and not each.deletes] == []


@pytest.fixture
def plan(run_terraform: Any, tmp_path: Path) -> Callable[[Any, Any], str]:
    """A function that applies one stack with stub resources, and plans another against its state."""

    def run(old: Any, new: Any) -> str:
        file = tmp_path / "main.tf.json"
        file.write_text(json.dumps(stub_stack(old)), "utf-8")
        run_terraform("init")
        run_terraform("apply", "-auto-approve")
        file.write_text(json.dumps(stub_stack(new)), "utf-8")
        result: str = run_terraform("plan", "-no-color")
        return result

    return run


def test_terraform_accepts_a_state_of_version_0_1_0(plan: Callable[[Any, Any], str]) -> None:
    example = VERSIONS["0.1.0"]["aws-production"]
    new = synthesized_stacks(example["config"])
    assert "terraform_data.protected" in plan(example["stacks"]["aws"], new["aws"])


def test_terraform_rejects_a_destructive_change_during_an_upgrade(
    plan: Callable[[Any, Any], str], capfd: pytest.CaptureFixture[str]
) -> None:
    example = VERSIONS[PREVIOUS]["aws-production"]
    edited = example["config"].replace('data = "efs"', 'data = "ephemeral"')
    assert edited != example["config"]
    with pytest.raises(subprocess.CalledProcessError):
        plan(example["stacks"]["aws"], synthesized_stacks(edited)["aws"])
    assert "Instance cannot be destroyed" in capfd.readouterr().err
