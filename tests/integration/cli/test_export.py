"""`aether-infra export`: a plain Terraform module."""

import errno
import io
import json
import os
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from exported_module import Module
from real_terraform import export_module, find_mirror, terraform

from aether_infra.cli.main import run

EXAMPLES = Path(__file__).parents[3] / "apps/examples"


def call(*command: str, directory: Path) -> str:
    environment = os.environ | {"CHECKPOINT_DISABLE": "1"}
    result = subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, text=True, check=False, timeout=500
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture(scope="module")
def module(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The exported module of a cluster on Fargate with workers."""
    if not shutil.which("terraform"):
        pytest.skip("needs terraform")
    directory = tmp_path_factory.mktemp("export") / "orders"
    config = directory.with_name("aether.toml")
    example = (EXAMPLES / "aws.toml").read_text("utf-8")
    config.write_text(example.replace("# worker_mode =", "worker_mode ="), "utf-8")
    export_module(config, directory)
    return directory


def test_the_module_has_formatted_files_and_valid_scripts(module: Path) -> None:
    scripts = ["apply.sh", "destroy.sh", "push-image.sh"]
    parts = ["main.tf", "outputs.tf", "providers.tf", "aether-tfvars.tf", "variables.tf", "versions.tf"]
    assert {path.name for path in module.iterdir()} == {
        *scripts,
        *parts,
        ".gitattributes",
        ".gitignore",
        "README.md",
        "aether.tfvars",
        "files",
        "functions.sh",
    }
    call("terraform", "fmt", "-check", directory=module)
    call("shellcheck", "functions.sh", *scripts, directory=module)
    assert all(os.access(module / script, os.X_OK) for script in scripts)


def test_the_readme_has_no_placeholder(module: Path) -> None:
    """Every uppercase word could be one."""
    assert set(re.findall(r"\b[A-Z]{2,}\b", (module / "README.md").read_text("utf-8"))) == {"CPU"}


def test_the_module_can_be_moved(module: Path) -> None:
    state = Path.cwd() / "terraform.aether-aws.tfstate"
    assert f'path = "{state}"' in (module / "providers.tf").read_text("utf-8")


def test_variables_are_used(module: Path) -> None:
    text = (module / "main.tf").read_text("utf-8")
    *declared, override = re.findall(r'variable "(\w+)"', (module / "variables.tf").read_text("utf-8"))
    assert override == "aether_allow_destructive"  # not in the file of values, where it would stay set
    assert declared == ["image", "allowed_cidrs", "min_nodes", "max_nodes", "protect", "tags"]
    assert re.findall(r"^\w+", (module / "aether.tfvars").read_text("utf-8"), re.MULTILINE) == declared
    assert re.search(r"max_capacity += var\.max_nodes - 3\n", text)
    assert len(re.findall(r"image += var\.image\n", text)) == 4  # three core nodes, and the workers
    assert not re.search(r'\bimage += "', text)
    assert re.search(r"cidr_ipv4 += var\.allowed_cidrs\[0\]\n", text)
    assert 'file("${path.module}/files/download-bundle.sh")' in text
    assert 'filebase64("${path.module}/files/bundle.tar")' in text


def test_no_local_has_a_name_that_a_team_would_choose(module: Path) -> None:
    text = "".join(path.read_text("utf-8") for path in module.glob("*.tf"))
    names = set(re.findall(r"\blocal\.([\w-]+)", text))
    assert {name for name in names if not re.fullmatch(r"aether_.+|.+_[0-9A-F]{8}", name)} == set()


def test_pushing_the_first_image_creates_the_registry(
    module: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Runs real Terraform, with a built-in resource instead of the registry."""
    script = re.sub(
        r"aws_ecr_repository\.\w+", "terraform_data.it", (module / "push-image.sh").read_text("utf-8")
    )
    stack = {
        "resource": {"terraform_data": {"it": {"input": "registry.test/node"}}},
        "output": {"registry_url": {"value": "${terraform_data.it.output}"}},
    }
    noisy_cli = '#!/bin/sh\n[ "$1" = tag ] || echo Succeeded'
    files = {"push-image.sh": script, "main.tf.json": json.dumps(stack), "aether.tfvars": ""}
    shutil.copy(module / "functions.sh", tmp_path)
    for name, text in (files | {"aws": noisy_cli, "docker": noisy_cli}).items():
        (tmp_path / name).write_text(text, "utf-8")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setenv("TF_CLI_ARGS_apply", "-auto-approve")
    assert call("./push-image.sh", "node", "1.0", directory=tmp_path) == "registry.test/node:1.0\n"
    example = Module(module).read_examples()["push"]
    assert re.fullmatch(r"registry.test/node:\d{8}-\d{6}\n", call("sh", "-c", example, directory=tmp_path))


def test_no_script_fails_on_an_old_lock_file(module: Path) -> None:
    text = "".join(script.read_text("utf-8") for script in module.glob("*.sh"))
    assert ["-upgrade" in options for options in re.findall(r" init (.*)", text)] == [True, True]


def test_the_module_has_the_state_and_the_protection_of_the_stack(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "aether.toml").write_text("cloud.protect = false\n[cloud.kubernetes]", "utf-8")
    monkeypatch.setenv("CDKTF_OUTDIR", str(tmp_path / "build/out"))
    export_module(tmp_path / "aether.toml", tmp_path / "module")
    assert f'"{tmp_path}/build/terraform.' in (tmp_path / "module/providers.tf").read_text("utf-8")
    assert re.search("protect += false", (tmp_path / "module/aether.tfvars").read_text("utf-8"))


def test_the_module_finds_the_kubeconfig_of_the_stack(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    for given, exported in (("../../../kube.yaml", tmp_path / "kube.yaml"), ("~/kube.yaml", "~/kube.yaml")):
        Path("aether.toml").write_text(f'cloud.kubernetes.kubeconfig = "{given}"', "utf-8")
        assert run(["export", "-o", "module"]) == 0
        assert f'"{exported}"' in Path("module/providers.tf").read_text("utf-8")


def test_an_export_on_windows_has_unix_line_endings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_text = Path.write_text
    monkeypatch.setattr(
        Path,
        "write_text",
        lambda path, text, encoding, newline="\r\n": write_text(path, text, encoding, newline=newline),
    )
    assert run(["export", str(EXAMPLES / "kubernetes.toml"), "-o", str(tmp_path)]) == 0
    assert {b"\r" in path.read_bytes() for path in tmp_path.rglob("*.sh")} == {False}


def test_a_full_disk_leaves_the_module_unchanged(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    arguments = ["export", str(EXAMPLES / "kubernetes.toml"), "-o", str(tmp_path)]
    assert run(arguments) == 0
    before = {path: path.is_file() and path.read_bytes() for path in tmp_path.rglob("*")}
    open_file = io.open

    def open_on_full_disk(path: Any, mode: str = "r", *others: Any, **options: Any) -> Any:
        file = open_file(path, mode, *others, **options)
        if "w" in mode and str(path).startswith(str(tmp_path)):
            file.close()
            raise OSError(errno.ENOSPC, "No space left on device")
        return file

    for name in ("builtins.open", "io.open"):
        monkeypatch.setattr(name, open_on_full_disk)
    assert run(arguments) == 1
    assert {path: path.is_file() and path.read_bytes() for path in tmp_path.rglob("*")} == before


@pytest.mark.parametrize("child", [pytest.param(False, marks=pytest.mark.weekly), True])
def test_the_module_plans_its_tags_and_public_ranges_only_with_plain_http(
    module: Path, tmp_path: Path, *, child: bool
) -> None:
    from moto.server import ThreadedMotoServer

    mirror = find_mirror("hashicorp/aws")
    versions = [path.name for path in Path(mirror).glob("*/hashicorp/aws/*")]
    requirement = {"required_providers": {"aws": {"source": "hashicorp/aws", "version": versions[0]}}}
    copy = shutil.copytree(module, tmp_path / "module")
    values = {"max_nodes": 12, "tags": {"team": "shop"}, "allowed_cidrs": ["192.0.2.0/24", "198.51.100.0/24"]}
    with ExitStack() as cleanup:
        server = ThreadedMotoServer("127.0.0.1", 0, verbose=False)  # for the data sources
        server.start()
        cleanup.callback(server.stop)
        endpoints = dict.fromkeys(("ec2", "iam", "sts"), f"http://127.0.0.1:{server.get_host_and_port()[1]}")
        settings = {"region": "us-west-2", "access_key": "test", "secret_key": "test", "endpoints": endpoints}
        override: dict[str, Any] = {"terraform": requirement}
        if child:
            root = {
                "module": {"aether": {"source": "./module", "count": 2, **values}},
                "provider": {"aws": settings},
            }
            (tmp_path / "main.tf.json").write_text(json.dumps(root), "utf-8")
        else:
            override = {"terraform": requirement | {"backend": {"local": {}}}, "provider": {"aws": settings}}
            (copy / "terraform.tfvars.json").write_text(json.dumps(values), "utf-8")
        (copy / "override.tf.json").write_text(json.dumps(override), "utf-8")
        directory = tmp_path if child else copy

        def plan() -> None:
            if child:
                (copy / "providers.tf").unlink()
            terraform(directory, "init", f"-plugin-dir={mirror}")
            terraform(directory, "plan", "-out=plan")

        with pytest.raises(
            AssertionError, match=r"allowed_cidrs has a public range, but the port has no TLS"
        ):
            plan()
        config = tmp_path / "aether.toml"
        config.write_text(module.with_name("aether.toml").read_text("utf-8") + "plain_http = true", "utf-8")
        assert run(["export", str(config), "-o", str(copy)]) == 0
        plan()
    changes = json.loads(terraform(directory, "show", "-json", "plan"))["resource_changes"]
    planned = [each["change"]["after"] for each in changes]
    tags = [each["tags_all"] or {} for each in planned if "tags_all" in each]
    assert len(tags) > 50
    assert {(each.get("team"), each.get("aether-cluster")) for each in tags} == {("shop", "aether")}
    assert {each.get("cidr_ipv4") for each in planned} >= set(values["allowed_cidrs"])
