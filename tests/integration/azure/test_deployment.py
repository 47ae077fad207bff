"""Real Terraform with the real provider applies the Azure stacks to a fake of Azure's APIs.

The tests mostly wait. Whatever the API responds, the provider polls a new vault, and each new or deleted lock, for
about 100 s.
"""

import bz2
import gzip
import json
import lzma
import re
from base64 import b64decode
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from azure_api import BASTION_CIDR, AzureApi
from azure_rules import RULES, find_all
from cloud_proxy import Deployment, find_address, require, unprotected
from next_release import next_release
from real_terraform import terraform
from stack_commands import destroy

from aether_infra.bundle.archive import pack_bundle
from configs import ROOT, configs_of, weekly_except

type Synthesize = Callable[[str], dict[str, Any]]
VM = re.sub("management_cidrs = .*\n", "", (ROOT / "apps/examples/azure-vm.toml").read_text("utf-8"))
VM += "max_nodes = 8\n"
GROUP = "/subscriptions/3f2504e0-4f89-41d3-9a0c-0305e82c3301/resourceGroups/shared/providers"
VM_EVENTS = r"(create|delete) .*/(virtualmachines|virtualmachinescalesets)/[^/]+"
UPDATES = r"(?:create|update) .*/cellar-(node-\d(?=/runcommands/)|workers(?=-\w+$)).*"
ASSIGNMENTS = r"(\w+) .*/secrets/(\w+)/providers/microsoft.authorization/roleassignments/.*"
pytestmark = pytest.mark.timeout(2400)


@pytest.fixture
def api() -> AzureApi:
    return AzureApi()


@pytest.mark.parametrize("path", weekly_except(["azure"], configs_of("azure")))
def test_apply_and_destroy(path: Path, api: AzureApi, deployment: Deployment, synthesize: Synthesize) -> None:
    config = path.read_text("utf-8")
    api.add_existing(config)
    existing = set(api.resources)
    deployment.apply(synthesize(config)["azure"])
    if "subnet_id" in config and 'compute = "vm"' in config:
        rules = find_all(api.resources, "securityrules")
        allowed = [
            each["properties"]["sourceAddressPrefixes"] for each in rules if each["name"] == "from-bastion"
        ]
        assert allowed == [[BASTION_CIDR]] * (1 + ("[cloud.manager]" in config))
    deployment.apply(synthesize(unprotected(config))["azure"], "-destroy")
    assert {key for key, each in api.resources.items() if "BuiltInRole" not in str(each)} == existing


@pytest.mark.weekly
def test_aks_deploys_on_retry_once_role_assignments_have_propagated(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Azure rejects the initial request: https://github.com/Azure/azure-service-operator/issues/3267."""
    code = "CustomKubeletIdentityMissingPermissionError"
    assert code in (ROOT / "docs/troubleshooting.md").read_text("utf-8")
    stack = synthesize((ROOT / "apps/examples/azure.toml").read_text("utf-8"))["azure"]
    with monkeypatch.context() as patch:
        patch.setitem(RULES, "managedclusters", lambda *_: require(None, code))
        with pytest.raises(AssertionError, match=code):
            deployment.apply(stack)

    # If Azure accepts the request and fails later, a provider without `NEWER_FEATURE` forgets the leftover cluster.
    api.failing = ".*/managedClusters/[^/]+"
    with pytest.raises(AssertionError, match="polling"):
        deployment.apply(stack)
    assert not api.find_events(".*/roleassignments/.*")  # new ones would have to propagate again
    api.failing = ""
    with pytest.raises(AssertionError, match=r"already\s+exists"):
        deployment.apply(stack)
    api.delete(find_all(api.resources, "managedclusters")[0]["id"].lower())
    deployment.apply(stack)
    assert not api.find_events("delete .*")


@pytest.mark.weekly
def test_an_upgrade_and_configuration_changes_keep_the_core_vms(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    config = VM.replace("[cloud]\n", '[cloud]\ndomain = "a.example.com"\n')
    config += f'plain_http = true\ndns_zone_id = "{GROUP}/Microsoft.Network/dnsZones/example.com"\n'
    encryption = f'disk_encryption_set_id = "{GROUP}/Microsoft.Compute/diskEncryptionSets/disks"\n'
    api.add_existing(config + encryption)
    versions = json.loads(lzma.decompress((ROOT / "tests/terraform/earlier-versions.json.xz").read_bytes()))
    deployment.apply(versions["0.1.0"]["azure-vm"]["stacks"]["azure"], is_checked=False)
    deployment.apply(synthesize(f'{config}management_cidrs = ["10.0.0.0/8"]')["azure"])
    assert not api.find_events(VM_EVENTS)

    config = config.replace("a.example", "b.example")
    deployment.apply(synthesize(config)["azure"])
    assert api.find_events(r"(\w+) .*/example.com/a/(\w+)") == ["create b", "delete a"]
    assert not api.find_events(VM_EVENTS)

    for edit in ("", "spot = true\n", "secure_boot = false\n", "availability_zones = 2\n", encryption):
        config = config.replace('"ops"', '"team"') + edit
        deployment.apply(synthesize(config)["azure"])
        assert api.find_events(VM_EVENTS) == [
            f"{each} virtualmachinescalesets" for each in ("create", "delete")
        ], edit
    deployment.assert_unchanged()
    deployment.assert_rejected(synthesize(config.replace(encryption, ""))["azure"], "Disks cannot return")

    deployment.apply(
        synthesize(f'{config}[cloud.manager]\nenabled = true\nimage = "ghcr.io/a/manager:1"')["azure"]
    )
    assert api.find_events(VM_EVENTS) == ["create virtualmachines"]


def fail_update(api: AzureApi, deployment: Deployment, stack: dict[str, Any]) -> None:
    """Apply a stack in which the second core node does not rejoin."""
    api.failing = ".*node-2/runCommands/.*"
    with pytest.raises(AssertionError, match="running the command"):
        deployment.apply(stack)
    assert api.find_events(UPDATES) == ["node-1", "node-2"]
    api.failing = ""


@pytest.mark.weekly
def test_a_failed_update_has_a_way_back(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    first = f'{VM}[cloud.secrets]\nTOKEN = "https://acme.vault.azure.net/secrets/first"\n'
    second = first.replace("secrets/first", "secrets/second")
    api.add_existing(first + second)
    existing = set(api.resources)
    deployment.apply(synthesize(first)["azure"])

    api.boot_seconds = 1
    fail_update(api, deployment, synthesize(second)["azure"])
    assert api.find_events(ASSIGNMENTS) == ["create second"]  # the third node still needs the first
    api.boot_seconds = 0
    deployment.apply(synthesize(first)["azure"])
    assert api.find_events(UPDATES) == ["node-1", "node-2"] * 2  # the second round is for skipped nodes
    assert api.find_events(ASSIGNMENTS) == ["delete second"]
    deployment.assert_unchanged()

    fail_update(api, deployment, synthesize(second)["azure"])
    api.events.clear()
    destroy(deployment.directory, second)
    assert not api.find_events("create .*")
    assert {key for key, each in api.resources.items() if "BuiltInRole" not in str(each)} == existing


@pytest.mark.weekly
def test_core_nodes_are_updated_one_at_a_time(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    deployment.apply(synthesize(VM)["azure"])
    config = f'{VM}[node]\nheap = "3g"\n'
    deployment.write(synthesize(config.replace("max_nodes = 8", "max_nodes = 3"))["azure"])
    terraform(deployment.directory, "plan")  # the same deployment can remove the workers

    fail_update(api, deployment, synthesize(config)["azure"])
    deployment.apply(synthesize(config)["azure"])
    assert api.find_events(UPDATES) == ["node-2", "node-3", "node-1", "node-2", "node-3", "workers"]

    five = config.replace("nodes = 3", "nodes = 5")
    deployment.apply(synthesize(five)["azure"])
    deployment.apply(synthesize(five.replace("[cloud]\n", "[cloud]\nretiring_nodes = 2\n"))["azure"])
    deployment.apply(synthesize(config)["azure"])
    assert api.find_events(r"delete .*/virtualmachines/cellar-([^/]+)") == ["node-5", "node-4"]

    # Change the VM family as the manual describes.
    deployment.apply(synthesize(unprotected(config))["azure"])
    config = config.replace("D4s_v5", "D4s_v6")
    stack = synthesize(unprotected(config))["azure"]
    kind = find_address(stack, "terraform_data", "node-1_kind")
    joined = find_address(stack, "azurerm_virtual_machine_run_command", "node-1_joined")
    deployment.apply(stack, f"-replace={kind}", f"-target={joined}")
    assert api.find_events(VM_EVENTS) == ["delete virtualmachines", "create virtualmachines"]
    others = [f"-replace={find_address(stack, 'terraform_data', f'node-{each}_kind')}" for each in (2, 3)]
    last = find_address(stack, "azurerm_virtual_machine_run_command", "node-3_joined")
    deployment.apply(stack, *others, f"-target={last}")
    deployment.apply(synthesize(config)["azure"])
    assert api.find_events(VM_EVENTS) == [f"{each} virtualmachinescalesets" for each in ("create", "delete")]


@pytest.mark.weekly
def test_every_vm_can_read_its_bundle_after_a_failed_update_and_a_revert(
    api: AzureApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    def find_parts() -> list[tuple[str, str]]:
        """The host and the path of each version that new workers read."""
        (workers,) = find_all(api.resources, "virtualmachinescalesets")
        (user_data,) = set(re.findall(r"H4sI[\w+/=]+", json.dumps(workers)))
        return re.findall(
            r"https://(\S+?)(/secrets/bundle[\w/-]+)", gzip.decompress(b64decode(user_data)).decode()
        )

    def download(parts: list[tuple[str, str]]) -> bytes:
        values = (api.respond("GET", host, path, {}, {})[1]["value"] for host, path in parts)
        return bz2.decompress(b64decode("".join(values)))

    deployment.apply(synthesize(VM)["azure"])
    first = find_parts()
    with next_release(VM) as (stack, bundle):
        fail_update(api, deployment, stack)
        assert find_parts() == first
        deployment.apply(stack)
    second = find_parts()
    assert (download(first), download(second)) == (pack_bundle(), bundle)
    deployment.apply(synthesize(VM)["azure"])
    deployment.assert_unchanged()
    assert (download(find_parts()), download(second)) == (pack_bundle(), bundle)
