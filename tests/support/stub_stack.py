"""Replaces each resource with an empty `terraform_data`, so that Terraform can plan deletions without providers."""

import re
from collections.abc import Mapping
from typing import Any

ADDRESS = re.compile(r'(?<![\w."-])([a-z][a-z0-9]*_\w+)\.([A-Za-z_][\w-]*)(\[[^]]*])?(?:\.\w+)*')


def stub_stack(stack: Mapping[str, Any]) -> dict[str, Any]:
    """A stack with the same resources, `prevent_destroy` settings and moves, but no arguments."""

    def rename(address: str) -> str:
        type_, name = address.split(".", 1)
        return f"terraform_data.{name if type_ == 'terraform_data' else f'{type_}__{name}'}"

    def reference(match: re.Match[str]) -> str:
        return rename(f"{match[1]}.{match[2]}") + (match[3] or "") + ".id"

    resources: dict[str, Any] = {}
    for type_, named in stack["resource"].items():
        for name, block in named.items():
            stub = resources[rename(f"{type_}.{name}").partition(".")[2]] = {}
            lifecycle = block.get("lifecycle", {})
            if not lifecycle.get("prevent_destroy"):
                continue
            stub["lifecycle"] = {"prevent_destroy": True}
            stub |= {key: block[key] for key in ("count", "triggers_replace") if key in block}
            if "for_each" in block:
                stub["for_each"] = {
                    key: ADDRESS.sub(reference, id_) for key, id_ in block["for_each"].items()
                }
            elif "triggers_replace" in block:
                stub["triggers_replace"] = {
                    key: ADDRESS.sub(reference, id_) for key, id_ in block["triggers_replace"].items()
                }
    moved = [{key: rename(address) for key, address in move.items()} for move in stack.get("moved", ())]
    return {"resource": {"terraform_data": resources}} | ({"moved": moved} if moved else {})
