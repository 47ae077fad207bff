"""Builds of the demo application that show which code has handled a request, and how often."""

from __future__ import annotations

import subprocess
import zipfile
from pathlib import Path

DEMO = Path(__file__).parents[3] / "applications/demo"
SOURCE = """
package demo;

import org.pragmatica.lang.Promise;

public interface Hello {
    record Request(String name) {}
    record Greeting(String message) {}

    Promise<Greeting> greet(Request request);

    static Hello hello() {
        return request -> {
            System.out.println("handling a request of " + request.name() + " s");
            if (request.name().equals("0")) return Promise.success(new Greeting("BUILD"));
            Promise<Greeting> response = Promise.promise();
            Thread.startVirtualThread(() -> {
                java.util.concurrent.locks.LockSupport.parkNanos(Long.parseLong(request.name()) * 1_000_000_000);
                response.succeed(new Greeting("BUILD"));
            });
            return response;
        };
    }
}
"""


def build_probe(name: str, directory: Path, java: Path, node_jar: Path) -> list[Path]:
    """Write a slice whose `POST /hello/SECONDS` logs a line, waits, and responds with the name of the build.

    All builds have the same version. They reuse the demo's generated classes, so they need no Maven.

    Returns:
        The arguments of `aether-infra app deploy`.
    """
    compiled = directory / "demo/Hello.class"
    if not compiled.exists():
        source = directory / "Hello.java"
        source.write_text(SOURCE, encoding="utf-8")
        command = [java.with_name("javac"), "-cp", node_jar, "-d", directory, source]
        subprocess.run(command, check=True, timeout=300)
    target = directory / "demo-hello-1.0.0.jar"
    with zipfile.ZipFile(DEMO / target.name) as demo:
        files = {path: demo.read(path) for path in demo.namelist()}
    files["demo/Hello.class"] = replace_constant(compiled.read_bytes(), "BUILD", name)
    files["demo/HelloRoutes.class"] = replace_constant(files["demo/HelloRoutes.class"], "get", "post")
    files["META-INF/slice/Hello.manifest"] = files["META-INF/slice/Hello.manifest"].replace(b"=GET", b"=POST")
    with zipfile.ZipFile(target, "w") as jar:
        for path, content in files.items():
            jar.writestr(path, content)
    return [target, DEMO / "blueprint.toml"]


def build_ping(directory: Path) -> Path:
    """Write a second application, which serves `GET /ping/NAME` and declares a later SDK than the demo's."""
    target = directory / "ping.jar"
    with zipfile.ZipFile(DEMO / "demo-hello-1.0.0.jar") as demo, zipfile.ZipFile(target, "w") as jar:
        for path in demo.namelist():
            content = demo.read(path).replace(b"demo", b"ping")  # The same length keeps a class valid.
            if path.endswith("Routes.class"):
                content = replace_constant(content, "/hello/", "/ping/")
            elif path.startswith("META-INF/"):
                content = content.replace(b"/hello/", b"/ping/").replace(b"^0.25.0", b"^1.0.0-alpha")
            jar.writestr(path.replace("demo", "ping"), content)
    return target


def replace_constant(class_file: bytes, old: str, new: str) -> bytes:
    """Replace a string in the constant pool of a class, which stores it after a tag and its length."""
    before, after = (b"\1" + len(text).to_bytes(2) + text.encode() for text in (old, new))
    assert class_file.count(before) == 1
    return class_file.replace(before, after)
