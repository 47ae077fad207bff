"""Generates the files that give the supervisor the definitions of `cluster/protocol.py` and `cluster/dialects.py`."""

import shlex
from collections.abc import Mapping
from typing import Final

from attrs import fields

from aether_infra.cluster import protocol
from aether_infra.cluster.dialects import ALPHA, Bug, Dialect

CONSTANTS: Final = {
    **{name: str(value) for name, value in vars(protocol).items() if name.isupper()},
    **{f"KEY_{key.name}": key.full_name for key in protocol.Key},
}
"""The protocol's constants, under the same names as in Python."""


def generate_files() -> dict[str, str]:
    """The text of each generated file, by its path in the supervisor's directory."""
    awk_assignments = "".join(f'    {name} = "{value}"\n' for name, value in sorted(CONSTANTS.items()))
    return {
        "generated/protocol.sh": _render_shell("cluster/protocol.py", CONSTANTS),
        "generated/protocol.awk": f"# Generated from cluster/protocol.py.\nBEGIN {{\n{awk_assignments}}}\n",
        f"generated/api-{ALPHA.name}.sh": _render_shell("cluster/dialects.py", describe_api(ALPHA)),
    }


def describe_api(dialect: Dialect) -> dict[str, str]:
    """The shell variables that describe one dialect of the management API.

    A route is `API_<PURPOSE>`, such as `API_NODE_ROUTES`, with `%s` for the id. `API_PROBE` and the other fields follow
    the same pattern; a flag, or a bug such as `API_DROPS_ROUTES`, is `yes` or empty. `API_DIALECT` is the name.
    """
    values = {name: path.replace("{}", "%s") for name, path in dialect.routes.by_purpose().items()}
    for each in fields(Dialect):
        match getattr(dialect, each.name):
            case bool(flag):
                values[each.name] = "yes" if flag else ""
            case tuple(words):
                values[each.name] = " ".join(words)
            case str() | int() as value:
                values[each.name] = str(value)
    values |= {bug.name: "yes" if dialect.has(bug) else "" for bug in Bug}
    values["dialect"] = dialect.name
    return {f"API_{name.upper()}": value for name, value in values.items()}


def _render_shell(source: str, variables: Mapping[str, str]) -> str:
    assignments = "".join(f"{name}={shlex.quote(value)}\n" for name, value in sorted(variables.items()))
    return f"# Generated from {source}.\n{assignments}"
