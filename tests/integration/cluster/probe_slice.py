"""Builds of the demo application that show which code has handled a request."""

import shutil
import subprocess
import sys
import zipfile
from hashlib import shake_128
from pathlib import Path

DEMO = Path(__file__).parents[3] / "apps/demo"
DEMO_JAR = "demo-hello-1.0.0.jar"
MANIFEST = "META-INF/MANIFEST.MF"
SLICES = Path(__file__).with_name("slices")


def compile_demo(
    source: Path, directory: Path, node_jar: Path, javac: Path | str = "javac"
) -> dict[str, bytes]:
    """The files of the demo's JAR with another `Hello.java`. The generated classes stay, so this needs no SDK."""
    classes = directory / source.parent.name
    compiled = classes / "demo/Hello.class"
    if not compiled.exists():
        command = [javac, "-cp", node_jar, "-d", classes, source]
        # The JVM logs its warnings to standard output, from which a benchmark reads its results.
        subprocess.run(command, stdout=sys.__stderr__, check=True, timeout=300)
    return read_jar(DEMO / DEMO_JAR) | {"demo/Hello.class": compiled.read_bytes()}


def read_jar(source: Path) -> dict[str, bytes]:
    with zipfile.ZipFile(source) as jar:
        return {path: jar.read(path) for path in jar.namelist()}


def write_jar(target: Path, files: dict[str, bytes]) -> Path:
    with zipfile.ZipFile(target, "w") as jar:
        for path, content in files.items():
            jar.writestr(path, content)
    return target


def build_probe(name: str, directory: Path, java: Path, node_jar: Path) -> list[Path]:
    """Write a slice whose `POST /hello/NAME` responds with the name of the build.

    All builds have the same version.

    Returns:
        The arguments of `aether-infra app deploy`.
    """
    files = compile_demo(SLICES / "probe/Hello.java", directory, node_jar, java.with_name("javac"))
    files["demo/Hello.class"] = replace_constant(files["demo/Hello.class"], "BUILD", name)
    files["demo/HelloRoutes.class"] = replace_constant(files["demo/HelloRoutes.class"], "get", "post")
    files["META-INF/slice/Hello.manifest"] = files["META-INF/slice/Hello.manifest"].replace(b"=GET", b"=POST")
    return [write_jar(directory / DEMO_JAR, files), DEMO / "blueprint.toml"]


def change_version(jar: Path, version: str, *, is_broken: bool = False) -> list[Path]:
    """Copy a build of the demo with another version. A broken one names a class that it lacks.

    Returns:
        The arguments of `aether-infra app deploy`.
    """
    files = read_jar(jar)
    files[MANIFEST] = files[MANIFEST].replace(b"1.0.0", version.encode())
    if is_broken:
        files[MANIFEST] = files[MANIFEST].replace(b"demo.HelloFactory", b"demo.NoFactory")
    blueprint = jar.with_name(f"{version}.toml")
    blueprint.write_text((DEMO / "blueprint.toml").read_text("utf-8").replace("1.0.0", version), "utf-8")
    return [write_jar(jar.with_name(f"{version}.jar"), files), blueprint]


def build_ping(directory: Path, java: Path, node_jar: Path) -> Path:
    """Write a second application, which declares a later SDK. `GET /ping/NAME` names the node that ran it."""
    demo = compile_demo(SLICES / "ping/Hello.java", directory, node_jar, java.with_name("javac"))
    # The same length keeps a class valid.
    files = {
        path.replace("demo", "ping"): content.replace(b"demo", b"ping") for path, content in demo.items()
    }
    for path, content in files.items():
        if path.endswith("Routes.class"):
            files[path] = replace_constant(content, "/hello/", "/ping/")
        elif path.startswith("META-INF/"):
            files[path] = content.replace(b"/hello/", b"/ping/").replace(b"^0.25.0", b"^1.0.0-alpha")
    return write_jar(directory / "ping.jar", files)


def pad_jar(source: Path, target: Path, size: int) -> Path:
    """Copy a JAR, and add a file of this many random bytes."""
    shutil.copyfile(source, target)
    with zipfile.ZipFile(target, "a") as jar:
        jar.writestr("padding", shake_128().digest(size))
    return target


def replace_constant(class_file: bytes, old: str, new: str) -> bytes:
    """Replace a string in the constant pool of a class, which stores it after a tag and its length."""
    before, after = (b"\1" + len(text).to_bytes(2) + text.encode() for text in (old, new))
    assert class_file.count(before) == 1
    return class_file.replace(before, after)
