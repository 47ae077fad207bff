"""The options with which a JVM without a supervisor loads the shipped repairs, or only some of them."""

import subprocess
import zipfile
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from compile_java import MANIFEST, find_jdk

from aether_infra.applications.packing import pack_jar
from aether_infra.bundle.archive import REPAIRS_JAR


def load_repairs(directory: Path, *, without: str = "") -> str:
    """The option that loads all repairs, and reports to `repairs.txt` in the directory.

    A control omits the repairs that `without` lists, such as `web,service`. It needs the JDK, and writes no report.
    """
    if not without:
        return f"-javaagent:{REPAIRS_JAR}=repairs:{directory}/repairs.txt"
    control = directory / "control.jar"
    if not control.exists():
        control.write_bytes(_build_control())
    return f"-javaagent:{control}={without}"


def pack_agent(premain_class: str, classes: dict[str, bytes]) -> bytes:
    """The JAR of a test's own agent. Its class can also be on the class path."""
    return pack_jar(classes | {MANIFEST: f"Premain-Class: {premain_class}\n".encode()})


def read_repair_classes() -> dict[str, bytes]:
    with zipfile.ZipFile(REPAIRS_JAR) as jar:
        return {name: jar.read(name) for name in jar.namelist() if name.endswith(".class")}


@cache
def _build_control() -> bytes:
    with TemporaryDirectory() as directory:
        command = [find_jdk() / "bin/javac", "-proc:none", "-cp", REPAIRS_JAR, "-d", directory]
        subprocess.run([*command, Path(__file__).with_name("AllBut.java")], check=True, timeout=300)
        name = "repairs/AllBut.class"
        return pack_agent(
            "repairs.AllBut", read_repair_classes() | {name: Path(directory, name).read_bytes()}
        )
