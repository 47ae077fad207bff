"""Builds a slice of ordinary size, with the demo's Maven project."""

import shutil
import subprocess
import sys
from pathlib import Path

from probe_slice import DEMO, DEMO_JAR

ROUTES = range(40)
PATHS = [f"/route{number}/world" for number in ROUTES]
# Some other names, such as Response12, have the codec tag of a type of Aether: see docs/reference/limits.md.
METHOD = """
    record Request#(String name) {}

    record Reply#(String message) {}

    Promise<Reply#> handle#(Request# request);
"""
IMPLEMENTATION = """
            public Promise<Reply#> handle#(Request# request) {
                return Promise.success(new Reply#(request.name()));
            }
"""
SOURCE = """package demo;

import org.pragmatica.aether.slice.annotation.Slice;
import org.pragmatica.lang.Promise;

@Slice public interface Hello {%s
    static Hello hello() {
        return new Hello() {%s};
    }
}
"""


def build_service(directory: Path) -> Path:
    """Write a JAR with the demo's coordinates, in which each route has its own method and types."""
    shutil.copytree(DEMO, directory, dirs_exist_ok=True)
    source = SOURCE % (_for_each_route(METHOD), _for_each_route(IMPLEMENTATION))
    (directory / "src/main/java/demo/Hello.java").write_text(source, "utf-8")
    routes = _for_each_route('handle# = "GET /route#/{name}"\n')
    (directory / "src/main/resources/demo/routes.toml").write_text(f"[routes]\n{routes}", "utf-8")
    command = ["mvn", "--batch-mode", "--quiet", "package"]
    subprocess.run(command, cwd=directory, stdout=sys.stderr, timeout=900, check=True)
    return directory / "target" / DEMO_JAR


def _for_each_route(template: str) -> str:
    return "".join(template.replace("#", str(number)) for number in ROUTES)
