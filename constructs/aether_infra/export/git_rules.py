"""The rules with which Git keeps a module intact. They take precedence over those of parent directories."""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

GIT_RULES: Final = {
    ".gitignore": b"""\
# The module needs these files, even if other rules ignore *.tfvars or *.zip.
!/aether.tfvars
!/files/*
# The scripts write these while they run.
/unprotected.tf
/unprotected_override.tf
""",
    ".gitattributes": b"""\
# Scripts fail with Windows line endings, here and on the nodes.
/*.sh text eol=lf
/files/* -text
""",
}


def keep_git_rules(files: Mapping[str, bytes], directory: Path) -> dict[str, bytes]:
    """Return the new files with the rules that a user has in `directory`."""
    merged = dict(files)
    for name, content in files.items():
        path = directory / name
        if path.name in GIT_RULES and path.exists():
            merged[name] = _add_rules(path.read_bytes(), content)
    return merged


def _add_rules(existing: bytes, rules: bytes) -> bytes:
    """Append the rules that a user's file lacks."""
    missing = [line + b"\n" for line in rules.splitlines() if line not in existing.splitlines()]
    if missing and existing and not existing.endswith(b"\n"):
        existing += b"\n"
    return existing + b"".join(missing)
