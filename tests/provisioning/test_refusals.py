"""No refusal of `deploy` or `destroy` bypasses `refusals.py`, whose functions `test_remedies.py` must all reach."""

import ast
from pathlib import Path

from aether_infra import provisioning

REFUSING_ERRORS = {"BlockedError", "Remedy", "UsageError", "WrongClusterError"}
EXEMPT = {"cdktf_terraform.py", "refusals.py", "team_stacks.py"}
"""Only other commands read a team's own stacks. `test_state_locations.py` follows the remedies of `cdktf deploy`."""


def test_refusals_are_created_in_one_module() -> None:
    found = [
        f"{file.name}:{node.lineno}"
        for file in Path(provisioning.__file__).parent.glob("*.py")
        if file.name not in EXEMPT
        for node in ast.walk(ast.parse(file.read_bytes()))
        if isinstance(node, ast.Call) and ast.unparse(node.func) in REFUSING_ERRORS
    ]
    assert found == []
