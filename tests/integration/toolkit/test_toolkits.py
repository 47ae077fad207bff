"""The clusters are the same with CDK Terrain, with the oldest supported bindings, and in another project.

`make environments` installs CDK Terrain and the oldest bindings. Their tests are skipped without it.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from installation import create_repository, find_uv
from real_terraform import find_mirror

from aether_infra.cli.bundled import list_reference_files, read_demo
from aether_infra.clouds import CLOUDS, load_config
from aether_infra.review.predict import predict_plans
from aether_infra.synth import synthesize as write_stacks
from configs import BASIC_EXAMPLES, CONFIGS, weekly_except

ROOT = Path(__file__).parents[3]
SEARCH_PATH = f"{os.environ['PATH']}:{ROOT}/.environments/cdktn/node_modules/.bin"
RENDER = """
import json, sys
from pathlib import Path
import aether_infra, cdktf
from aether_infra.clouds import load_config
from aether_infra.synth import render_stacks
stacks = {path: render_stacks([load_config(Path(path))]) for path in sys.argv[1:]}
print(json.dumps({"toolkit": cdktf.__name__, "stacks": stacks}))
"""
CHANGED = re.compile(
    r"terraform\.required_providers\..+"
    r"|resource\.azurerm_federated_identity_credential\..+\.(parent_id|resource_group_name|user_assigned_identity_id)"
    r"|resource\.azurerm_kubernetes_cluster\..+\.node_provisioning_profile"
    r"|resource\.google_container_cluster\..+\.secret_sync_config"
    r"|resource\.google_secret_manager_secret_version\..+\.secret_data_wo_version"
)
"""Arguments that differ with newer providers. `docs/how-to/cdk-terrain.md` has a table of them."""
CREDENTIAL = "azurerm_federated_identity_credential"
"""The provider fills in the renamed argument during refresh, so Terraform does not actually replace this resource."""


def find_python(environment: str) -> Path:
    """The Python executable of an environment. `cdktf` is the environment that runs the tests."""
    if environment == "cdktf":
        return Path(sys.executable)
    python = ROOT / ".environments" / environment / "bin/python"
    if not python.exists():
        pytest.skip(f"there is no .environments/{environment}: run `make environments`")
    return python


def run(*command: str | Path, directory: Path = ROOT, **variables: str) -> str:
    """Run a command without the test run's own environment variables, and return its output."""
    inherited = {
        name: value for name, value in os.environ.items() if name not in {"CDKTF_OUTDIR", "PYTHONPATH"}
    }
    return subprocess.run(
        command,
        cwd=directory,
        env=inherited | variables,
        stdout=subprocess.PIPE,
        text=True,
        timeout=500,
        check=True,
    ).stdout


def list_configs(group: str) -> list[Path]:
    """The configurations of a cloud, or one for each compute type of AWS and Kubernetes."""
    if group == "basic":
        return [
            CONFIGS[name] for (cloud, _), name in BASIC_EXAMPLES.items() if cloud in {"aws", "kubernetes"}
        ]
    return [path for path in sorted(CONFIGS.values()) if load_config(path).cloud.provider == group]


@pytest.mark.parametrize("group", weekly_except(["basic"], ["basic", *CLOUDS]))
@pytest.mark.parametrize(("environment", "toolkit"), [("cdktn", "cdktn"), ("oldest", "cdktf")])
def test_the_clusters_are_the_same(
    environment: str, toolkit: str, group: str, synthesize: Callable[[Path], Any]
) -> None:
    configs = list_configs(group)
    assert configs
    rendered = json.loads(run(find_python(environment), "-c", RENDER, *map(str, configs)))
    assert rendered["toolkit"] == toolkit
    for path in configs:
        old, new = synthesize(path), rendered["stacks"][str(path)]
        differences = find_differences(old, new)
        assert not {each for each in differences if not CHANGED.fullmatch(each)}, path
        replaced = {
            change.type
            for plan in predict_plans(old, new).values()
            for change in plan.resource_changes
            if change.deletes
        }
        assert replaced <= {CREDENTIAL}, path


def find_differences(old: Any, new: Any, *path: str) -> Iterator[str]:
    """Yield the path of each difference between two stacks, ignoring the toolkits' metadata."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name in {*old, *new} - {"//"}:
            yield from find_differences(old.get(name), new.get(name), *path, name)
    elif old != new:
        yield ".".join(path[1:])


def use_terrain(program: str) -> str:
    """Import CDK Terrain instead of CDKTF."""
    return program.replace("cdktf_cdktf_provider_", "cdktn_provider_").replace("from cdktf ", "from cdktn ")


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize("toolkit", ["cdktn", "cdktf"])
@pytest.mark.parametrize("first", ["from cdktf import App", "import jsii", "import aether_infra"])
def test_any_import_order_works_without_other_executables(toolkit: str, first: str, tmp_path: Path) -> None:
    """Neither Terraform nor a system Node.js is on the PATH. Stock cdktf uses that of the activated environment."""
    program = f"""{first}
{(ROOT / "apps/team_stack.py").read_text("utf-8")}
import sys
print(sum(name.startswith("cdktf_cdktf_provider_") for name in sys.modules))
"""
    python = find_python(toolkit)
    program = program if toolkit == "cdktf" else use_terrain(program)
    modules = run(
        python, "-c", program, directory=tmp_path, PATH=str(python.parent) if "cdktf" in first else ""
    )
    assert 40 < int(modules) < 150  # of more than 2,000
    stack = json.loads((tmp_path / "cdktf.out/stacks/orders/cdk.tf.json").read_text("utf-8"))
    assert len(stack["resource"]["aws_ecs_service"]) == 3


def test_a_project_from_cdktn_init_synthesizes(tmp_path: Path) -> None:
    """Its `targetVersions` lack write-only arguments."""
    context = {"targetVersions": {"terraform": ">=1.5.7", "opentofu": ">=1.6.0"}}
    program = use_terrain((ROOT / "apps/team_stack.py").read_text("utf-8"))
    run(find_python("cdktn"), "-c", program, directory=tmp_path, CDKTF_CONTEXT_JSON=json.dumps(context))
    stack = json.loads((tmp_path / "cdktf.out/stacks/orders/cdk.tf.json").read_text("utf-8"))
    assert stack["terraform"]["required_version"] == ">= 1.11.0"


def test_a_docstring_can_have_lines_in_the_first_column() -> None:
    """The bindings copy the provider's descriptions verbatim."""
    directory = next(find_python("cdktn").parents[1].glob("lib/*/site-packages/cdktn_provider_google"))
    assert "\n- Poi" in (directory / "agentic_applications_analyst_agent_persona/__init__.py").read_text(
        "utf-8"
    )
    run(
        find_python("cdktn"),
        "-c",
        "import aether_infra; from cdktn_provider_google.agentic_applications_analyst_agent_persona import *",
    )


BOTH = f"import os, sys; os.dup2(1, 2); sys.path.append({sysconfig.get_path('purelib')!r})\n"
"""Makes CDKTF importable in the CDK Terrain environment."""
FLEET = """
from aether_infra.stacks import cdktf_app
from aether_infra.clouds import load_config_text
from aether_infra.synth import render_stacks
cdktf_app.count_processors, cdktf_app.MIN_CLUSTERS = lambda: 2, 1
stacks = render_stacks([load_config_text(f"cluster.name = '{name}'\\n[cloud.aws]") for name in ("one", "two")])
print(*[stack["//"]["metadata"]["version"][:4] for stack in stacks.values()])
"""


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize(("first", "version"), [("cdktn", "0.24"), ("aether_infra", "0.21")])
def test_all_processes_use_the_toolkit_that_was_imported_first(first: str, version: str) -> None:
    assert run(find_python("cdktn"), "-c", f"{BOTH}import {first}{FLEET}").split() == [version, version]


def test_a_program_with_both_toolkits_is_warned() -> None:
    program = f"{BOTH}from aether_infra.aws import Network; import cdktn"
    assert "import cdktn first, or uninstall cdktf" in run(find_python("cdktn"), "-c", program)


@pytest.mark.parametrize(
    ("toolkit", "missing", "extra"),
    [("cdktf", "cdktf", "aws"), ("cdktn", "cdktn_provider_aws", "cdktn-aws")],
)
def test_the_missing_extra_is_reported(toolkit: str, missing: str, extra: str, tmp_path: Path) -> None:
    program = f"import os, sys; os.dup2(1, 2); sys.modules[{missing!r}] = None; import apps.synth"
    variables = {"AETHER_CONFIG": "apps/examples/aws.toml", "CDKTF_OUTDIR": str(tmp_path)}
    with pytest.raises(subprocess.CalledProcessError) as error:
        run(find_python(toolkit), "-c", program, **variables)
    [line] = error.value.stdout.splitlines()
    assert line.startswith(f"{missing} is not installed. To add the extra {extra}, run: ")
    assert f"'{missing.replace('_', '-')}<" in line


UNUSED_PATCHES = """
const { PATCHES, patch } = (patches = require(process.env.PATCHES));
const unused = new Set(PATCHES);
patches.patch = (file, source) => {
  for (const each of PATCHES) {
    if (each.files.test(file) && source.replace(each.find, each.replace) !== source) unused.delete(each);
  }
  return patch(file, source);
};
Object.assign(require(process.env.PATCHES.replace("patches.cjs", "cache.cjs")), { read() {}, write() {} });
if (require("node:worker_threads").isMainThread) {
  process.once("exit", () => require("node:fs").writeSync(2, JSON.stringify([...unused].map(({ why }) => why))));
}
"""


@pytest.mark.parametrize("toolkit", ["cdktf", "cdktn"])
def test_every_patch_applies(toolkit: str, tmp_path: Path) -> None:
    """A patch that no longer matches only makes synthesis slower, so no other test would notice."""
    (tmp_path / "unused.cjs").write_text(UNUSED_PATCHES, "utf-8")
    variables = {
        "NODE_OPTIONS": "--require ./unused.cjs",
        "PYTHONPATH": f"{ROOT}/constructs",
        "PATCHES": f"{ROOT}/constructs/aether_infra/toolkit/fast_cdktf/patches.cjs",
    }
    program = "import os; os.dup2(1, 2); import aether_infra, cdktf_cdktf_provider_aws"
    unused = json.loads(run(find_python(toolkit), "-c", program, directory=tmp_path, **variables))
    assert not unused


def test_opentofu_accepts_the_stack(tmp_path: Path) -> None:
    tofu = shutil.which("tofu") or pytest.skip("there is no tofu")
    providers = next(Path(find_mirror("hashicorp/aws")).glob("*/hashicorp/aws"))
    mirror = tmp_path / "mirror"
    shutil.copytree(providers, mirror / "registry.opentofu.org/hashicorp/aws", copy_function=os.symlink)
    write_stacks([load_config(ROOT / "apps/examples/aws.toml")], tmp_path / "out")
    path = tmp_path / "out/stacks/aws/cdk.tf.json"
    stack = json.loads(path.read_text("utf-8"))
    del stack["terraform"]["required_providers"]["aws"]["version"]
    path.write_text(json.dumps(stack), "utf-8")
    run(tofu, "init", "-backend=false", f"-plugin-dir={mirror}", directory=path.parent)
    assert "The configuration is valid" in run(tofu, "validate", "-no-color", directory=path.parent)


TERRAFORM = """\
#!/bin/sh
echo "${PWD##*/} $1" >> "$LOG"
case $1 in version | output) echo '{"terraform_version": "1.11.0"}' ;; esac
"""
"""A fake Terraform that logs its working directory and subcommand."""


@pytest.mark.parametrize("toolkit", ["cdktf", "cdktn"])
def test_the_toolkit_cli_deploys_a_stack(toolkit: str, tmp_path: Path) -> None:
    terraform, log = tmp_path / "terraform", tmp_path / "log"
    terraform.write_text(TERRAFORM, "utf-8")
    terraform.chmod(0o755)
    app = f"{find_python(toolkit)} {ROOT}/apps/synth.py"
    for name in ("cdktf.json", "apps/examples/aws.toml"):
        shutil.copy(ROOT / name, tmp_path)
    variables = {"TERRAFORM_BINARY_NAME": str(terraform), "LOG": str(log), "AETHER_CONFIG": "aws.toml"}
    lock_file = tmp_path / "cdktf.out/stacks/aws/.terraform.lock.hcl"  # All that a new checkout has there.
    lock_file.parent.mkdir(parents=True)
    lock_file.write_text("# committed\n", "utf-8")
    run(
        toolkit,
        "deploy",
        "aws",
        "--auto-approve",
        "--app",
        app,
        directory=tmp_path,
        PATH=SEARCH_PATH,
        **variables,
    )
    commands = log.read_text("utf-8").splitlines()
    assert [each for each in commands if each in {"aws init", "aws apply"}] == ["aws init", "aws apply"]
    assert lock_file.read_text("utf-8") == "# committed\n"


def assert_needs_no_checkout(project: Path) -> None:
    """The CLI that is installed in a project has the manual, the examples, the recipes and the demo."""
    cli = partial(run, project / ".venv/bin/aether-infra", directory=project)
    installed = Path(cli("docs", "--path").strip())
    assert installed.is_relative_to(project.resolve())
    assert cli("docs").splitlines() == list_reference_files()
    assert cli("docs", "checkov.yaml") == (ROOT / "policies/checkov.yaml").read_text("utf-8")
    cli("init", "--cloud", "kubernetes", "--demo", "--yes", "--output", str(project.parent / "aether.toml"))
    assert {path: (project.parent / "demo" / path).read_bytes() for path in read_demo()} == read_demo()


@pytest.mark.parametrize(
    ("toolkit", "source"), [pytest.param("cdktf", "wheel", marks=pytest.mark.weekly), ("cdktn", "git")]
)
def test_another_project_can_use_it(toolkit: str, source: str, tmp_path: Path) -> None:
    """Install the package outside the checkout, and synthesize the project of `own-stack.md` with the toolkit's CLI."""
    uv = find_uv()
    repository = create_repository(tmp_path / "aether-infra")
    python, project = find_python(toolkit), tmp_path / "project"
    if source == "wheel":
        run(uv, "build", "--quiet", "--wheel", "--out-dir", tmp_path, repository)
        (wheel,) = tmp_path.glob("*.whl")
    address = f"git+file://{repository}" if source == "git" else f"file://{wheel}"
    run(uv, "venv", "--quiet", "--python", python, project / ".venv")
    run(
        uv,
        "pip",
        "install",
        "--quiet",
        "--no-deps",
        "--python",
        project / ".venv",
        f"aether-infra @ {address}",
    )
    # All other packages are those of the existing environment.
    code = "import sysconfig; print(sysconfig.get_path('purelib'))"
    directories = [run(each, "-c", code) for each in (project / ".venv/bin/python", python)]
    Path(directories[0].strip(), "others.pth").write_text(directories[1], "utf-8")

    assert_needs_no_checkout(project)

    page = (ROOT / "docs/how-to/own-stack.md").read_text("utf-8")
    settings, program = (re.findall(rf"(?ms)^```{name}\n(.*?)^```$", page)[0] for name in ("json", "python"))
    (project / "cdktf.json").write_text(settings, "utf-8")
    (project / "main.py").write_text(program if toolkit == "cdktf" else use_terrain(program), "utf-8")
    run(toolkit, "synth", directory=project, PATH=f"{project}/.venv/bin:{SEARCH_PATH}")
    stack = json.loads((project / "cdktf.out/stacks/shop/cdk.tf.json").read_text("utf-8"))
    assert len(stack["resource"]["aws_ecs_service"]) == 3
    assert stack["output"]["url"]["value"] == "https://orders.example.com"
    example = (ROOT / "apps/shop_stack.py").read_text("utf-8")
    example = example if toolkit == "cdktf" else use_terrain(example)
    run(project / ".venv/bin/python", "-c", example, directory=project, CDKTF_OUTDIR="example")
    [path] = project.glob("example/stacks/*/cdk.tf.json")
    assert "aws_db_instance" in json.loads(path.read_text("utf-8"))["resource"]
    # Installing the package changes nothing for programs that do not import it.
    code = f"import sys, {toolkit}; print('aether_infra' in sys.modules)"
    assert run(project / ".venv/bin/python", "-c", code, PATH=f"{python.parent}:{SEARCH_PATH}") == "False\n"
