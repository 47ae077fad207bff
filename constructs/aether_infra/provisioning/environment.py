"""Terraform's environment variables. Each one that changes the scope, the state or the output is honored or rejected.

Source: https://developer.hashicorp.com/terraform/cli/config/environment-variables (as of 2026-12).
"""

import os
import shlex
from collections.abc import Iterable
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import Final

from aether_infra.config.section import CloudSection
from aether_infra.config.state import LOCATION, STORE
from aether_infra.errors import Problem
from aether_infra.provisioning import refusals

DISPLAY: Final = frozenset({"compact-warnings", "no-color"})
"""Options that every Terraform command accepts."""
EXECUTION: Final = DISPLAY | {"concise", "input", "json", "lock", "lock-timeout", "parallelism"}
PLANNING: Final = frozenset({"refresh", "replace"})
MIGRATION: Final = frozenset({"force-copy", "migrate-state"})
"""Options of `init` that are not passed on, because they would also overwrite a state in the new backend."""
OPTIONS: Final = {
    "": DISPLAY,
    "_apply": EXECUTION | {"auto-approve", "backup"},
    "_init": EXECUTION
    | MIGRATION
    | {"backend-config", "get", "ignore-remote-version", "lockfile", "plugin-dir", "reconfigure", "upgrade"},
    "_plan": EXECUTION | {"var", "var-file"},
    "_show": DISPLAY | {"json"},
    "_state": DISPLAY,
    "_state_pull": DISPLAY,
    "_state_rm": EXECUTION | {"backup", "ignore-remote-version"},
}
"""By the suffix of `TF_CLI_ARGS`, the options that do not change what a command acts on."""


def check_environment(section: CloudSection, *, destroying: bool) -> None:
    """Reject the variables with which `deploy` or `destroy` would do something else than it reports."""
    allowed = dict(OPTIONS)
    is_one_state = len(section.stack_suffixes) == 1 and section.config.cloud.state.backend != "local"
    if destroying:  # Terraform would ignore this variable, because it applies a saved plan.
        allowed["_destroy"] = OPTIONS["_apply"]
    else:
        allowed["_plan"] |= PLANNING
    problems: list[Problem] = []
    accepted: dict[str, str] = {}
    for suffix, names in allowed.items():
        variable = f"TF_CLI_ARGS{suffix}"
        try:
            options = read_options(variable)
        except ValueError:
            problems.append(Problem(variable, "has an unterminated quote"))
            accepted[variable] = ""
            continue
        found = {each: _check_option(variable, *each, names, is_one_state=is_one_state) for each in options}
        if any(found.values()):
            problems += filter(None, found.values())
            accepted[variable] = format_options(each for each in options if not found[each])
    if problems:
        raise refusals.unsupported_options(problems, accepted)


def _check_option(
    variable: str, name: str, value: str, allowed: frozenset[str], *, is_one_state: bool
) -> Problem | None:
    if name == "backend-config" and name in allowed:
        setting, is_setting, _ = value.partition("=")
        if not is_one_state and (setting in LOCATION | STORE or not is_setting):
            message = (
                f"-backend-config={setting} can move the state to where other stacks and commands do not look"
            )
            return Problem(variable, message, "set the state's location in [cloud.state]")
    if name in PLANNING and variable == "TF_CLI_ARGS_apply":
        return Problem(variable, f"-{name} has no effect on a saved plan", "move it to TF_CLI_ARGS_plan")
    if name in allowed or ((variable, name) == ("TF_CLI_ARGS_init", "backend") and is_enabled(value)):
        return None
    return Problem(
        variable, f"-{name} would change what this command does", "to use it, run Terraform yourself"
    )


def read_options(variable: str) -> list[tuple[str, str]]:
    """Return the name and value of each option in a variable such as `TF_CLI_ARGS_plan`."""
    options: list[tuple[str, str]] = []
    for word in shlex.split(os.environ.get(variable, "")):
        if word.startswith("-") or not options or options[-1][1]:
            options.append(word.lstrip("-").partition("=")[::2])
        else:
            options[-1] = (options[-1][0], word)
    return options


def is_enabled(value: str) -> bool:
    """Check whether the value of a Boolean option is true, as Go parses it."""
    return value.lower() in {"", "1", "t", "true"}


def format_options(options: Iterable[tuple[str, str]]) -> str:
    """Return the value of a variable that has these options."""
    return shlex.join(f"-{name}={value}" if value else f"-{name}" for name, value in options)


def init_environment() -> dict[str, str]:
    """Return the variables that keep `init` from migrating a state by itself."""
    with suppress(ValueError):  # Terraform reports an unterminated quote.
        options = read_options("TF_CLI_ARGS_init")
        if any(name in MIGRATION for name, _ in options):
            return {"TF_CLI_ARGS_init": format_options(each for each in options if each[0] not in MIGRATION)}
    return {}


def data_directory(stack: Path) -> Path:
    """Return where Terraform keeps a stack's providers and backend.

    An absolute `TF_DATA_DIR` gets a subdirectory for each stack, because stacks that shared it would share a backend.
    """
    stack = stack.resolve()
    given = Path(os.environ.get("TF_DATA_DIR") or ".terraform")
    if (stack / given).resolve().is_relative_to(stack):
        return stack / given
    return (stack / given).resolve() / f"{stack.name}-{sha256(bytes(stack)).hexdigest()[:8]}"


def read_workspace(stack: Path) -> str:
    """Return the workspace that `TF_WORKSPACE` or `terraform workspace select` has selected for a stack."""
    with suppress(FileNotFoundError):
        return (
            os.environ.get("TF_WORKSPACE")
            or (data_directory(stack) / "environment").read_text("utf-8").strip()
        )
    return "default"


def check_local_workspace(stack: Path, state: Path) -> None:
    """Reject a workspace with a local state, which Terraform would keep among the generated files."""
    if (name := read_workspace(stack)) != "default":
        misplaced = stack / "terraform.tfstate.d" / name / "terraform.tfstate"
        raise refusals.workspace_with_local_state(
            name, misplaced, state, data_directory(stack) / "environment"
        )
