"""Splits an exported stack into the files of a module."""

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import chain, groupby
from pathlib import Path
from typing import Any, Final

from aether_infra.cluster.names import DESTROY_GUARD
from aether_infra.config.summary import SUMMARY_OUTPUT
from aether_infra.export.cidr_lists import allow_more_ranges
from aether_infra.export.edits import Edits
from aether_infra.export.git_rules import GIT_RULES
from aether_infra.export.hcl import Expression, Writer
from aether_infra.export.inputs import BUILTIN_PROVIDER, TFVARS, declare_inputs
from aether_infra.export.module_tags import tag_resources
from aether_infra.export.module_variables import Variable, Variables
from aether_infra.export.protect_variable import REMEDY, add_module_id, follow_protect, override_blocks
from aether_infra.export.script_files import ScriptFiles
from aether_infra.export.source import BlockName, SourceStack
from aether_infra.terraform.private_ranges import are_private, explain_public_range

BACKEND: Final = ("terraform", "backend")
ON_DUPLICATE: Final = "To change this block, use a file named *_override.tf. README.md covers Terragrunt."
"""Terraform's error for a second backend or provider quotes the first line of ours, with this comment."""


def create_module(
    source: SourceStack,
    changed: Mapping[str, Any],
    variables: Variables,
    unprotected: Mapping[str, Any] | None = None,
    edits: Edits | None = None,
) -> dict[str, bytes]:
    """Create the content of each file of a module. The caller formats them with `terraform fmt`.

    `source` is the stack as configured, and `changed` is its JSON with the probe values of `variables`.
    If it is protected, `unprotected` is its JSON without `cloud.protect`.
    """
    stack = variables.merge(source.document, changed)
    script_files = ScriptFiles()
    writer = Writer(
        source.blocks | {(*BACKEND, "workspaces")},
        script_files.name,
        complete=partial(_complete, source),
    )
    tag_resources(stack, source.tag_arguments, writer)
    growing = _allow_more_ranges(stack, variables)
    _keep_ranges_private(stack, variables)
    if unprotected:
        follow_protect(stack, source.document, unprotected, writer)
    add_module_id(stack)
    blocks = {
        "main.tf": list(_main_blocks(stack, source.order, writer)),
        "files/lift-guards.tf": list(override_blocks(stack, writer)),
        "outputs.tf": list(_output_blocks(stack, writer)),
        "providers.tf": list(_provider_blocks(stack, writer)),
        "versions.tf": [_versions_block(stack, writer)],
    }
    used = _find_used_variables(variables, "\n".join(chain(*blocks.values())))
    tfvars = "".join(f"{each.name} = {each.default}\n" for each in used)
    if edits:
        tfvars = edits.merge(tfvars)
    blocks |= declare_inputs(used, growing, tfvars)
    blocks["variables.tf"] += _own_variable_blocks(stack, writer)
    texts = script_files.contents | {name: "\n\n".join(each) + "\n" for name, each in blocks.items() if each}
    texts[TFVARS] = tfvars
    return _encode(texts, source) | GIT_RULES


def _encode(texts: Mapping[str, str], source: SourceStack) -> dict[str, bytes]:
    """The content of the text files, and of the stack's assets."""
    assets = {f"files/{Path(path).name}": content for path, content in source.assets.items()}
    return {path: text.encode() for path, text in texts.items()} | assets


def _complete(source: SourceStack, value: Any, text: str) -> str:
    """Add the module's variables and paths to the HCL of the values that take them."""
    if isinstance(value, Mapping) and value.get("managed-by") == "aether-infra":
        return f"merge({text}, var.tags)"
    if isinstance(value, str) and value in source.assets:
        return f'"${{path.module}}/files/{Path(value).name}"'
    return text


def _allow_more_ranges(stack: dict[str, Any], variables: Variables) -> list[str]:
    """Let the lists of CIDR ranges grow where that is possible, and return their names."""
    summary = stack.get("output", {}).pop(
        SUMMARY_OUTPUT, None
    )  # It names single ranges, but decides nothing.
    lists = [each for each in variables.all if each.name.endswith("_cidrs")]
    growing = [each.name for each in lists if allow_more_ranges(stack, f"var.{each.name}", len(each.value))]
    if summary:
        stack["output"][SUMMARY_OUTPUT] = summary
    return growing


def _keep_ranges_private(stack: dict[str, Any], variables: Variables) -> None:
    """Reject a public range in a variable whose port has no TLS. Unlike a validation, this blocks no destroy."""
    for name in variables.private_lists:
        check = {
            "condition": f"${{{are_private(f'var.{name}')}}}",
            "error_message": explain_public_range(name),
        }
        stack["resource"]["terraform_data"]["state-owner"]["lifecycle"].setdefault("precondition", []).append(
            check
        )


def _find_used_variables(variables: Variables, text: str) -> list[Variable]:
    """The variables that the HCL refers to, and `protect`, which every module has."""
    return [
        each for each in variables.all if each.name == "protect" or re.search(rf"\bvar\.{each.name}\b", text)
    ]


def _main_blocks(stack: Mapping[str, Any], order: Iterable[BlockName], writer: Writer) -> Iterator[str]:
    """Yield the locals, the resources under a heading per construct, the checks and the previous addresses."""
    if stack.get("locals"):
        yield writer.block("locals", ("locals", ""), stack["locals"])
    yield from _resource_blocks(stack, order, writer)
    for name, check in stack.get("check", {}).items():
        yield _check_block(name, check, writer)
    if stack.get("moved"):
        yield "# Previous resource addresses"
    for each in stack.get("moved", ()):
        addresses = {name: Expression(address) for name, address in each.items()}
        yield writer.block("moved", ("moved", ""), addresses)
    for each in stack.get("removed", ()):
        yield writer.block("removed", ("removed", ""), each | {"from": Expression(each["from"])})


def _resource_blocks(stack: Mapping[str, Any], order: Iterable[BlockName], writer: Writer) -> Iterator[str]:
    present = (each for each in order if each.name in stack.get(each.kind, {}).get(each.type, {}))
    for construct, names in groupby(present, key=lambda each: each.name.partition("_")[0]):
        yield f"# {construct.replace('-', ' ').capitalize()}"
        for each in names:
            blocks = stack[each.kind][each.type]
            for name in (each.name, f"{each.name}_more"):  # The second comes from `allow_more_ranges`.
                if name in blocks:
                    header = f'{each.kind} "{each.type}" "{name}"'
                    comment = REMEDY if name == DESTROY_GUARD else ""
                    yield writer.block(header, (each.kind, each.type), blocks[name], comment=comment)


def _check_block(name: str, check: Mapping[str, Any], writer: Writer) -> str:
    sources = [
        writer.block(f'data "{type_}" "{id_}"', ("data", type_), arguments)
        for type_, named in check.get("data", {}).items()
        for id_, arguments in named.items()
    ]
    assertions = [writer.block("assert", ("check", "", "assert"), each) for each in check["assert"]]
    return "\n".join([f'check "{name}" {{', *sources, *assertions, "}"])


def _output_blocks(stack: Mapping[str, Any], writer: Writer) -> Iterator[str]:
    for name, arguments in stack.get("output", {}).items():
        yield writer.block(f'output "{name}"', ("output", ""), arguments)


def _own_variable_blocks(stack: Mapping[str, Any], writer: Writer) -> Iterator[str]:
    """Yield the variables that the stack declares. They are for a single apply, so `aether.tfvars` omits them."""
    for name, arguments in stack.get("variable", {}).items():
        declared = arguments | {"type": Expression(arguments["type"])}
        if arguments.get("default") is not None:
            declared["nullable"] = False
        yield writer.block(f'variable "{name}"', ("variable", ""), declared)


def _provider_blocks(stack: Mapping[str, Any], writer: Writer) -> Iterator[str]:
    """Yield the state backend and the provider configurations."""
    terraform = stack["terraform"]
    backends = {f'backend "{name}"': settings for name, settings in terraform.get("backend", {}).items()}
    if "cloud" in terraform:
        backends["cloud"] = terraform["cloud"]
    for header, settings in backends.items():
        yield f"terraform {{\n{writer.block(header, BACKEND, settings, comment=ON_DUPLICATE)}\n}}"
    for name, configurations in stack.get("provider", {}).items():
        for each in configurations:
            yield writer.block(f'provider "{name}"', ("provider", name), each, comment=ON_DUPLICATE)


def _versions_block(stack: Mapping[str, Any], writer: Writer) -> str:
    providers = {
        name: each | {"source": each["source"] if "/" in each["source"] else f"hashicorp/{each['source']}"}
        for name, each in stack["terraform"]["required_providers"].items()
    }
    versions = writer.block(
        "required_providers", ("terraform", "required_providers"), providers | BUILTIN_PROVIDER
    )
    required = writer.value(stack["terraform"].get("required_version", ">= 1.11"))
    return f"terraform {{\nrequired_version = {required}\n{versions}\n}}"
