"""The variable `protect` of an export controls what `cloud.protect` does."""

import re
from pathlib import Path

import pytest
from real_terraform import EXAMPLES

from aether_infra.cli.export import create_files, synthesize, unprotect
from aether_infra.clouds import load_config
from aether_infra.config.section import CloudSection
from aether_infra.export.edits import Edits

SWITCHES = {
    "kubernetes": ['when_deleted = var.protect ? "Retain" : "Delete"'],
    "digitalocean-vm": ["tags = var.protect ? [", "condition = !var.protect || (self.output.value == "],
    "azure-vm": ["prevent_deletion_if_contains_resources = var.protect"],
    "aws": ["enable_deletion_protection = var.protect", "force_delete = !var.protect"],
}


def load_example(name: str) -> CloudSection:
    [section] = load_config(Path(EXAMPLES, f"{name}.toml")).sections.values()
    return section


def export(section: CloudSection) -> dict[str, bytes]:
    return create_files(section, synthesize(section), {"": Edits()}, "shop")


@pytest.mark.parametrize("example", SWITCHES)
def test_arguments_follow_the_variable_and_every_guard_can_be_lifted(example: str) -> None:
    files = export(load_example(example))
    text = (files["main.tf"] + files["providers.tf"]).decode()
    assert [each for each in SWITCHES[example] if each not in text] == []
    blocks = re.findall(r'(?s)resource "terraform_data" (\S+)(.*?)\n\n', text)
    guards = {name for name, body in blocks if "prevent_destroy = true" in body}
    assert '"protected"' in guards
    assert set(re.findall(r"resource \S+ (\S+)", files["files/lift-guards.tf"].decode())) == guards


def test_an_export_without_guards_rejects_protection() -> None:
    files = export(unprotect(load_example("kubernetes")))
    assert b"prevent_destroy" not in files["main.tf"] + files["files/lift-guards.tf"]
    assert b"condition = !var.protect" in files["variables.tf"]
    assert b"  protect = false\n" in files["README.md"]
