"""Builds of the demo whose response type has another codec tag."""

import zipfile
from pathlib import Path


def rename_response(source: Path, target: Path, name: str) -> Path:
    """Copy the demo's JAR, with another name in the constant from which Aether computes that tag."""
    old, new = (
        len(text).to_bytes(2) + text.encode() for text in ("demo.Hello.Greeting", f"demo.Hello.{name}")
    )
    with zipfile.ZipFile(source) as original, zipfile.ZipFile(target, "w") as copy:
        for entry in original.namelist():
            copy.writestr(entry, original.read(entry).replace(old, new))
    return target
