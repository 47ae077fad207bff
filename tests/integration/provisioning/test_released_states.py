"""`aether-infra deploy` upgrades a running cluster of an earlier release without loss.

The release's own code, from the Git history, synthesizes its own example. Terraform and its providers are real, and
deploy to the AWS emulator, to the fake of Google's APIs, or to a Kubernetes API server. Only the upgrade from the
previous release must avoid downtime.
"""

import json
import lzma
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from edited_supervisor import change_bundle
from emulators import run_emulator
from google_stack import point_at_fake
from previous_release import NO_HISTORY, PREVIOUS, extract_release, has_release
from public_api import STACKS_FILE
from real_terraform import apply_stack, find_mirror
from synthesis import synthesized_stacks
from twin_clusters import aws_accounts, kubernetes_clusters
from upgrade_steps import follow_upgrade_steps

from aether_infra.bundle.archive import digest_bundle
from aether_infra.cli.main import run
from aether_infra.clouds import load_config
from aether_infra.output.directory import stack_directory
from aether_infra.provisioning.terraform import stream_terraform
from configs import weekly_except

SECONDS = 2400
pytestmark = pytest.mark.timeout(SECONDS)
VERSIONS = json.loads(lzma.decompress(STACKS_FILE.read_bytes()))
RELEASES = ["0.5.0", "0.11.0", "0.14.0", PREVIOUS]
"""The earlier ones are the last with format 1 of the applications, with Google's former grants, and with no bundle."""
DISPOSABLE = re.compile(
    r"(aws_ecs_task_definition|aws_lambda_invocation|aws_ssm_association|aws_ssm_document|terraform_data)\."
    r"|aws_secretsmanager_secret_version\.nodes_(supervisor|repairs|repairs-head|web-repairs|service-repairs)-value_"
    r"|aws_secretsmanager_secret\.nodes_supervisor_"
    r"|aws_ec2_tag\.|google_compute_instance_template\.|.*negative-ttl"
)
"""The addresses of resources that only deliver the nodes' scripts, and of a stateless function that 0.6.0 removed."""
WORKERS = re.compile(r"\w+\.(nodes_worker|aether_worker|nodes_launch-template_|nodes_scaling-policy_)")
"""The addresses of what only workers need. A file without a worker key no longer gets it."""
UNUSED_IN_ACCOUNT = re.compile(r"negative-ttl|:alarm:TargetTracking-.*workers")
"""The ARNs of that function, and of the alarms that AWS creates for the workers' autoscaler."""


@pytest.fixture
def place(example: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """The AWS account or Kubernetes cluster that the current directory deploys to."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TF_CLI_ARGS_apply", "-parallelism=64")
    open_places = kubernetes_clusters if example == "kubernetes" else aws_accounts
    with open_places(tmp_path, monkeypatch) as (own, _):
        for name, value in own.environment.items():
            monkeypatch.setenv(name, value)
        if example != "kubernetes":
            # Version 6 of the provider reads the tags of a bucket from <account>.<endpoint>, which does not resolve.
            monkeypatch.setenv("HTTP_PROXY", os.environ["AWS_ENDPOINT_URL"])
            monkeypatch.setenv("NO_PROXY", "127.0.0.1")
        yield own


def synthesize_with(version: str) -> None:
    """Synthesize `aether.toml` with the code of a release."""
    if not has_release(version):
        pytest.skip(NO_HISTORY)
    extract_release(version, Path(), "constructs", "apps/synth.py")
    environment = os.environ | {"PYTHONPATH": "constructs"}
    subprocess.run([sys.executable, "apps/synth.py"], env=environment, timeout=SECONDS, check=True)


def terraform(stack: str, *arguments: str) -> list[str]:
    lines: list[str] = []
    succeeded = stream_terraform(
        stack_directory(stack), *arguments, "-input=false", "-no-color", on_line=lines.append
    )
    assert succeeded, "\n".join(lines[-150:])
    return lines


def plan_new_bundle(stack: str) -> list[str]:
    """The lines of the plan for the bundle of another release."""
    with change_bundle():
        assert run(["synth"]) == 0
    return terraform(stack, "plan", "-refresh=false")


def read_identities() -> dict[tuple[str, ...], str]:
    """The address of each resource in the state, by its type and by what a replacement would change."""
    [state] = Path().glob("terraform*.tfstate")
    identities = {}
    for resource in json.loads(state.read_bytes())["resources"]:
        for instance in resource["instances"] if resource["mode"] == "managed" else ():
            found = instance["attributes"]
            uid = found["metadata"][0]["uid"] if resource["type"].startswith("kubernetes_") else ""
            identities[resource["type"], found["id"], uid] = f"{resource['type']}.{resource['name']}"
    return identities


def is_unused(address: str) -> bool:
    """Whether a resource is for workers, and `aether.toml` enables none."""
    [section] = load_config(Path("aether.toml")).sections.values()
    return bool(WORKERS.match(address)) and not section.config.aether_cluster(section).has_workers


def find_lost(identities: dict[tuple[str, ...], str]) -> list[str]:
    """The resources among an earlier result of `read_identities` that were deleted or replaced, and matter."""
    gone = [identities[each] for each in identities.keys() - read_identities().keys()]
    return sorted(address for address in gone if not DISPOSABLE.match(address) and not is_unused(address))


def read_outages() -> list[str]:
    """The AWS emulator's log of outages, with one entry for each change of status."""
    log = Path("emulator.log")
    return re.findall(r"outages: (.*)", log.read_text("utf-8")) if log.exists() else []


@pytest.mark.parametrize("example", weekly_except({"aws", "kubernetes"}, ["aws", "aws-ec2", "kubernetes"]))
@pytest.mark.parametrize("version", weekly_except({PREVIOUS}, RELEASES))
def test_a_released_cluster_upgrades_without_loss(version: str, example: str, place: Any) -> None:
    released = VERSIONS[version][example]
    config = released["config"].replace("~/.kube/config", os.environ.get("KUBECONFIG", ""))
    config = re.sub("(?m)^DB_PASSWORD .*", "", config)  # That Secret does not exist.
    Path("aether.toml").write_text(config, "utf-8")
    synthesize_with(version)
    terraform(place.stack, "init")
    terraform(place.stack, "apply", "-auto-approve")
    identities, resources, keys, nodes = read_identities(), place.resources(), place.keys(), place.nodes()
    assert keys
    assert nodes or example == "aws-ec2"  # Its instances are compared in the state.
    outages = read_outages()

    config = config.replace("1.0.0-rc1-candidate", "1.0.0-alpha")  # a step of the upgrade guide
    Path("aether.toml").write_text(follow_upgrade_steps(config, version), "utf-8")
    assert run(["diff", "cdktf.out", *(["--check"] if version == PREVIOUS else [])]) == 0
    assert run(["deploy", "--yes"]) == 0

    assert find_lost(identities) == []
    assert {each for each in resources - place.resources() if not UNUSED_IN_ACCOUNT.search(each)} == set()
    assert keys.items() <= place.keys().items()
    if digest_bundle() not in json.dumps(released["stacks"]):
        assert not nodes & place.nodes(), "every task or pod must get the new scripts"
    if version == PREVIOUS:
        assert read_outages() == outages
    terraform(place.stack, "plan", "-detailed-exitcode")
    if example == "aws":
        place.assert_programs_are_stored()

    if version == PREVIOUS and example != "aws-ec2":
        plan = plan_new_bundle(place.stack)
        # A task names the version of its bundle in S3, which is unknown until apply.
        # Terraform therefore prints each old definition in full.
        assert len(plan) < (1500 if example == "aws" else 1000)
        assert not re.search(r"[A-Za-z0-9+/]{200}", "\n".join(plan)), "the plan shows no base64"
        change = r".* container_definitions +=.*" if example == "aws" else r" *\+ .*sha256sum "
        assert any(re.match(change, line) for line in plan), "the plan shows that the containers change"


@pytest.mark.weekly
@pytest.mark.parametrize("example", ["aws", "aws-ec2"])
def test_a_cluster_whose_last_update_failed_upgrades_without_loss(example: str, place: Any) -> None:
    """In 0.9.0, a failed update leaves the state without the tags and the invocations of the rollout gate."""
    config = re.sub("(?m)^DB_PASSWORD .*", "", VERSIONS["0.9.0"][example]["config"])
    Path("aether.toml").write_text(config, "utf-8")
    synthesize_with("0.9.0")
    terraform(place.stack, "init")
    terraform(place.stack, "apply", "-auto-approve")
    identities = read_identities()
    keys = place.keys()
    Path("aether.toml").write_text(config.replace("aether-node:", "missing-node:"), "utf-8")
    synthesize_with("0.9.0")
    with pytest.raises(AssertionError, match="node-1"):
        terraform(place.stack, "apply", "-auto-approve")
    assert "aws_ec2_tag" not in {type_ for type_, *_ in read_identities()}

    Path("aether.toml").write_text(follow_upgrade_steps(config, "0.9.0"), "utf-8")
    assert run(["deploy", "--yes"]) == 0
    assert find_lost(identities) == []
    assert keys.items() <= place.keys().items()
    terraform(place.stack, "plan", "-detailed-exitcode")


@pytest.mark.weekly
@pytest.mark.parametrize("version", RELEASES)
def test_released_google_vms_upgrade_without_loss(
    version: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Plain Terraform applies the release's recorded stack and then today's, because gcloud cannot reach the fake."""
    released = VERSIONS[version]["gcp-vm"]
    mirror = find_mirror("hashicorp/google/6.*")
    monkeypatch.chdir(tmp_path)
    config = follow_upgrade_steps(released["config"], version)
    Path("aether.toml").write_text(config, "utf-8")
    with run_emulator(Path(__file__).parents[2] / "fakes/gcp_api.py", tmp_path / "emulator.log") as url:
        monkeypatch.setenv(
            "HTTPS_PROXY", url
        )  # The provider looks up its token at a URL that is not configurable.
        apply_stack(tmp_path, point_at_fake(released["stacks"]["gcp"], url), mirror, is_checked=False)
        identities = read_identities()
        assert {"google_compute_disk", "google_secret_manager_secret"} <= {type_ for type_, *_ in identities}
        apply_stack(tmp_path, point_at_fake(synthesized_stacks(config)["gcp"], url), mirror)
        assert find_lost(identities) == []
