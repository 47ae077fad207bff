"""A fake of the tools that the documentation calls. It rejects arguments that the real tool would reject.

It selects the tool by the name under which it is executed.
"""

import json
import re
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import Any

from cloud_cli import COMMANDS, read_arguments

ROOT = Path(__file__).parents[2]
TERRAFORM = {
    "apply": {"-auto-approve", "-replace", "-target", "-var-file"},
    "destroy": set(),
    "init": {"-input", "-migrate-state", "-upgrade"},
    "output": {"-json", "-raw"},
    "plan": {"-out"},
    "providers schema": {"-json"},
    "show": {"-json"},
    "state list": set(),
    "state pull": set(),
    "state push": set(),
}
"""Options of each command. Source: https://developer.hashicorp.com/terraform/cli/commands (as of 2026-12)."""
KEYS = {"AETHER_API_KEY": "key", "AETHER_API_KEYS": "key:operator:service:ADMIN"}
EMPTY = {"version": 0, "block": {}}
SCHEMA = {
    "format_version": "1.0",
    "provider_schemas": {
        "registry.terraform.io/hashicorp/aws": {
            "provider": EMPTY,
            "resource_schemas": {"aws_lb": EMPTY, "aws_vpc": EMPTY},
            "data_source_schemas": {"aws_ami": EMPTY},
        }
    },
}
"""A minimal output of `terraform providers schema`."""


def run_terraform(arguments: list[str], real: str) -> str:
    """Validate the arguments against the stack in the working directory, and return Terraform's output."""
    if {"fmt", "version", "--version"} & set(arguments[:2]):
        return subprocess.run(
            [real, *arguments], stdout=subprocess.PIPE, text=True, check=True, timeout=300
        ).stdout
    directory = Path()
    if arguments[0].startswith("-chdir="):
        directory = Path(arguments.pop(0).partition("=")[2])
    file = directory / "cdk.tf.json"
    stack: dict[str, Any] = json.loads(file.read_text("utf-8")) if file.exists() else {}
    options = [word.partition("=") for word in arguments if word.startswith("-")]
    words = [word for word in arguments if not word.startswith("-")]
    command = next((name for name in TERRAFORM if " ".join(words).startswith(name)), "")
    assert command, f"no such command: {words}"
    assert {name for name, _, _ in options} <= TERRAFORM[command], f"{command} has no such option: {options}"
    for name, _, address in options:
        type_, dot, id_ = address.partition(".")
        if name in {"-target", "-replace"} and dot:  # Other values are placeholders.
            assert id_ in stack["resource"].get(type_, {}), f"there is no {address}"
    if command == "output":
        for output in words[1:]:
            assert output in stack["output"], f"there is no output {output}"
        return "registry.example.com/aether"
    outputs = {
        "providers schema": json.dumps(SCHEMA),
        "show": json.dumps({"resource_changes": [], "configuration": {"root_module": {}}}),
        "state list": "terraform_data.nodes_node-1_kind_1A2B3C4D",
    }
    return outputs.get(command, "")


def check_names(tool: str, arguments: list[str]) -> None:
    """Check that the make targets, extras and files that a command names exist."""
    line = " ".join(arguments)
    if tool == "make":
        assert f"\n{arguments[0]}:" in (ROOT / "Makefile").read_text("utf-8"), "no such target"
    if tool in {"cdktf", "cdktn"}:
        assert arguments[0] in {"deploy", "destroy", "diff", "list", "output", "synth"}, "no such command"
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["optional-dependencies"]
    assert set(re.findall(r"(?:aether-infra\[|EXTRA=)([\w-]+)", line)) <= extras.keys(), "no such extra"
    assert all((ROOT / path).exists() for path in re.findall(r"\S*Dockerfile", line)), "no such file"


def main(real_terraform: str) -> None:
    """Act as the tool."""
    name, arguments = Path(sys.argv[0]).name, sys.argv[1:]
    check_names(name, arguments)
    if name == "terraform":
        print(run_terraform(arguments, real_terraform))
    elif name == "git":
        print(Path("aether.toml").read_text("utf-8"))
    elif name == "curl" and arguments[0] == "-s":
        print("198.51.100.7")
    else:
        if any(command.startswith(f"{name} ") for command in COMMANDS):
            read_arguments(name, arguments)
        sys.stdin.read()
        print(json.dumps(KEYS))
