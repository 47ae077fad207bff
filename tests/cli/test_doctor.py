"""`aether-infra doctor` checks the executables and the context that a configuration's commands use."""

import os
import shutil
from importlib import import_module
from pathlib import Path

import pytest
from servers import reserve_port

import aether_infra
from aether_infra.cli.doctor import (
    check_config,
    check_credentials,
    check_executables,
    check_state_credentials,
    list_executables,
)
from aether_infra.cli.options import load_preflight
from aether_infra.clouds import CLOUDS, load_config, load_config_text
from aether_infra.remote.executables import Executable

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
FARGATE = "cloud.domain = 'shop.acme.io'\n[cloud.aws]\nexecute_command = true\nmanagement_cidrs = ['198.51.100.0/24']"
MANAGER = "\n[cloud.manager]\nenabled = true\nimage = 'ghcr.io/acme/manager:1'"
WAF = "\nwaf_acl_arn = 'arn:aws:wafv2:us-west-2:123456789012:regional/webacl/shop/1'"
KUBECONFIG = """
clusters: [{name: test, cluster: {server: "https://127.0.0.1:PORT"}}]
contexts: [{name: production, context: {cluster: test, user: test}}]
users: [{name: test, user: {token: test}}]
"""


@pytest.mark.parametrize(
    ("text", "name", "commands"),
    [
        (FARGATE, "session-manager-plugin", "tunnel"),
        (FARGATE + MANAGER, "session-manager-plugin", "tunnel node destroy"),
        (FARGATE + WAF, "session-manager-plugin", "app status key restart tunnel"),
        (FARGATE.replace("true", "false"), "session-manager-plugin", ""),
        ("[cloud.aws]\ncompute = 'eks'", "session-manager-plugin", ""),
        ("[cloud.digitalocean]\ncompute = 'vm'", "doctl", "app status logs key restart tunnel"),
        ("[cloud.gcp]\ncompute = 'vm'\nproject = 'shop-prod'", "ssh", "key restart"),
    ],
)
def test_an_executable_is_checked_for_the_commands_that_run_it(text: str, name: str, commands: str) -> None:
    [section] = load_config_text(text).sections.values()
    used = list_executables(section)
    assert [command for command in used if name in {each.name for each in used[command]}] == commands.split()
    assert (name in {each.name for each in check_executables(section)}) == bool(commands)


@pytest.mark.parametrize("cloud", CLOUDS)
def test_every_executable_of_a_cloud_is_checked_for_an_example(cloud: str) -> None:
    modules = (path.stem for path in Path(aether_infra.__file__).with_name(cloud).glob("remote/[a-z]*.py"))
    defined = [
        each
        for name in modules
        for each in vars(import_module(f"aether_infra.{cloud}.remote.{name}")).values()
    ]
    sections = [load_config(path).section(cloud) for path in EXAMPLES.glob(f"{cloud}*.toml")]
    checked = {each.name for section in sections for each in check_executables(section)}
    assert {each.name for each in defined if isinstance(each, Executable)} <= checked


@pytest.mark.parametrize(
    ("context", "line"),
    [
        ("production", "ok       context production (https://127.0.0.1:PORT)"),
        (
            "production",
            "MISSING  Kubernetes API server: The connection to the server 127.0.0.1:PORT was refused",
        ),
        ("prod", "MISSING  context prod: "),
    ],
)
def test_the_context_must_be_in_the_kubeconfig_and_its_server_must_run(
    context: str, line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", os.environ.get("KUBERNETES_BIN", str(tmp_path)), prepend=os.pathsep)
    if not shutil.which("kubectl"):
        pytest.skip("no kubectl: install kubernetes-client of conda-forge, and set KUBERNETES_BIN")
    port = str(reserve_port())
    line = line.replace("PORT", port)
    (tmp_path / "kubeconfig").write_text(KUBECONFIG.replace("PORT", port), "utf-8")
    text = f"[cloud.kubernetes]\nkubeconfig = '{tmp_path / 'kubeconfig'}'\ncontext = '{context}'"
    assert any(str(each).startswith(line) for each in check_config(load_config_text(text), account=False))


LOGIN = "login_session = arn:aws:iam::123456789012:user/ada"
PROCESS = "credential_process = aws configure export-credentials --profile default"
S3 = 'cloud.state = { backend = "s3", bucket = "states" }\n[cloud.aws]'


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A home directory, and an environment, without credentials."""
    for name in [each for each in os.environ if each.startswith(("AWS_", "ARM_")) and "METADATA" not in each]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".aws").mkdir()
    return tmp_path


@pytest.mark.parametrize(
    ("text", "is_found"),
    [
        (f"[default]\n{LOGIN}", True),
        ("[default]\nsso_session = acme", True),
        (f"[default]\nregion = us-east-2\n[profile other]\n{LOGIN}", False),
        ("damaged", False),
    ],
)
def test_the_default_profile_can_have_the_credentials_for_aws(
    text: str, home: Path, *, is_found: bool
) -> None:
    (home / ".aws/config").write_text(text, "utf-8")
    [result] = check_credentials(load_preflight(load_config_text(S3).section("aws")))
    assert (not result.fix) == is_found


@pytest.mark.parametrize(
    ("version", "variables", "verdict"),
    [
        ("Terraform v1.14.3", {}, "MISSING"),
        ("Terraform v1.15.0", {}, "ok"),
        ("OpenTofu v1.11.3", {}, "MISSING"),
        ("OpenTofu v1.12.0", {}, "ok"),
        ("Terraform v1.14.3", {"AWS_PROFILE": "terraform"}, "ok"),
        ("Terraform v1.14.3", {"AWS_ACCESS_KEY_ID": "key"}, "ok"),
    ],
)
def test_the_s3_backend_needs_a_recent_version_for_aws_login(
    version: str, variables: dict[str, str], verdict: str, home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (home / ".aws/config").write_text(f"[default]\n{LOGIN}\n[profile terraform]\n{PROCESS}", "utf-8")
    monkeypatch.setattr("aether_infra.cli.doctor.read_version", lambda _: version)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    [result] = check_state_credentials(load_config_text(S3).cloud.state)
    assert str(result).split()[0] == verdict


@pytest.mark.usefixtures("home")
@pytest.mark.parametrize("setting", ["", "use_azuread_auth = true", 'resource_group_name = "states"'])
def test_a_login_alone_does_not_open_an_azure_state(setting: str) -> None:
    state = f'[cloud.state]\nbackend = "azurerm"\nstorage_account_name = "a"\ncontainer_name = "b"\n{setting}'
    _, access = check_state_credentials(load_config_text(f"{state}\n[cloud.aws]").cloud.state)
    assert bool(access.fix) == (not setting)
