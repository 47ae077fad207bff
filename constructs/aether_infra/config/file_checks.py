"""Checks that span several tables. The loader calls each one with the `AetherConfig`."""

import os
import re
from collections.abc import Iterator
from typing import Final

from aether_infra.cluster.access_lists import ACCESS_VARIABLES
from aether_infra.cluster.networks import NOBODY
from aether_infra.cluster.node_settings import RESERVED_VARIABLES
from aether_infra.cluster.ports import FAILURE_DETECTION_OFFSET
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.checks import VARIABLE_NAME
from aether_infra.config.keys import for_constructs, keys_of, rule, safeguard, warning
from aether_infra.config.problems import join_path, join_words, show, walk
from aether_infra.config.settings import check_settings
from aether_infra.config.stack_state import needs_workspace_names, state_settings
from aether_infra.config.state_locks import derive_locks, lock_variable
from aether_infra.config.unknown_keys import find_misspelled_settings
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text

EXAMPLE: Final = re.compile(
    r"(?:192\.0\.2|198\.51\.100|203\.0\.113)\.\d+(?:/\d+)?"  # RFC 5737
    r"|(?:.*[./@ ])?example\.(?:com|net|org)(?:[:/].*)?|.*\.(?:example|invalid|test)"  # RFC 2606
    r"|.*\b(?:123456789012|111122223333)\b.*"  # Accounts in the AWS documentation
    r"|(?:.*/)?my-project(?:/.*)?"
    r"|.*(?:0123456789abcdef|0{8}-(?:0{4}-){3}0{12}|\.\.a{8,}example).*"
)
"""Matches the CIDR ranges, domains, accounts and IDs that are reserved for documentation, or that our examples use."""


@rule
@for_constructs
def _check_ports(config: AetherConfig) -> Iterator[Problem]:
    ports = config.cluster.ports
    application = config.app_http.port
    nodes = max(
        (section.core_nodes for section in config.sections.values()), default=config.cluster.nodes or 0
    )
    if abs(ports.management - ports.cluster) < nodes:
        message = f"must differ from cluster.ports.cluster ({ports.cluster}) by at least {nodes}"
        hint = "Aether reserves one consecutive port per core node, and rejects overlapping ranges"
        yield Problem("cluster.ports.management", f"{message}, got {ports.management}", hint)
    for path, port in (("cluster.ports.management", ports.management), ("app-http.port", application)):
        if port == ports.cluster + FAILURE_DETECTION_OFFSET:
            yield Problem(path, f"conflicts with the failure detection port, {port}", "use a different port")
    if application in {ports.management, ports.cluster}:
        table = Phrase(file="[cluster.ports]", construct="cluster.ports")
        yield Problem("app-http.port", Text("conflicts with a port in ", table, f": {application}"))


@rule
def _check_states(config: AetherConfig) -> Iterator[Problem]:
    if len(config.sections) > 1 or any(each.in_kubernetes for each in config.sections.values()):
        yield from config.cloud.state.check_location()


@rule
def _check_stack_states(config: AetherConfig) -> Iterator[Problem]:
    if not config.sections:  # The loader reports this.
        return
    for name in config.cloud.state.stacks.keys() - config.stack_names:
        hint = f"use {join_words(config.stack_names)}"
        yield Problem(join_path("cloud.state.stacks", name), "is not a stack of this file", hint)


def _find_suffixed_addresses(config: AetherConfig) -> Iterator[tuple[str, str]]:
    """Yield each stack whose HTTP state address gets a suffix, and that address."""
    state = config.cloud.state
    if state.backend != "http" or "address" not in state.settings:  # Another rule reports a missing address.
        return
    for cloud, section in config.sections.items():
        for part in section.stack_suffixes:
            address = state_settings(config, cloud, part)["address"]
            if f"{cloud}{part}" not in state.stacks and address != state.settings["address"]:
                yield f"{cloud}{part}", address


@rule
def _check_state_addresses(config: AetherConfig) -> Iterator[Problem]:
    for stack, address in _find_suffixed_addresses(config):
        if "?" in address:  # A server that ignores the query would give two stacks one state.
            message = f"has a query, so no address can be derived for the stack {stack}"
            hint = (
                f"set address in [cloud.state.stacks.{stack}]; if it is already deployed, use {show(address)}"
            )
            yield Problem("cloud.state.address", message, hint)


@warning
def _warn_of_missing_organization(config: AetherConfig) -> Iterator[Problem]:
    state = config.cloud.state
    has_two_stacks = any(len(each.stack_suffixes) > 1 for each in config.sections.values())
    has_organization = "organization" in state.settings or os.environ.get("TF_CLOUD_ORGANIZATION")
    if state.backend == "cloud" and has_two_stacks and not (has_organization or state.stacks):
        message = "is not set, so the workload stack cannot read the state of the infrastructure"
        yield Problem(
            "cloud.state.organization", message, "set it, or set TF_CLOUD_ORGANIZATION for the synthesis"
        )


@warning
def _warn_of_unused_tags(config: AetherConfig) -> Iterator[Problem]:
    state = config.cloud.state
    if not needs_workspace_names(config) or "tags" not in state.settings["workspaces"]:
        return
    stacks = [name for name in config.stack_names if "workspaces" not in state.stacks.get(name, {})]
    if names := [show(f"{config.cluster.name}-{stack}") for stack in stacks]:
        message = f"cannot select a workspace for each of several stacks, so Terraform uses {join_words(names, 'and')}"
        hint = "add the tags in HCP Terraform, and unset TF_WORKSPACE; to choose the names, set name instead"
        yield Problem("cloud.state.workspaces.tags", message, hint)


def _find_foreign_locks(config: AetherConfig, cloud: str, part: str) -> list[str]:
    """List the lock settings that a stack inherits although they belong to another address."""
    state = config.cloud.state
    own = state.stacks.get(f"{cloud}{part}")
    locks = derive_locks(state.settings, str(state_settings(config, cloud, part)["address"]))
    # For a stack without a table, `_warn_of_http_addresses` reports the locks of the file.
    handled = state.settings if own is None else own
    return [name for name, lock in locks.items() if lock is None and name not in handled]


@safeguard
def _check_foreign_locks(config: AetherConfig) -> Iterator[Problem]:
    state = config.cloud.state
    if state.backend != "http" or "address" not in state.settings:  # Another rule reports a missing address.
        return
    for cloud, section in config.sections.items():
        for part in section.stack_suffixes:
            if names := _find_foreign_locks(config, cloud, part):
                sources = [name if name in state.settings else lock_variable(name) for name in names]
                message = f"may lock another state: its address does not match {join_words(sources, 'and')}"
                hint = f"set {join_words(names, 'and')} in this table"
                yield Problem(f"cloud.state.stacks.{cloud}{part}", message, hint)


@warning
def _warn_of_http_addresses(config: AetherConfig) -> Iterator[Problem]:
    settings = config.cloud.state.settings
    address = str(settings.get("address"))
    lock = str(settings.get("lock_address", ""))
    if address.endswith("/") or (lock and not lock.startswith(address)):
        for stack, _ in _find_suffixed_addresses(config):
            message = f"gets the suffix -{stack} for that stack, and the server may not support this"
            yield Problem(
                "cloud.state.address", message, f"set its addresses in [cloud.state.stacks.{stack}]"
            )


@rule
def _check_settings(config: AetherConfig) -> Iterator[Problem]:
    added = (name for section in config.sections.values() for name in section.database_variables)
    yield from check_settings(config.settings, {*config.cloud.secrets, *config.cloud.environment, *added})


@rule
@for_constructs
def _check_environment(config: AetherConfig) -> Iterator[Problem]:
    for name in config.cloud.environment:
        path = join_path("cloud.environment", name)
        if not re.fullmatch(VARIABLE_NAME, name):
            yield Problem(path, "is not a valid environment variable name", "use letters, digits and _")
        elif name in config.cloud.secrets:
            yield Problem(path, "is also set in [cloud.secrets]", "remove one of them")
        elif name in ACCESS_VARIABLES:
            yield Problem(
                path, "is reserved: Aether Infra sets this variable", f"use cloud.{ACCESS_VARIABLES[name]}"
            )
        elif name in RESERVED_VARIABLES:
            hint = "use cloud.java_opts" if "JAVA" in name else "remove it"
            yield Problem(path, "is reserved: Aether Infra sets this variable", hint)


@warning
def _warn_of_unused_keys(config: AetherConfig) -> Iterator[Problem]:
    """Warn about each key in the file that no cloud uses."""
    unused = [
        {each.path: each for each in section.find_unused_keys()} for section in config.sections.values()
    ]
    for section, problems in zip(config.sections.values(), unused, strict=True):
        for path, problem in problems.items():
            is_own_key = path.startswith(section.path(""))
            if config.has_key(path) and (is_own_key or all(path in each for each in unused)):
                yield problem


@warning
def _warn_of_misspelled_settings(config: AetherConfig) -> Iterator[Problem]:
    for name, table in config.settings.items():
        if name not in keys_of(AetherConfig):
            yield from find_misspelled_settings(table, [name], join_path("", name))
            continue
        for key, value in table.items():  # The loader has checked this level.
            if isinstance(value, dict):
                yield from find_misspelled_settings(value, [name, key], join_path(name, key))


@warning
def _warn_of_examples(config: AetherConfig) -> Iterator[Problem]:
    found = [
        place
        for path, value in config.every_value()
        if path.startswith("cloud") and config.has_key(path)
        for place, item in walk(value, path)
        if isinstance(item, str) and item != NOBODY and EXAMPLE.fullmatch(item)
    ]
    if found:
        yield Problem("", f"contains placeholder values in {join_words(found, 'and')}", "use your own")


@warning
def _warn_of_other_clouds(config: AetherConfig) -> Iterator[Problem]:
    others = [name for name in config.sections if name != config.cloud.provider]
    if others and config.cloud.secrets:
        message = (
            f"apply only to {config.cloud.provider}: the nodes on {join_words(others, 'and')} get no secrets"
        )
        yield Problem("cloud.secrets", message)
    if others and config.cloud.manager.enabled:
        yield Problem("cloud.manager.enabled", f"applies only to {config.cloud.provider}")
