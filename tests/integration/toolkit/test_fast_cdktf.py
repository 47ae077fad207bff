"""A program that imports this package behaves like one that uses stock cdktf."""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

STACK = """
import datetime, json, os, sys
import aether_infra
from cdktf import App, Aspects, AssetType, IAspect, TerraformAsset, TerraformOutput, TerraformStack
import cdktf_cdktf_provider_digitalocean as digitalocean
from cdktf_cdktf_provider_digitalocean import spaces_bucket
from cdktf_cdktf_provider_digitalocean.project import Project
from cdktf_cdktf_provider_digitalocean.provider import DigitaloceanProvider
import cdktf, jsii

@jsii.implements(cdktf.IStringProducer)
class Later:
    def produce(self, context):
        return f"{vpc.name} in {context.scope.node.id}"

class Renamed(Project):
    @property
    def friendly_unique_id(self):
        return "renamed"

    def to_terraform(self):
        return {**super().to_terraform(), "locals": {"network": vpc.id}}

class Computed(spaces_bucket.SpacesBucketLifecycleRuleExpiration):
    @property
    def days(self):
        return 7

@jsii.implements(IAspect)
class Names:
    def visit(self, node):
        if isinstance(node, digitalocean.vpc.Vpc):
            node.description = f"seen at {node.node.path}"

app = App(outdir="out")
stack = TerraformStack(app, "stack")
DigitaloceanProvider(stack, "digitalocean")
vpc = digitalocean.vpc.Vpc(stack, "vpc", name="network", region="fra1")
expiration = spaces_bucket.SpacesBucketLifecycleRuleExpiration(days=30)
rule = spaces_bucket.SpacesBucketLifecycleRule(enabled=True, expiration=expiration)
bucket = spaces_bucket.SpacesBucket(stack, "bucket", name="bucket", lifecycle_rule=[rule])
bucket.put_versioning(enabled=True)
Project(stack, "project", name=f"project of {vpc.id}", resources=[bucket.urn, vpc.urn])
TerraformOutput(stack, "versioning", value=bucket.versioning.enabled)
renamed = Renamed(stack, "other", name=cdktf.Lazy.string_value(Later()))
renamed.add_override("lifecycle.ignore_changes", ["purpose"])
rules = [{"enabled": True, "expiration": each} for each in (Computed(date="2030-01-01"), type(expiration)())]
many = spaces_bucket.SpacesBucket(stack, "many", name="many", lifecycle_rule=rules)
one_id = many.id
names = cdktf.TerraformVariable(stack, "names", type="list(string)")
many.for_each = cdktf.TerraformIterator.from_list(names.list_value)
number = bucket.lifecycle_rule.get(0).expiration.days
stack.node.add_metadata("day", datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC))
values = {
    vpc.name: [number, f"{number} days", "1e+300", "${var.names}", "", None, False, 1.5],
    "tokens": [names.list_value, cdktf.Token.as_string_map(names.value), cdktf.Fn.upper(vpc.id), one_id, many.id],
    "read": [str(stack.node.metadata[0].data), bucket.versioning_input.enabled, jsii.stats().object_count > 0],
}
TerraformOutput(stack, "values", value=values)
os.makedirs("site", exist_ok=True)
TerraformAsset(stack, "site", path=os.path.abspath("site"), type=AssetType.ARCHIVE)
Aspects.of(stack).add(Names())
app.synth()
modules = [name for name in sys.modules if name.startswith("cdktf_cdktf_provider_digitalocean.")]
print(json.dumps({"modules": len(modules), "all": digitalocean.__all__}))
"""


def read_stack(directory: Path) -> str:
    text = (directory / "out/stacks/stack/cdk.tf.json").read_text("utf-8")
    assert len(json.loads(text)["resource"]) == 3
    return text


def test_the_stack_is_the_same(run_python: Any, tmp_path: Path) -> None:
    fast = json.loads(run_python(STACK))
    stack = read_stack(tmp_path)
    stock = json.loads(run_python(STACK, AETHER_STOCK_BINDINGS="1"))
    assert stack == read_stack(tmp_path)
    assert fast["all"] == stock["all"]
    assert fast["modules"] < stock["modules"] / 10


def test_corrupt_and_old_cache_entries_are_replaced(run_python: Any, tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    variables = {"XDG_CACHE_HOME": str(cache), "JSII_RUNTIME_PACKAGE_CACHE_ROOT": str(tmp_path / "packages")}
    program = "import cdktf; print(cdktf.Testing.synth(cdktf.TerraformStack(cdktf.Testing.app(), 'stack')))"
    program = f"import os, aether_infra; os.dup2(1, 2); {program}"  # the test waits for Node's pipe, too
    first = run_python(program, **variables)
    entries = {entry: entry.read_bytes() for entry in (cache / "aether-infra").iterdir()}
    assert len(entries) > 50
    for number, (entry, content) in enumerate(entries.items()):
        entries[entry] = (b"", content[:-9], bytes(len(content)))[number % 3]
        entry.write_bytes(entries[entry])
    unused = cache / "aether-infra/unused"
    unused.touch()
    os.utime(unused, (0, 0))
    assert run_python(program, **variables) == first
    assert not unused.exists()
    assert not [entry for entry, damaged in entries.items() if entry.read_bytes() == damaged]


@pytest.mark.parametrize(("imports", "stock"), [("constructs", ""), ("aether_infra, constructs", "1")])
def test_stock_loader_is_used_without_the_package_or_if_disabled(
    imports: str, stock: str, run_python: Any
) -> None:
    program = f"import {imports}; print(type(constructs.__loader__).__name__)"
    assert run_python(program, AETHER_STOCK_BINDINGS=stock) == "SourceFileLoader\n"


def test_an_optimized_run_leaves_the_type_checks_of_later_runs(run_python: Any, tmp_path: Path) -> None:
    variables = {
        "XDG_CACHE_HOME": str(tmp_path / "cache"),
        "JSII_RUNTIME_PACKAGE_CACHE_ROOT": str(tmp_path / "jsii"),
    }
    program = """
import aether_infra, cdktf
try:
    cdktf.TerraformOutput(cdktf.TerraformStack(cdktf.App(outdir="out"), "stack"), "id", value=1, description=5)
except Exception as error:
    print(isinstance(error, TypeError))
"""
    assert run_python(program, PYTHONOPTIMIZE="1", **variables) == "False\n"
    assert run_python(program, PYTHONOPTIMIZE="", **variables) == "True\n"


def test_open_files_are_flushed_and_the_collector_is_untouched(run_python: Any, tmp_path: Path) -> None:
    run_python(
        "import gc; before = gc.get_threshold(); import aether_infra, cdktf\n"
        "def main(): pass\n"
        "file = open('result', 'w'); file.write(str(gc.get_threshold() == before))"
    )
    assert (tmp_path / "result").read_text("utf-8") == "True"


def test_the_terraform_version_check_still_applies_to_user_resources(run_python: Any) -> None:
    program = """
import aether_infra, cdktf
from aether_infra.terraform.builtin import DataResource
stack = cdktf.TerraformStack(cdktf.App(outdir="out"), "stack")
print([len(each(stack, str(n)).node.validate()) for n, each in enumerate([cdktf.DataResource, DataResource])])
"""
    assert run_python(program, TERRAFORM_BINARY_NAME="false") == "[1, 0]\n"


def test_a_local_package_named_constructs_is_left_alone(run_python: Any, tmp_path: Path) -> None:
    (tmp_path / "constructs").mkdir()
    (tmp_path / "constructs/__init__.py").write_text("from typing import Literal\n", "utf-8")
    assert run_python("import aether_infra, constructs, sys; print('jsii' in sys.modules)") == "False\n"


def test_the_next_request_reports_a_package_that_could_not_be_loaded(run_python: Any) -> None:
    program = """
import aether_infra, cdktf, jsii
jsii.kernel.load("missing", "1.0.0", "missing/_jsii/missing.tgz")
try:
    cdktf.App(outdir="out")
except RuntimeError as error:
    print("missing.tgz" in str(error))
print(cdktf.App(outdir="out").outdir)
"""
    assert run_python(program).split() == ["True", "out"]


@pytest.mark.linux
def test_a_forked_process_and_then_its_parent_can_use_the_toolkit(run_python: Any) -> None:
    program = """
import os, aether_infra, cdktf
if child := os.fork():
    os.waitpid(child, 0)
print(cdktf.App(outdir="parent" if child else "child").outdir, flush=True)
os._exit(0)
"""
    assert run_python(program).split() == ["child", "parent"]


def test_node_exits_silently_if_python_dies() -> None:
    command = [sys.executable, "-c", "import os, aether_infra, cdktf_cdktf_provider_aws.vpc; os._exit(0)"]
    assert subprocess.run(command, capture_output=True, check=True, timeout=300).stderr == b""


@pytest.mark.parametrize(
    "program",
    [
        "import aether_infra, cdktf",
        "import aether_infra, constructs",
        "import aether_infra, jsii; jsii.stats()",
    ],
)
def test_programs_exit_silently(program: str, run_python: Any, capfd: pytest.CaptureFixture[str]) -> None:
    run_python(program)
    assert capfd.readouterr() == ("", "")


def test_the_configuration_loads_without_cdktf(run_python: Any) -> None:
    modules = run_python("import aether_infra.clouds, aether_infra.synth, sys; print(*sys.modules)").split()
    assert not {"cdktf", "constructs", "jsii"} & set(modules)
