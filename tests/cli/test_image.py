"""`aether-infra image push`, with a fake of Docker. `tests/integration/image/` uses the real one."""

import json
import os
import re
import shlex
import subprocess
import tomllib
from pathlib import Path
from typing import Any

import pytest
import tomli_w
from deployed_cluster import SUBSCRIPTION, Deployment
from doc_pages import merge
from docker_cli import PASSWORD, Docker, describe_image

from aether_infra import load_config
from aether_infra.cli.main import run
from aether_infra.clouds import CLOUDS, SECTIONS
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE

ECR = "123456789012.dkr.ecr.eu-west-1.amazonaws.com"
"""It is in another region than the cluster, as an existing repository can be."""
REGISTRIES = {
    "aws": f"{ECR}/shop-node",
    "gke": "europe-west4-docker.pkg.dev/shop-prod/shop-node/aether-node",
    "azure-vm": "shopnode1.azurecr.io/shop-node",
    "droplets": "registry.digitalocean.com/shop/shop-node",
    "oracle-vm": "ocir.eu-frankfurt-1.oci.oraclecloud.com/acme/shop-node",
}
ANSWERS = {
    "aws ecr get-login-password": PASSWORD,
    "az acr login shopnode1": PASSWORD,
    "doctl registry login": "",
    "gcloud auth print-access-token": PASSWORD,
}
ARM = 'architecture = "arm64"'


@pytest.fixture
def docker(deployed: Deployment) -> Docker:
    return Docker(deployed.bin)


def deploy(deployed: Deployment, case: str = "aws", settings: str = "", **answers: Any) -> None:
    deployed.create(case, ANSWERS | answers, settings=settings)
    [path] = Path().glob("*.tfstate")
    state = json.loads(path.read_bytes())
    state["outputs"]["registry_url"] = {"value": REGISTRIES[case]}
    path.write_text(json.dumps(state), "utf-8")


def set_keys(lines: str) -> None:
    settings = merge(tomllib.loads(Path("aether.toml").read_text("utf-8")), tomllib.loads(lines))
    Path("aether.toml").write_text(tomli_w.dumps(settings), "utf-8")


def refuse(capfd: pytest.CaptureFixture[str], code: int, *arguments: str) -> tuple[str, list[list[str]]]:
    """Run a push that must fail. Return its message, and the commands of its remedies."""
    assert run(["image", "push", *arguments]) == code
    output, message = capfd.readouterr()
    assert not output
    return message, list(map(shlex.split, re.findall(r"(?m)^  \$ (.*)", message)))


def test_every_cloud_with_a_registry_has_a_login() -> None:
    for name, cloud in CLOUDS.items():
        assert bool(SECTIONS[name]().registry_login) == cloud.has_infrastructure


@pytest.mark.parametrize("case", REGISTRIES)
def test_the_printed_keys_select_the_pushed_image(case, deployed, docker, capfd) -> None:
    deploy(deployed, case)
    host = REGISTRIES[case].partition("/")[0]
    if case in {"droplets", "oracle-vm"}:  # doctl, or the user in a terminal, stores the credentials.
        docker.change(logins={host: "stored"})
    assert run(["image", "push"]) == 0
    output, messages = capfd.readouterr()
    set_keys(output)
    [(name, digest)] = docker["pushed"].items()
    config = load_config("aether.toml")
    assert (config.cluster.version, config.cloud.image) == ("1.0.0-alpha", f"{REGISTRIES[case]}@{digest}")
    assert not [each for each in config.warnings if each.path in {"cloud.image", "cluster.version"}]
    assert docker["images"][name]["Base"] == DEFAULT_IMAGE
    assert PASSWORD not in f"{output}{messages}{docker['calls']}{deployed.calls()}"
    assert len(deployed.calls()) == (case != "oracle-vm")


@pytest.mark.linux
@pytest.mark.parametrize("case", ["aws", "azure-vm"])
def test_the_exported_script_logs_in_alike(case, deployed, docker) -> None:
    deploy(deployed, case)
    host = REGISTRIES[case].partition("/")[0]
    script = SECTIONS[case.removesuffix("-vm")]().registry_login.script
    environment = {"PATH": f"{deployed.bin}{os.pathsep}{os.defpath}", "host": host}
    subprocess.run(["sh", "-ec", script], env=environment, input=b"", check=True, timeout=120)
    [login] = docker["calls"]
    assert run(["image", "push"]) == 0
    assert docker["calls"].count(login) == 2
    of_script, of_command = (call["options"] for call in deployed.calls())
    assert of_command == of_script | (
        {"--region": "eu-west-1"} if case == "aws" else {"--subscription": SUBSCRIPTION}
    )


def test_the_login_uses_the_role_that_terraform_assumes(deployed, docker) -> None:
    role = {"Credentials": {"AccessKeyId": "ASIAROLE", "SecretAccessKey": "s", "SessionToken": "t"}}
    setting = 'assume_role = "arn:aws:iam::123456789012:role/deploy"'
    deploy(deployed, settings=setting, **{"aws sts assume-role": role})
    assert run(["image", "push"]) == 0
    assert [call["aws_key"] for call in deployed.calls("aws ecr get-login-password")] == ["ASIAROLE"]
    assert docker["logins"] == {ECR: "AWS"}


def test_a_credential_helper_pushes_with_that_role_too(deployed, docker, capfd) -> None:
    role = {"Credentials": {"AccessKeyId": "ASIAROLE", "SecretAccessKey": "s", "SessionToken": "t"}}
    setting = 'assume_role = "arn:aws:iam::123456789012:role/deploy"'
    deploy(deployed, settings=setting, **{"aws sts assume-role": role})
    docker.change(helper_key="ASIAROLE")
    assert run(["image", "push"]) == 0
    assert "the push uses the helper's credentials" in capfd.readouterr().err
    assert len(docker["pushed"]) == 1


@pytest.mark.parametrize(
    ("name", "engine"),
    [
        ("docker", {"driver": "docker-container"}),
        ("docker", {"platforms": []}),
        ("docker", {"is_podman": True}),
        ("podman", {"is_podman": True}),
    ],
    ids=["container builder", "no Buildx", "Podman as docker", "Podman"],
)
def test_every_engine_pushes_what_it_has_built(name, engine, deployed, docker, capfd) -> None:
    deploy(deployed)
    docker.change(**engine)
    docker.executable.rename(docker.executable.with_name(name))
    assert run(["image", "push"]) == 0
    [digest] = docker["pushed"].values()
    assert tomllib.loads(capfd.readouterr().out)["cloud"]["image"] == f"{REGISTRIES['aws']}@{digest}"


def test_podman_needs_qemu_for_another_architecture(deployed, docker, capfd) -> None:
    deploy(deployed, settings=ARM)
    docker.change(is_podman=True)
    assert "Podman also needs the package qemu-user-static" in refuse(capfd, 1)[0]
    docker.change(platforms=["linux/arm64"])
    assert run(["image", "push"]) == 0


def test_a_local_image_can_be_pushed_twice_despite_immutable_tags(deployed, docker, capfd) -> None:
    deploy(deployed)
    docker.change(images={"mine:1": describe_image("linux/amd64")})
    assert run(["image", "push", "mine:1"]) == 0
    first = capfd.readouterr().out
    set_keys(first)
    assert run(["image", "push", "mine:1"]) == 0
    assert capfd.readouterr().out == first
    assert len(docker["pushed"]) == 2
    assert not any("build" in call for call in docker["calls"])


def test_the_manager_s_image_gets_the_manager_s_key(deployed, docker, capfd) -> None:
    deploy(deployed)
    recipe = Path(__file__).parents[2] / "images/manager/Dockerfile"
    entry_point = json.loads(re.findall(r"(?m)^ENTRYPOINT (.*)", recipe.read_text("utf-8"))[0])
    docker.change(images={"manager": describe_image("linux/amd64", entry_point)})
    assert run(["image", "push", "manager"]) == 0
    [digest] = docker["pushed"].values()
    expected = {"cloud": {"manager": {"image": f"{REGISTRIES['aws']}@{digest}"}}}
    assert tomllib.loads(capfd.readouterr().out) == expected


def test_patching_keeps_the_release_also_in_a_second_run(deployed, docker, capfd) -> None:
    deploy(deployed)
    rc4 = DEFAULT_IMAGE.replace("alpha", "rc4")
    set_keys(f'cloud.image = "{rc4}"')
    for _ in range(2):
        assert run(["image", "push"]) == 0
        set_keys(capfd.readouterr().out)
        assert load_config("aether.toml").cluster.version == "1.0.0-rc4"
    assert [image["Base"] for image in docker["images"].values()] == [rc4, rc4]


def test_docker_must_be_installed_and_running(deployed, docker, capfd) -> None:
    deploy(deployed)
    docker.change(running=False)
    message, remedies = refuse(capfd, 2)
    assert "Cannot connect to the Docker daemon" in message
    assert remedies == [["docker", "version"]]
    hidden = docker.executable.rename("hidden")
    assert "docker is not installed: https://" in refuse(capfd, 2)[0]
    hidden.rename(docker.executable)
    docker.change(running=True)
    assert run(["image", "push"]) == 0


def test_another_architecture_needs_an_emulator(deployed, docker, capfd) -> None:
    deploy(deployed, settings=ARM)
    docker.change(platforms=[])
    assert "needs Buildx to build for linux/arm64" in refuse(capfd, 2)[0]
    docker.change(platforms=["linux/amd64", "linux/386"])
    [remedy] = refuse(capfd, 2)[1]
    assert remedy[-2:] == ["--install", "arm64"]
    docker.change(platforms=["linux/amd64", f"linux/{remedy[-1]}"])
    assert run(["image", "push"]) == 0
    assert [image["Architecture"] for image in docker["images"].values()] == ["arm64"]


def test_a_local_image_must_exist_for_the_nodes_architecture(deployed, docker, capfd) -> None:
    deploy(deployed, settings=ARM)
    assert "does not have the image mine:1" in refuse(capfd, 2, "mine:1")[0]
    docker.change(images={"mine:1": describe_image("linux/amd64")})
    message, (_, pull) = refuse(capfd, 2, "mine:1")
    assert "mine:1 is for linux/amd64, but the nodes need linux/arm64" in message
    docker.change(images={pull[-1]: describe_image(pull[-2])})
    assert run(["image", "push", "mine:1"]) == 0, "pushing needs no emulator"


def test_the_registry_must_exist(deployed, docker, capfd) -> None:
    deployed.create("aws")
    message, remedies = refuse(capfd, 1)
    assert "there is no registry, because the cluster's first deployment has not finished" in message
    Path("terraform.shop-aws.tfstate").unlink()
    assert refuse(capfd, 1)[1] == remedies == [["aether-infra", "deploy"], ["aether-infra", "docs", "image"]]
    assert not docker["images"]
    deploy(deployed)
    assert run(["image", "push"]) == 0


def test_an_existing_kubernetes_cluster_gets_the_commands_for_its_own_registry(
    deployed, docker, capfd
) -> None:
    deployed.create("kubernetes")
    build, push = refuse(capfd, 2)[1]
    assert Path(build[-1], "Dockerfile").is_file()
    assert build[-2] == push[-1]
    assert not docker["calls"]


def test_a_failed_login_stops_before_the_build(deployed, docker, capfd) -> None:
    deploy(deployed, fail={"aws ecr get-login-password": "Unable to locate credentials"})
    message, remedies = refuse(capfd, 1)
    assert "Unable to locate credentials" in message
    assert remedies == [["aether-infra", "doctor", "--account"]]
    assert not docker["images"]


def test_oracle_s_login_needs_a_terminal_once(deployed, docker, capfd) -> None:
    deploy(deployed, "oracle-vm")
    [(*login, host)] = refuse(capfd, 1)[1]
    assert login == ["docker", "login"]
    docker.change(logins={host: "acme/ann"})
    assert run(["image", "push"]) == 0


def test_a_failed_build_pushes_nothing(deployed, docker, capfd) -> None:
    deploy(deployed)
    docker.change(offline=True)
    assert re.search(r"failed to solve.*\nerror: `docker build` failed", refuse(capfd, 1)[0])
    assert not docker["pushed"]


def test_a_denied_push_continues_without_another_build(deployed, docker, capfd) -> None:
    deploy(deployed)
    docker.change(may_push=False)
    message, (retry, _) = refuse(capfd, 1)
    assert "ecr:InitiateLayerUpload" in message
    docker.change(may_push=True, offline=True)
    assert run(retry[1:]) == 0
    assert len(docker["pushed"]) == 1
