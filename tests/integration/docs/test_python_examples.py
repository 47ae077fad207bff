"""The Python examples in the documentation synthesize, and pass mypy."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from doc_pages import PAGES, ROOT, blocks
from real_terraform import find_mirror, terraform

SYNTH = "app.synth()\n"


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize(
    ("cloud", "core_node"),
    [
        ("gcp", "google_compute_instance_group_manager"),
        ("azure", "azurerm_linux_virtual_machine"),
        ("digitalocean", "digitalocean_droplet"),
        ("oracle", "oci_core_instance"),
    ],
)
def test_vm_example(cloud: str, core_node: str, tmp_path: Path) -> None:
    examples = blocks(ROOT / "docs/how-to/own-stack.md", "python")
    (source,) = [text for text in examples if f"from aether_infra.{cloud} import" in text]
    environment = os.environ | {"CDKTF_OUTDIR": str(tmp_path)}
    subprocess.run([sys.executable, "-c", source], env=environment, timeout=300, check=True)
    stack = json.loads((tmp_path / "stacks/orders/cdk.tf.json").read_text(encoding="utf-8"))
    assert len(stack["resource"][core_node]) == 3
    assert stack["output"]["url"]["value"].startswith("http://${")


def test_eks_example(tmp_path: Path) -> None:
    examples = blocks(ROOT / "docs/how-to/own-stack.md", "python")
    (source,) = [text for text in examples if "EksCluster(" in text]
    environment = os.environ | {"CDKTF_OUTDIR": str(tmp_path)}
    subprocess.run([sys.executable, "-c", source], env=environment, timeout=300, check=True)
    types = [
        json.loads((tmp_path / f"stacks/{name}/cdk.tf.json").read_text("utf-8"))["resource"].keys()
        for name in ("kubernetes", "orders")
    ]
    assert "aws_eks_cluster" in types[0]
    assert "kubernetes_stateful_set_v1" in types[1]


def list_programs(page: Path) -> list[str]:
    """The complete programs of a page. Each fragment continues the program before it."""
    programs: list[str] = []
    for block in blocks(page, "python"):
        if block in (app := (ROOT / "apps/team_stack.py").read_text("utf-8")):
            programs.append(app)
        elif SYNTH in block or "def test_" in block or not programs:
            programs.append(block)
        else:
            programs[-1] = programs[-1].removesuffix(SYNTH) + block + SYNTH
    return programs


def test_first_example_with_its_additions(tmp_path: Path) -> None:
    source = list_programs(ROOT / "docs/how-to/own-stack.md")[0]
    environment = os.environ | {"CDKTF_OUTDIR": str(tmp_path)}
    subprocess.run([sys.executable, "-c", source], env=environment, timeout=300, check=True)
    stack = json.loads((tmp_path / "stacks/shop/cdk.tf.json").read_text(encoding="utf-8"))
    resources = stack["resource"]
    assert sorted(lb["idle_timeout"] for lb in resources["aws_lb"].values()) == [60, 60, 120]
    assert sum("enable_ecs_managed_tags" in service for service in resources["aws_ecs_service"].values()) == 1
    assert sum("awsfirelens" in str(each) for each in resources["aws_ecs_task_definition"].values()) == 3
    assert [each["priority"] for each in resources["aws_lb_listener_rule"].values()] == [40]
    assert sum(each["from"].startswith("aws_ecs_service.reports_") for each in stack["moved"]) == 3


def test_unit_test_example(tmp_path: Path) -> None:
    [source] = [each for each in blocks(ROOT / "docs/how-to/own-stack.md", "python") if "def test_" in each]
    (tmp_path / "test_stack.py").write_text(source, "utf-8")
    command = [sys.executable, "-m", "pytest", "-W", "error::pytest.PytestWarning"]
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run(command, cwd=tmp_path, env=environment, timeout=300, check=True)


@pytest.mark.timeout(1800)
def test_every_example_passes_mypy(tmp_path: Path) -> None:
    generate_aws_bindings(tmp_path)
    for page in PAGES:
        for number, program in enumerate(list_programs(page), start=1):
            name = re.sub(r"\W", "_", str(page.relative_to(ROOT)))
            (tmp_path / f"{name}_{number}.py").write_text(program, "utf-8")
    programs = sorted(tmp_path.glob("*.py"))
    assert len(programs) >= 8
    # In the checkout, mypy has the strict settings and the cache of `make lint`.
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    command = [sys.executable, "-m", "mypy", *programs]
    done = subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False, timeout=1500
    )
    assert done.returncode == 0, done.stdout + done.stderr


def generate_aws_bindings(directory: Path) -> None:
    """Generate the package that the example of `bindings.md` imports."""
    (directory / "main.tf").write_text('provider "aws" {}', "utf-8")
    terraform(directory, "init", f"-plugin-dir={find_mirror('hashicorp/aws')}")
    schema = directory / "aws-5.100.0.json"
    schema.write_text(terraform(directory, "providers", "schema", "-json"), "utf-8")
    arguments = [schema, "--out", directory / "my_bindings/aws", "--only", "aws_lb"]
    subprocess.run([sys.executable, "-m", "aether_infra.bindgen", *arguments], timeout=300, check=True)
