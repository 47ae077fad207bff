"""The shell script with which a VM reads its secret environment variables."""

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from aether_infra.cluster.api_keys import KEY_VARIABLES
from aether_infra.cluster.scripts import render_template

PRINT_VARIABLE: Final = render_template("cluster/deployed/print-variable.sh.in").rstrip()


def secrets_script(
    references: Mapping[str, str],
    generated: Collection[str],
    read_generated: str,
    variables: Collection[str] | None = None,
    *,
    read: str,
) -> str:
    """Build a shell script that prints secret variables, one `NAME=value` per line.

    Args:
        references: maps each variable to the reference that the cloud's shell function `variable` resolves.
        generated: variables whose values are generated.
        read_generated: a shell command that prints all generated variables, in the same format.
        variables: names of the variables; default: all.
        read: a shell command that prints the value of the reference `{}`, which can have several lines.
    """
    wanted = {*references, *generated} if variables is None else set(variables)
    referenced = wanted & references.keys()
    multiline = own_variables(referenced)
    lines = [f"variable {name} {references[name]}" for name in sorted(referenced & KEY_VARIABLES)]
    lines += [PRINT_VARIABLE] if multiline else []
    for name in multiline:
        lines += [
            f"value=$({read.format(references[name])}; echo .)",  # the dot preserves trailing newlines
            "value=${value%.}",
            f'print_variable "{name}=${{value:?{name} cannot be read}}"',
        ]
    if names := "|".join(sorted(wanted & set(generated))):
        lines.append(f"{read_generated} | grep -E '^({names})='")
    return "\n".join(lines)


def own_variables(variables: Iterable[str]) -> list[str]:
    """The secret variables other than the cluster's keys. Only these can have several lines."""
    return sorted(set(variables) - KEY_VARIABLES)
