"""Load the scripts that are part of a resource, such as user data. Without comments, editing one replaces nothing."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from importlib.resources import files
from typing import Final

COMMENT: Final = re.compile(r"(?:^|\s)#(?:\s.*)?$")


def read_script(name: str, package: str = "aether_infra.cluster") -> str:
    """Read the source of a script in a package."""
    return files(package).joinpath(name).read_text(encoding="utf-8")


def render_template(path: str, **values: object) -> str:
    """Fill in a template such as `aws/deployed/log-in.sh.in`: the argument `name` replaces each `@NAME@`.

    The first paragraph describes the template, and is left out. The rest is deployed as it is, including its layout.
    """
    template = read_script(path, "aether_infra").partition("\n\n")[2]
    return re.sub(r"@([A-Z_]+)@", lambda found: str(values[found[1].lower()]), template)


def strip_comments(script: str) -> str:
    """Remove comments, indentation and blank lines from a shell script.

    A comment starts a line or follows a space, and has a space after its `#`. No string may contain that sequence.
    """
    # Kubernetes would replace `$(now)` with the value of an environment variable named `now`.
    script = re.sub(r"\$\((\w+)\)", r"$(\1 )", script)
    return _join_lines([line.lstrip() for line in script.splitlines()])


@cache
def strip_python_comments(script: str) -> str:
    """Remove docstrings, comments and blank lines from a Python script. Comments are found as in a shell script."""
    lines = script.splitlines()
    for node in _walk_statements(ast.parse(script)):
        if (
            isinstance(node, ast.Expr)
            and isinstance(node.value, ast.Constant)
            and node.value.value is not ...
        ):
            for number in range(node.lineno - 1, node.end_lineno or 0):
                lines[number] = ""
    stripped = _join_lines(lines)
    ast.parse(stripped)  # a class whose only statement was a docstring needs `pass`
    return stripped


def _walk_statements(parent: ast.AST) -> Iterator[ast.AST]:
    """Like `ast.walk`, but without the expressions, which are most of a tree and contain no statements."""
    for node in ast.iter_child_nodes(parent):
        if not isinstance(node, ast.expr):
            yield node
            yield from _walk_statements(node)


def _join_lines(lines: list[str]) -> str:
    code = ((COMMENT.sub("", line) if "#" in line else line).rstrip() for line in lines)
    return "".join(f"{line}\n" for line in code if line)
