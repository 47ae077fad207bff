"""Pass the definitions of `cluster/protocol.py` to the supervisor's shell and awk code, under the same names."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from typing import Final

from aether_infra.cluster import protocol
from aether_infra.cluster.dialects import Dialect

CONSTANTS: Final = {
    **{name: str(value) for name, value in vars(protocol).items() if name.isupper()},
    **{f"KEY_{key.name}": key.full_name for key in protocol.Key},
}


def render_shell(code: str, dialect: Dialect) -> str:
    """Assign the variables that shell code uses. `UPDATES_IN_PLACE` is `yes` or empty."""
    values = CONSTANTS | {"UPDATES_IN_PLACE": "yes" if protocol.updates_in_place(dialect) else ""}
    return "".join(f"{name}={shlex.quote(values[name])}\n" for name in _find_names(code, values))


def render_awk(code: str) -> str:
    """Assign the variables that an awk program uses."""
    return "".join(f'BEGIN {{ {name} = "{CONSTANTS[name]}" }}\n' for name in _find_names(code, CONSTANTS))


def _find_names(code: str, values: Mapping[str, str]) -> list[str]:
    """The result includes a misspelled key, so that it raises a KeyError instead of being empty."""
    names = set(re.findall(r"\b[A-Z_]+\b", code))
    return sorted(name for name in names if name in values or name.startswith("KEY_"))
