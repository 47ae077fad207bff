"""Builds the slices of `tests/integration/web/`, which needs Aether's SDK 1.0.0-alpha in Maven's local repository.

Its `jars/` has the result, so that a cluster needs no SDK. To update it, run this file.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).parents[2]
SHOP = ROOT / "tests/integration/web/shop"
JARS = SHOP.with_name("jars")
PAGE = ROOT / "docs/how-to/web-api.md"
ROUTERS = "META-INF/services/org.pragmatica.aether.http.adapter.SliceRouterFactory"
MAVEN = {
    "MAVEN_ARGS": "--batch-mode --quiet -Daether.version=1.0.0-alpha",
    "MAVEN_OPTS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
}


def run(command: str, directory: Path) -> None:
    subprocess.run(["sh", "-ec", command], cwd=directory, env=os.environ | MAVEN, check=True, timeout=900)


def build_project(name: str, directory: Path, files: Mapping[str, str]) -> list[Path]:
    """Build sources with the demo's POM, and return the JARs of the slices."""
    pom = (ROOT / "apps/demo/pom.xml").read_text("utf-8").replace(">demo<", f">{name}<")
    for path, text in {"pom.xml": pom, **files}.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(text, "utf-8")
    run("mvn package", directory)
    jars = directory.glob(f"target/{name}-[a-z]*-1.0.0.jar")
    return sorted(jars)


def build_shop(directory: Path) -> list[Path]:
    sources = filter(Path.is_file, SHOP.rglob("*"))
    files = {str(path.relative_to(SHOP)): path.read_text("utf-8") for path in sources}
    jars = build_project("shop", directory, files | {f"router/{ROUTERS}": "shop.legacy.LegacyRoutes\n"})
    router = "-C router META-INF -C target/classes shop/legacy/LegacyRoutes.class"
    run(f"jar --update --file target/shop-legacy-1.0.0.jar {router}", directory)
    return jars


def build_webhook(directory: Path) -> Path:
    """Follow the manual."""
    shutil.copytree(ROOT / "apps/demo", directory / "demo", ignore=shutil.ignore_patterns("target"))
    (directory / "demo/src/main/resources/demo/routes.toml").unlink()
    page = PAGE.read_text("utf-8")
    [(source, path)] = re.findall(r"(?s)```java\n(// (\S+)\n.*?)```", page)
    (directory / path).write_text(source, "utf-8")
    run("\n".join(re.findall(r"(?m)^\$ (.*)", page)), directory)
    return directory / "demo/target/demo-hello-1.0.0.jar"


def build_all(directory: Path) -> list[Path]:
    return [*build_shop(directory / "shop"), build_webhook(directory / "webhook")]


if __name__ == "__main__":
    with TemporaryDirectory() as work:
        for jar in build_all(Path(work)):
            sys.stdout.write(f"{shutil.copy(jar, JARS)}\n")
