"""Real Terraform with the real provider applies the Oracle Cloud stacks to a fake of Oracle's APIs."""

import gzip
import re
from base64 import b64decode
from collections.abc import Callable
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from cloud_proxy import Deployment, find_address, unprotected
from next_release import next_release
from oracle_api import OracleApi
from real_terraform import terraform
from stack_commands import destroy

from aether_infra.bundle.archive import pack_bundle
from configs import ROOT, configs_of, weekly_except

type Synthesize = Callable[[str], dict[str, Any]]
VM = re.sub("management_cidrs = .*\n", "", (ROOT / "apps/examples/oracle-vm.toml").read_text("utf-8"))
VM += "max_nodes = 8\n"
VM_EVENTS = r"(create|delete) instance(?:pool)? aether-vm-(.*)"
OUTDATED = "(?s)Resource postcondition failed.*Nodes still run"
pytestmark = pytest.mark.timeout(2400)


@pytest.fixture
def api() -> OracleApi:
    return OracleApi()


@pytest.mark.parametrize("path", weekly_except(["oracle"], configs_of("oracle")))
def test_apply_and_destroy(
    path: Path, api: OracleApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    config = path.read_text("utf-8")
    api.add_existing(config)
    existing = set(api.resources)
    deployment.apply(synthesize(config)["oracle"])
    deployment.apply(synthesize(unprotected(config))["oracle"], "-destroy")
    assert set(api.resources) == existing


@pytest.mark.weekly
def test_every_instance_can_read_its_bundle_until_destroy(
    api: OracleApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    def read_user_data(kind: str) -> str:
        found = next(each for key, each in api.resources.items() if key.startswith(f"ocid1.{kind}."))
        launch = found["instanceDetails"]["launchDetails"] if "instanceDetails" in found else found
        return gzip.decompress(b64decode(launch["metadata"]["user_data"])).decode()

    def download(user_data: str) -> bytes:
        options = dict(
            re.findall(
                r"--(namespace|bucket-name|name|version-id) ([\w.-]+)",
                user_data.partition("os object get")[2].partition("--file")[0],
            )
        )
        path = f"/n/{options['namespace']}/b/{options['bucket-name']}/o/{options['name']}"
        return b64decode(
            api.respond("GET", "objectstorage", path, {"versionId": options["version-id"]}, {})[1]
        )

    api.add_existing(VM)
    existing = set(api.resources)
    deployment.apply(synthesize(VM)["oracle"])
    with next_release(VM) as (stack, bundle), pytest.raises(AssertionError, match=OUTDATED):
        deployment.apply(stack)
    assert not api.find_events(VM_EVENTS)
    second = read_user_data("instanceconfiguration")
    assert (download(read_user_data("instance")), download(second)) == (pack_bundle(), bundle)
    deployment.apply(synthesize(VM)["oracle"])
    deployment.assert_unchanged()
    assert (download(read_user_data("instanceconfiguration")), download(second)) == (pack_bundle(), bundle)
    destroy(deployment.directory, VM)
    assert set(api.resources) == existing


@pytest.mark.weekly
def test_configuration_changes_keep_the_running_instances(
    api: OracleApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    api.add_existing(VM)
    keys = 'plain_http = true\nmanagement_cidrs = ["10.0.0.0/8"]'
    first = synthesize(re.sub("certificate_id = .*", keys, VM))["oracle"]
    api.failing = ".*node-2"
    with pytest.raises(AssertionError, match="Out of host capacity"):
        deployment.apply(first)
    api.failing = "(?!)"
    deployment.apply(first)
    assert api.find_events(VM_EVENTS) == ["create node-2", "create node-3", "create workers"]

    deployment.apply(synthesize(VM)["oracle"])
    *https, redirect = api.find_events(r"(\w+ (?:listener|rule)) .*\b(80|443)")
    assert (sorted(https), redirect) == (["create listener 443", "create rule 443"], "update listener 80")

    config = (
        VM.replace("aether.example", "new.example") + 'allowed_cidrs = ["198.51.100.0/24"]\nspot = true\n'
    )
    with pytest.raises(AssertionError, match=OUTDATED):  # the worker is not on spot capacity
        deployment.apply(synthesize(config)["oracle"])
    api.replace_workers()
    assert api.find_events(r"(\w+) rule .*") == ["create", "create", "delete", "delete"]
    assert api.find_events(r"(\w+) record .*") == ["create", "delete"]
    assert not api.find_events(VM_EVENTS)

    stack = synthesize(f'{config}[cloud.manager]\nenabled = true\nimage = "ghcr.io/a/manager:1"')["oracle"]
    deployment.apply(stack)
    assert api.find_events(VM_EVENTS) == ["create manager"]

    # Replace a core node to apply new settings, as the manual describes.
    deployment.apply(stack, f"-replace={find_address(stack, 'oci_core_instance', 'node-1')}")
    assert api.find_events(VM_EVENTS) == ["delete node-1", "create node-1"]
    deployment.assert_unchanged()


@pytest.mark.weekly
def test_port_80_serves_before_port_443_closes_and_a_failure_has_a_way_back(
    api: OracleApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    api.add_existing(VM)
    existing, config = set(api.resources), re.sub("certificate_id = .*", "plain_http = true", VM)
    deployment.apply(synthesize(VM)["oracle"])
    stack = synthesize(config)["oracle"]
    scheme = find_address(stack, "terraform_data", "scheme")
    deployment.assert_rejected(stack, f"-replace={scheme} -target={scheme}")
    deployment.apply(stack, f"-replace={scheme}", f"-target={scheme}")
    assert api.find_events(r"(\w+ (?:listener|rule)) (.*)") == ["update listener port-80"]
    deployment.apply(stack)
    assert api.find_events(r"(\w+) listener (.*)") == ["delete port-443"]
    assert not any(each.get("ruleSetNames") for each in api.resources.values())

    update = config.replace("aether-node:", "other-node:")

    def fail_update() -> None:
        api.failing = ".*node-1"
        with pytest.raises(AssertionError, match="Out of host capacity"):
            deployment.apply(
                synthesize(update)["oracle"], f"-replace={find_address(stack, 'oci_core_instance', 'node-1')}"
            )
        assert api.find_events(VM_EVENTS) == ["delete node-1"]
        api.failing = "(?!)"

    assert update != config
    fail_update()
    api.boot_seconds = 1
    deployment.apply(stack)
    assert api.find_events(VM_EVENTS) == ["create node-1"]
    assert not api.find_events(r"\w+ volume .*")
    deployment.assert_unchanged()

    fail_update()
    destroy(deployment.directory, update)
    assert not api.find_events("create instance .*")
    assert set(api.resources) == existing


@pytest.mark.weekly
def test_the_pool_is_deleted_without_worker_settings(
    api: OracleApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    api.add_existing(VM)
    for keys, sizes in (("min_nodes = 4", [1]), ("", [])):
        deployment.apply(synthesize(VM.replace("max_nodes = 8", keys))["oracle"])
        assert [each["size"] for key, each in api.resources.items() if ".instancepool." in key] == sizes
    deployment.assert_unchanged()


@pytest.mark.weekly
def test_a_new_scaling_policy_keeps_the_workers(
    api: OracleApi, deployment: Deployment, synthesize: Synthesize
) -> None:
    api.add_existing(VM)
    deployment.apply(synthesize(VM)["oracle"], is_checked=False)
    [pool] = (key for key in api.resources if key.startswith("ocid1.instancepool"))
    api.resources[pool]["size"] = 5
    deployment.assert_unchanged()
    # With `spot`, the pool changes too, so Terraform reads its size only during the apply.
    for edit, size in [("max_nodes = 20\nspot = true", 5), ("max_nodes = 6\nspot = true", 3)]:
        with pytest.raises(AssertionError, match=OUTDATED):
            deployment.apply(synthesize(VM.replace("max_nodes = 8", edit))["oracle"], is_checked=False)
        assert api.resources[pool]["size"] == size


@pytest.mark.weekly
@pytest.mark.parametrize(
    "edit",
    [
        pytest.param("max_nodes = 20", id="policy"),
        pytest.param("max_nodes = 8\nspot = true", id="template"),
    ],
)
def test_a_saved_plan_keeps_the_workers_that_were_added_since(
    api: OracleApi, deployment: Deployment, synthesize: Synthesize, edit: str
) -> None:
    api.add_existing(VM)
    deployment.apply(synthesize(VM)["oracle"], is_checked=False)
    [pool] = (key for key in api.resources if key.startswith("ocid1.instancepool"))
    deployment.write(synthesize(VM.replace("max_nodes = 8", edit))["oracle"])
    terraform(deployment.directory, "plan", "-out=saved")
    api.resources[pool]["size"] = 5
    with pytest.raises(AssertionError, match=OUTDATED) if "spot" in edit else nullcontext():
        terraform(deployment.directory, "apply", "saved")
    assert api.resources[pool]["size"] == 5
