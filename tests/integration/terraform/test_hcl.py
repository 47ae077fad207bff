"""Terraform reads exported HCL as the original arguments."""

import json
from pathlib import Path
from typing import Any

from aether_infra.export.hcl import Writer

ARGUMENTS = {
    "input": {"source": "github", "path": "../../../shared/data", "provider": "aws"},
    "triggers_replace": ["$${HOME}"],
    "lifecycle": {
        "ignore_changes": ["input"],
        "postcondition": [{"condition": '${self.id != ""}', "error_message": "No."}],
    },
    "depends_on": ["terraform_data.first"],
    "provisioner": [{"local-exec": {"command": "true"}}],
}


def test_terraform_reads_the_same_arguments(run_terraform: Any, tmp_path: Path) -> None:
    writer = Writer(frozenset(), lambda _: "")
    blocks = [
        writer.block(f'resource "terraform_data" "{name}"', ("resource", "terraform_data"), arguments)
        for name, arguments in {"first": {}, "second": ARGUMENTS}.items()
    ]
    (tmp_path / "main.tf").write_text("\n".join(blocks), "utf-8")
    run_terraform("init")
    run_terraform("apply", "-auto-approve")
    (state,) = (
        each["instances"][0]["attributes"]
        for each in json.loads((tmp_path / "terraform.tfstate").read_text("utf-8"))["resources"]
        if each["name"] == "second"
    )
    assert state["input"]["value"] == ARGUMENTS["input"]
    assert state["triggers_replace"]["value"] == ["${HOME}"]
