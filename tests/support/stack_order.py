"""The dependency graph of a stack."""

import json
import re
from typing import Any

type Graph = dict[str, set[str]]
REFERENCE = re.compile(r"(?:data\.|\b)\w+\.[A-Za-z][\w-]*")


def find_dependencies(document: dict[str, Any]) -> Graph:
    """Map each resource, data source and local value to its transitive dependencies."""
    blocks = {f"local.{name}": value for name, value in document.get("locals", {}).items()}
    for prefix, kind in (("", "resource"), ("data.", "data")):
        for type_, named in document.get(kind, {}).items():
            blocks |= {f"{prefix}{type_}.{name}": each for name, each in named.items()}
    direct = {
        address: {found for found in REFERENCE.findall(json.dumps(block)) if found in blocks} - {address}
        for address, block in blocks.items()
    }
    closure: Graph = {}

    def visit(address: str) -> set[str]:
        if address not in closure:
            closure[address] = set()
            closure[address] = direct[address].union(*map(visit, direct[address]))
        return closure[address]

    for address in blocks:
        visit(address)
    return closure
