"""Builds the benchmarks' application from `Hello.java` and the demo's generated classes, without Maven."""

from __future__ import annotations

import os
from pathlib import Path

from probe_slice import DEMO, compile_demo, write_jar

DEMO_VERSION = "1.0.0"
LIGHT_PATH = "/hello/world"
"""A request that does no work."""


def build_application(
    directory: Path, node_jar: Path, version: str = DEMO_VERSION, padding_bytes: int = 0
) -> tuple[Path, Path]:
    """Write the slice's JAR and its blueprint."""

    def set_version(content: bytes) -> bytes:
        return content.replace(f":{DEMO_VERSION}".encode(), f":{version}".encode())

    files = compile_demo(Path(__file__).with_name("Hello.java"), directory, node_jar)
    files["META-INF/MANIFEST.MF"] = set_version(files["META-INF/MANIFEST.MF"])
    files["padding"] = os.urandom(padding_bytes)
    jar = write_jar(directory / "hello.jar", files)
    blueprint = directory / "blueprint.toml"
    blueprint.write_bytes(set_version((DEMO / blueprint.name).read_bytes()))
    return jar, blueprint
