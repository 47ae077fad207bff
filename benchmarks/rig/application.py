"""Builds the benchmarks' application from `Hello.java` and the demo's generated classes, without Maven."""

from pathlib import Path

from probe_slice import DEMO, compile_demo, write_jar

LIGHT_PATH = "/hello/world"
"""A request that does no work."""


def build_application(directory: Path, node_jar: Path) -> tuple[Path, Path]:
    """Write the slice's JAR, and return it with its blueprint."""
    files = compile_demo(Path(__file__).with_name("Hello.java"), directory, node_jar)
    return write_jar(directory / "hello.jar", files), DEMO / "blueprint.toml"
