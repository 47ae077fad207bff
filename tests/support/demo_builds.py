"""Builds of the demo that need no compiler."""

import shutil
import zipfile
from collections.abc import Mapping
from pathlib import Path

from aether_infra.applications.packing import pack_jar
from aether_infra.cli.bundled import DEMO

JAR = "demo-hello-1.0.0.jar"
CANNOT_START = {b"Slice-Class: demo.HelloFactory": b"Slice-Class: demo.NoFactory"}
REJECTED = {b"Envelope-Version: ": b"Envelope-Version: 99"}


def build_demo(
    word: str = "Hello", changes: Mapping[bytes, bytes] = {}, padding: bytes = b"", demo: Path = DEMO
) -> bytes:
    """The demo's JAR with another greeting of five letters, and with changes to its manifest."""
    with zipfile.ZipFile(demo / JAR) as jar:
        files = {name: jar.read(name) for name in jar.namelist()}
    assert len(word) == len("Hello")
    files["demo/Hello.class"] = files["demo/Hello.class"].replace(b"Hello, \x01!", f"{word}, \x01!".encode())
    for old, new in changes.items():
        assert old in files["META-INF/MANIFEST.MF"]
        files["META-INF/MANIFEST.MF"] = files["META-INF/MANIFEST.MF"].replace(old, new)
    return pack_jar(files | {"padding": padding})


def write_target(directory: Path, jar: bytes | None = None) -> Path:
    """Write a JAR and then its blueprint, as Maven does."""
    directory.mkdir(exist_ok=True)
    (directory / JAR).write_bytes(jar or build_demo())
    shutil.copyfile(DEMO / "blueprint.toml", directory / "blueprint.toml")
    return directory
