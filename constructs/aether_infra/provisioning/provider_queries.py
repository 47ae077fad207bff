"""Queries a cloud through a stack's own provider, so with exactly the credentials that a plan would use."""

import json
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from aether_infra.output.directory import EXTENSION
from aether_infra.provisioning.environment import data_directory, read_workspace
from aether_infra.provisioning.state_reader import overrides_backend, private_directory, read_state_file
from aether_infra.provisioning.terraform import stream_terraform
from aether_infra.provisioning.terraform_events import parse_event
from aether_infra.provisioning.terraform_runner import QUERY, TerraformStack, query_blocks
from aether_infra.remote.executables import AccessError


def read_data_sources(stack: TerraformStack, sources: Mapping[str, Any]) -> dict[str, list[Any]]:
    """Read data sources in a copy of the stack that has no backend, and so neither needs nor locks the state.

    Args:
        stack: an initialized stack.
        sources: the arguments of each data source, by type.

    Returns:
        By type, the attributes of each instance.
    """
    # A workload reads its infrastructure's state in the same workspace.
    workspace = read_workspace(stack.directory)
    environment = {"TF_DATA_DIR": ".terraform", "TF_WORKSPACE": workspace}
    options = ["-input=false", "-json", "-refresh-only", "-auto-approve"]
    options += [f"-target=data.{type_}.{QUERY}" for type_ in sources]
    with private_directory() as copy:
        _copy_without_backend(stack, sources, copy)
        _run(copy, "apply", *options, environment=environment)
        states = copy if workspace == "default" else copy / "terraform.tfstate.d" / workspace
        found = json.loads(read_state_file(states / "terraform.tfstate"))["resources"]
    return {
        each["type"]: [instance["attributes"] for instance in each["instances"]]
        for each in found
        if each["name"] == QUERY
    }


def read_while_planning(stack: TerraformStack, sources: Mapping[str, Any]) -> dict[str, list[Any]]:
    """Read data sources as a part of the stack's plan, which saves a run of Terraform. It must not be applied."""
    saved = stack.plan_ahead(sources)
    found = saved.read_queries()
    # After a failure, only a separate query tells wrong credentials from other errors.
    return found if saved.succeeded and found.keys() == sources.keys() else read_data_sources(stack, sources)


def _copy_without_backend(stack: TerraformStack, sources: Mapping[str, Any], copy: Path) -> None:
    document = stack.document
    for name in stack.backend:
        del document["terraform"][name]
    data = data_directory(stack.directory)
    ignored = shutil.ignore_patterns(".terraform", data.name, "*.tfstate*")
    shutil.copytree(stack.directory, copy, ignore=ignored, dirs_exist_ok=True)
    (copy / "cdk.tf.json").write_text(json.dumps(document), "utf-8")
    (copy / EXTENSION).write_text(json.dumps(query_blocks(sources)), "utf-8")
    if overrides_backend(copy):
        _override_again(copy, data / "providers")
    else:
        _link(data / "providers", copy / ".terraform/providers")


def _override_again(copy: Path, providers: Path) -> None:
    """Replace the backend of an override file. Terraform reads those in alphabetical order, and the last one wins."""
    local: dict[str, Any] = {"terraform": {"backend": {"local": {}}}}
    (copy / "~last_override.tf.json").write_text(json.dumps(local), "utf-8")
    options = [f"-plugin-dir={providers}"] if providers.exists() else []
    environment = {"TF_DATA_DIR": ".terraform", "TF_CLI_ARGS_init": ""}
    _run(copy, "init", "-input=false", "-no-color", *options, environment=environment)


def _run(directory: Path, *arguments: str, environment: Mapping[str, str]) -> None:
    lines: list[str] = []
    if not stream_terraform(directory, *arguments, on_line=lines.append, environment=environment):
        messages = dict.fromkeys(parse_event(line).notice for line in lines)
        raise AccessError("\n".join(filter(None, messages)) or "Terraform failed without an error message")


def _link(source: Path, link: Path) -> None:
    link.parent.mkdir()
    try:
        link.symlink_to(source, target_is_directory=True)
    except OSError:  # Windows allows symbolic links only to administrators.
        shutil.copytree(source, link)
