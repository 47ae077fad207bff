"""The scripts of an export follow the applied protection. Terraform is real, and its resources are built in."""

import json
import os
import shutil
from pathlib import Path

import pytest
from cdktf import App, LocalBackend, TerraformResourceLifecycle, TerraformStack
from exported_module import Module
from real_terraform import EXAMPLES

from aether_infra.cli.export import write_module
from aether_infra.clouds import load_config
from aether_infra.export.module_files import create_module
from aether_infra.export.module_scripts import create_scripts
from aether_infra.export.module_variables import Variables
from aether_infra.export.source import SourceStack
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.pinning import pin_value
from aether_infra.terraform.protection import add_protection

PROTECTED = "The cluster is protected"
BLOCKED = "Instance cannot be destroyed"
FAILS_IF_BROKEN = [
    {"local-exec": {"when": when, "command": "test ! -e broken"}} for when in ("create", "destroy")
]


def synthesize(directory: Path, *, protect: bool) -> SourceStack:
    app = App(outdir=str(directory))
    stack = TerraformStack(app, "shop")
    LocalBackend(stack, path="terraform.tfstate")
    add_protection(DataResource(stack, "data"), protect=protect)
    DataResource(stack, "logs")
    if protect:
        pin_value(stack, "ports", "8070", "The ports cannot change.")
        DataResource(stack, "network", lifecycle=TerraformResourceLifecycle(prevent_destroy=True))
    app.synth()
    source = SourceStack.read(stack, directory / "stacks/shop")
    source.document["terraform"]["required_providers"] = {}
    source.document["resource"]["terraform_data"]["logs"]["provisioner"] = FAILS_IF_BROKEN
    return source


@pytest.fixture(params=["terraform", pytest.param("tofu", marks=pytest.mark.weekly)])
def module(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Module:
    """A protected module that has been applied."""
    executable = shutil.which(request.param) or pytest.skip(f"{request.param} is not installed")
    monkeypatch.setenv("TERRAFORM_BINARY_NAME", executable)
    source = synthesize(tmp_path / "protected", protect=True)
    files = create_module(
        source, source.document, Variables(), synthesize(tmp_path / "unprotected", protect=False).document
    )
    section = load_config(EXAMPLES / "kubernetes.toml").sections["kubernetes"]
    module = Module(tmp_path / "my module")
    write_module(files | create_scripts(section, "Kubernetes", "my module", ""), module.directory)
    module.run("./apply.sh")
    return module


def read_resources(module: Module) -> list[object]:
    return json.loads((module.directory / "terraform.tfstate").read_bytes())["resources"]


def assert_kept(module: Module, command: str = "./destroy.sh", message: str = PROTECTED) -> None:
    before = read_resources(module)
    assert message in module.run(command, code=1)
    assert read_resources(module) == before


def unprotect(module: Module) -> None:
    module.set("protect", "protect=false")
    module.run("./apply.sh")


def test_no_spelling_or_source_of_the_variable_destroys_a_protected_cluster(module: Module) -> None:
    for line in ("protect=true", '  protect = "true"', "protect = false", ""):
        module.set("protect", line)
        assert_kept(module)
    assert_kept(module, "./destroy.sh -auto-approve -var protect=false")
    assert_kept(module, "TF_VAR_protect=false ./destroy.sh")
    assert_kept(module, "echo protect=false >my.auto.tfvars; ./destroy.sh")
    assert_kept(module, "./apply.sh -destroy", BLOCKED)
    module.run("./apply.sh")
    module.run("./destroy.sh")
    assert read_resources(module) == []


def test_a_declined_or_failed_command_leaves_the_guards(module: Module) -> None:
    module.set("protect", "protect = false")
    module.run("./apply.sh", answer="no", code=1)
    assert_kept(module)
    module.run("touch broken; ./apply.sh -replace=terraform_data.logs", code=1)
    assert_kept(module)
    module.run("rm broken; ./apply.sh")
    assert_kept(module, "echo no | ./destroy.sh", "Destroy cancelled")
    assert_kept(module, "$TERRAFORM_BINARY_NAME destroy -var-file=aether.tfvars", BLOCKED)


def test_a_replacement_follows_the_applied_value(module: Module) -> None:
    replace = "./apply.sh -replace=terraform_data.data"
    unprotect(module)
    assert "terraform_data.data: Destruction complete" in module.run(replace)
    module.run("./apply.sh -var protect=true")
    assert_kept(module, replace, BLOCKED)
    assert_kept(module)


def test_a_failed_destroy_can_be_repeated(module: Module) -> None:
    unprotect(module)
    module.run("touch broken; ./destroy.sh", code=1)
    module.run("rm broken; ./destroy.sh")
    assert read_resources(module) == []


def test_a_pin_follows_the_variable(module: Module) -> None:
    main = module.directory / "main.tf"
    original = main.read_text("utf-8")
    unprotect(module)
    main.write_text(original.replace("8070", "9000"), "utf-8")
    module.run("./apply.sh")
    module.set("protect", "protect = true")
    module.run("./apply.sh")
    main.write_text(original, "utf-8")
    assert_kept(module, "./apply.sh", "The ports cannot change")


def test_the_state_of_the_stack_needs_no_change(module: Module, tmp_path: Path) -> None:
    stack = Module(tmp_path / "protected/stacks/shop")
    stack.run("$TERRAFORM_BINARY_NAME init; $TERRAFORM_BINARY_NAME apply")
    shutil.copy(stack.directory / "terraform.tfstate", module.directory)
    module.run("$TERRAFORM_BINARY_NAME plan -detailed-exitcode")


def test_both_modules_must_be_unprotected(module: Module) -> None:
    workload = Module(shutil.copytree(module.directory, module.directory / "workload"))
    unprotect(workload)
    assert_kept(workload, "../destroy.sh", "in ./aether.tfvars")
    module.set("protect", "protect = false")
    module.run("./apply.sh -auto-approve; ./destroy.sh -auto-approve")
    assert read_resources(module) == read_resources(workload) == []


def test_a_state_without_guards_is_not_taken_for_unprotected(module: Module) -> None:
    module.run("$TERRAFORM_BINARY_NAME state rm terraform_data.aether-destroy-guard")
    module.set("protect", "protect=false")
    assert_kept(module)
    module.run("$TERRAFORM_BINARY_NAME state rm terraform_data.protected")
    module.set("protect", "protect=true")
    assert_kept(module)
    module.set("protect", "protect=false")
    module.run("./destroy.sh")
    assert read_resources(module) == []


def test_a_failed_or_outdated_reading_of_the_state_deletes_nothing(module: Module) -> None:
    module.run("cp terraform.tfstate protected.tfstate")
    unprotect(module)
    assert_kept(module, "TF_CLI_ARGS_state_pull=-unknown ./destroy.sh", "-unknown")
    output = module.run("./destroy.sh -state=protected.tfstate", code=1)
    assert PROTECTED in output
    assert "Destruction complete" not in output


def test_a_killed_script_does_not_leave_the_guards_lifted(module: Module) -> None:
    unprotect(module)
    module.run(". ./functions.sh; lift_guards .; kill -9 $$", code=-9)
    destroy = "$TERRAFORM_BINARY_NAME destroy -var-file=aether.tfvars -input=false -auto-approve"
    assert_kept(module, destroy, "run_apply_sh_to_restore_the_guards")
    module.run("./apply.sh")
    assert_kept(module, destroy, BLOCKED)


def test_a_clone_can_be_protected_again_and_destroyed(module: Module) -> None:
    unprotect(module)
    clone = module.clone()
    shutil.copy(module.directory / "terraform.tfstate", clone.directory)
    clone.run("./apply.sh -var protect=true")
    assert_kept(clone)
    clone.follow("destroy")
    assert read_resources(clone) == []


def test_a_script_warns_of_values_that_plain_terraform_would_use(module: Module) -> None:
    output = module.run("echo protect=false >my.auto.tfvars; TF_VAR_protect=false ./apply.sh")
    assert "plain Terraform from TF_VAR_protect" in output
    assert "plain Terraform from ./my.auto.tfvars" in output
    assert "No changes" in output
    module.set("protect", "")
    assert "this script takes" not in module.run("./apply.sh")
    module.run("./destroy.sh")


@pytest.fixture
def _terragrunt(module: Module, monkeypatch: pytest.MonkeyPatch) -> None:  # noqa: ARG001 - it chooses the executable
    if not shutil.which("terragrunt"):
        pytest.skip("terragrunt is not installed")
    monkeypatch.setenv("TG_TF_PATH", os.environ["TERRAFORM_BINARY_NAME"])


@pytest.mark.usefixtures("_terragrunt")
def test_terragrunt_takes_over_a_clone_with_its_own_backend(module: Module) -> None:
    clone = module.clone()
    unit = clone.create_unit("unit")
    module.run("$TERRAFORM_BINARY_NAME state pull >../pulled.json")
    unit.run(f'terragrunt state push "{module.directory.parent}/pulled.json"')
    assert BLOCKED in unit.run("terragrunt destroy -auto-approve", code=1)
    clone.set("protect", "protect = false")
    assert "Your edit of protect" in unit.run("terragrunt plan -no-color", code=1)
    unit.run("echo 'inputs = { protect = false }' >>terragrunt.hcl")
    assert "protected = true -> false" in unit.run("terragrunt apply -auto-approve -no-color")
    remove_guards = clone.read_examples()["remove guards"].replace("terraform ", "terragrunt ").strip()
    unit.run(f"rm -r .terragrunt-cache; {remove_guards} terraform_data.network")
    unit.run("terragrunt destroy -auto-approve")
    assert json.loads(unit.directory.with_suffix(".tfstate").read_bytes())["resources"] == []


@pytest.mark.weekly
@pytest.mark.usefixtures("_terragrunt")
def test_terragrunt_reports_an_input_that_hides_an_edit_and_a_second_backend(module: Module) -> None:
    unit = module.create_unit("unit", "inputs = { protect = true }")
    output = unit.run(
        "echo protect=false >aether.tfvars; terragrunt plan -no-color --tf-forward-stdout", code=1
    )
    assert "Your edit of protect in aether.tfvars would have no effect" in output
    output = unit.run("sed -i.old s/_override// terragrunt.hcl; terragrunt init", code=1)
    assert "use a file named *_override.tf" in output


@pytest.mark.weekly
@pytest.mark.usefixtures("_terragrunt")
def test_a_workload_reads_the_state_that_terragrunt_has_moved(module: Module) -> None:
    source = 'data "terraform_remote_state" "aws" {\nbackend = "local"\nconfig = { path = "%s" }\n}\n'
    output = 'output "host" { value = %s }'
    workload = shutil.copytree(module.directory, module.directory / "workload")
    (module.directory / "host.tf").write_text(output % '"eks.example.com"', "utf-8")
    reference = "data.terraform_remote_state.aws.outputs.host"
    (workload / "host.tf").write_text(source % "former.tfstate" + output % reference, "utf-8")
    clone = module.clone()
    first = clone.create_unit("first")
    second = clone.create_unit("second", 'dependencies { paths = ["../first"] }')
    second.run("sed -i.old 's,my module,&/workload,' terragrunt.hcl")
    (second.directory / "state_override.tf").write_text(source % f"{first.directory}.tfstate", "utf-8")
    first.run("terragrunt apply -auto-approve")
    assert "eks.example.com" in second.run("terragrunt apply -auto-approve")
