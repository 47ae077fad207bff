"""An export for Kubernetes is applied, updated, interrupted and destroyed as its README and the manual say."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pexpect
import pytest
from control_plane import wait_until
from exported_module import Module
from previous_release import NO_HISTORY, PREVIOUS, extract_release, has_release
from real_terraform import TIMEOUT_SECONDS

from aether_infra.cli.main import run
from kubernetes import client

pytestmark = pytest.mark.timeout(1800)
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
STATE = Path("terraform.shop-kubernetes-workload.tfstate")


@pytest.fixture(autouse=True)
def _in_tmp_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def configure(namespace: str, kubeconfig: Path, *, protect: bool = True) -> None:
    config = f"""
        cluster.name = "shop"
        cloud.image = "{IMAGE}"
        cloud.protect = {json.dumps(protect)}
        cloud.kubernetes = {{ namespace = "{namespace}", kubeconfig = "{kubeconfig}" }}
    """
    Path("aether.toml").write_text(config, "utf-8")


def export(namespace: str, kubeconfig: Path, *, protect: bool = True) -> Module:
    configure(namespace, kubeconfig, protect=protect)
    assert run(["export", "-o", "shop"]) == 0
    return Module(Path("shop").resolve())


def list_images(core: client.CoreV1Api, namespace: str, phase: str = "Running") -> list[str]:
    pods = core.list_namespaced_pod(namespace).items
    return [pod.spec.containers[0].image for pod in pods if pod.status.phase == phase]


def list_resources() -> set[str]:
    resources = json.loads(STATE.read_bytes())["resources"]
    return {each["name"] for each in resources if each["mode"] == "managed" and each["instances"]}


@pytest.mark.weekly
def test_a_root_module_follows_its_readme(kubeconfig: Path, core: client.CoreV1Api) -> None:
    module = export("root", kubeconfig)
    module.follow("apply")
    module.set("image", 'image = "node:2"')
    module.follow("apply")
    module.run("terraform plan -var-file=aether.tfvars -detailed-exitcode")
    module.set("protect", "protect = false")
    assert "The cluster is protected" in module.run("./destroy.sh", code=1)
    assert "Then use destroy.sh" in module.run("terraform destroy -var-file=aether.tfvars", code=1)
    assert list_images(core, "root") == ["node:2"] * 3
    module.follow("destroy")
    assert not list_resources()
    assert not core.list_namespaced_pod("root").items


def test_a_child_module_follows_its_readme(kubeconfig: Path, core: client.CoreV1Api) -> None:
    examples = export("child", kubeconfig).read_examples()
    Path("shop/providers.tf").unlink()
    Path("providers.tf").write_text(f'provider "kubernetes" {{ config_path = "{kubeconfig}" }}', "utf-8")

    def apply(text: str, code: int = 0) -> str:
        Path("main.tf").write_text(text, "utf-8")
        return Module(Path.cwd()).run("terraform init; terraform apply", code=code)

    apply(examples["call"])
    assert "undeclared module" in apply(examples["call"].partition("\n\n")[2], code=1)
    renamed = re.sub(r"\baether\b", "renamed", examples["call"])
    assert "cannot be destroyed" in apply(renamed, code=1)
    unprotected = renamed.replace("protect = true", "protect = false")
    assert "0 added, 2 changed, 0 destroyed" in apply(unprotected + examples["rename"])
    assert list_images(core, "child") == [IMAGE] * 3
    apply("")
    assert not core.list_namespaced_pod("child").items


@pytest.mark.weekly
def test_guards_are_added_by_an_export_and_removed_by_hand(kubeconfig: Path) -> None:
    module = export("manual", kubeconfig, protect=False)
    module.follow("apply")
    assert "export it again" in module.run("./apply.sh -var protect=true", code=1)
    export("manual", kubeconfig).follow("apply")
    module.set("protect", "protect = false")
    assert "cannot be destroyed" in module.run("terraform destroy -var-file=aether.tfvars", code=1)
    module.follow("remove guards")
    module.run("terraform destroy -var-file=aether.tfvars")
    assert not list_resources()


@pytest.mark.weekly
@pytest.mark.parametrize("tool", ["terraform", "tofu", "terragrunt"])
def test_a_clone_is_edited_applied_and_destroyed_without_the_scripts(
    tool: str, kubeconfig: Path, core: client.CoreV1Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not shutil.which(tool):
        pytest.skip(f"{tool} is not installed")
    monkeypatch.setenv("TG_TF_PATH", "terraform")
    module = export(tool, kubeconfig).clone()
    if tool == "tofu":  # The mirror has the provider under the name of Terraform's registry.
        module.run("sed -i.old 's,hashicorp/,registry.terraform.io/&,' versions.tf")
    root = module
    if tool == "terragrunt":
        provider = """generate "provider" {
          path      = "provider_override.tf"
          if_exists = "overwrite_terragrunt"
          contents  = "provider \\"kubernetes\\" { insecure = null }"
        }"""
        root = module.create_unit("unit", provider)
    module.set("image", 'image = "node:2"')
    assert "Your edit of image" in root.run(f"{tool} init; {tool} apply -auto-approve", code=1)
    options = "-auto-approve -var-file=aether.tfvars"
    root.run(f"{tool} apply {options}")
    assert list_images(core, tool) == ["node:2"] * 3
    assert "cannot be destroyed" in root.run(f"{tool} destroy {options}", code=1)
    module.set("protect", "protect = false")
    root.run(f"{tool} apply {options}")
    root.run(module.read_examples()["remove guards"].replace("terraform ", f"{tool} "))
    root.run(f"{tool} destroy {options}")
    assert not core.list_namespaced_pod(tool).items


@pytest.mark.weekly
def test_an_export_of_the_previous_release_is_upgraded_with_its_edits(
    kubeconfig: Path, core: client.CoreV1Api
) -> None:
    if not has_release(PREVIOUS):
        pytest.skip(NO_HISTORY)
    extract_release(PREVIOUS, Path.cwd(), "constructs")
    configure("upgraded", kubeconfig)
    Module(Path.cwd()).run(f'PYTHONPATH=constructs "{sys.executable}" -m aether_infra.cli export -o shop')
    old = Module(Path("shop").resolve())
    old.set("image", 'image = "node:2"')
    old.run("./apply.sh")

    module = export("upgraded", kubeconfig).clone()
    module.run("terraform init; terraform apply")
    assert list_images(core, "upgraded") == ["node:2"] * 3
    old.run("terraform plan -var-file=aether.tfvars -detailed-exitcode")
    module.set("protect", "protect = false")
    module.follow("destroy")
    assert not list_resources()


@contextmanager
def cordoned(core: client.CoreV1Api) -> Iterator[None]:
    """Keep new pods pending."""
    names = [node.metadata.name for node in core.list_node().items]
    for name in names:
        core.patch_node(name, {"spec": {"unschedulable": True}})
    try:
        yield
    finally:
        for name in names:
            core.patch_node(name, {"spec": {"unschedulable": False}})


def interrupt_update(module: Module, core: client.CoreV1Api, namespace: str, command: str) -> None:
    """Start an update that hangs, in a terminal, and stop it as the manual says."""
    with (
        cordoned(core),
        pexpect.spawn(command, cwd=module.directory, env=module.environment, timeout=300) as terminal,
    ):
        terminal.expect("Enter a value")
        terminal.sendline("yes")
        terminal.expect(r"kubernetes_stateful_set_v1\.\w+: Modifying")
        wait_until(lambda: list_images(core, namespace, "Pending"))
        terminal.sendintr()
        terminal.expect("Interrupt received")
        if command.startswith("terraform"):
            find = ["pgrep", "-P", str(terminal.pid), "-f", "terraform-provider-kubernetes"]
            os.kill(int(subprocess.check_output(find, timeout=TIMEOUT_SECONDS)), signal.SIGTERM)
        else:
            terminal.sendintr()
        assert terminal.expect([pexpect.EOF, "Two interrupts received"]) == 0
        assert terminal.wait() in {1, 130}


@pytest.mark.parametrize("attempts", [1, pytest.param(10, marks=pytest.mark.weekly)])
def test_stopping_a_hung_update_keeps_the_state(
    attempts: int, kubeconfig: Path, core: client.CoreV1Api
) -> None:
    namespace = f"stopped-{attempts}"
    module = export(namespace, kubeconfig)
    module.run("./apply.sh")
    resources = list_resources()
    for number, command in enumerate(["sh apply.sh", "terraform apply"] * attempts):
        interrupt_update(module, core, namespace, f"{command} -var image=node:{number}")
        assert list_resources() == resources
        assert not list(Path().glob(".*.lock.info"))
        wait_until(lambda image=f"node:{number}": list_images(core, namespace) == [image] * 3)
    module.run("./apply.sh")
    assert list_images(core, namespace) == [IMAGE] * 3

    module.run(f": >../{STATE}; cp ../{STATE}.backup ../{STATE}")  # The remedy for an empty state.
    assert "0 added" in module.run("./apply.sh")
