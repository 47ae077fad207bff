"""Builds applications with the events, schedules and streams of Aether 1.0.0-rc4. It needs Maven and the SDK."""

import os
import re
import shutil
import subprocess
import zipfile
from collections import defaultdict
from collections.abc import Mapping
from hashlib import sha256
from pathlib import Path

from bare_nodes import APPLICATION

from aether_infra.applications.packing import pack_jar

SOURCES = APPLICATION.with_name("features")
MANUAL = Path(__file__).parents[2] / "docs/rc4-features.md"
LIBRARIES = "".join(
    f"<dependency><groupId>org.pragmatica-lite.aether</groupId><artifactId>{name}</artifactId>"
    "<version>${aether.version}</version><scope>provided</scope></dependency>"
    for name in ("resource-api", "resource-interceptors", "resource-durable-entity")
)


def build(directory: Path, name: str, files: Mapping[str, str], version: str = "1.0.0") -> list[Path]:
    """Build an application from its files, by their paths below `src/main`. Returns the JARs."""
    project = directory / name
    # With BUILD_CACHE, repeated runs of a test skip Maven.
    key = sha256(repr([name, version, sorted(files.items())]).encode()).hexdigest()
    cached = Path(os.environ.get("BUILD_CACHE", directory), key)
    if cached.exists():
        return sorted(shutil.copytree(cached, project / "target").glob("*.jar"))
    for path, text in files.items():
        (project / "src/main" / path).parent.mkdir(parents=True, exist_ok=True)
        (project / "src/main" / path).write_text(text, "utf-8")
    pom = (
        (APPLICATION / "pom.xml").read_text("utf-8").replace("</dependencies>", LIBRARIES + "</dependencies>")
    )
    (project / "pom.xml").write_text(pom, "utf-8")
    environment = os.environ | {"MAVEN_OPTS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
    command = ["mvn", "--batch-mode", "--quiet", "package", f"-Dapplication={name}", f"-Drevision={version}"]
    subprocess.run(command, cwd=project, env=environment, check=True, timeout=600)
    shutil.copytree(project / "target", cached)
    return sorted(project.glob("target/*.jar"))


def read_sources(name: str) -> dict[str, str]:
    paths = (path for path in (SOURCES / name).rglob("*") if path.is_file())
    return {path.relative_to(SOURCES / name).as_posix(): path.read_text("utf-8") for path in paths}


def copy_subscriber(name: str) -> dict[str, str]:
    text = read_sources("club")["java/shop/mailer/Mailer.java"]
    return {
        f"java/shop/{name}/{name.title()}.java": text.replace("mailer", name).replace("Mailer", name.title())
    }


def build_club(directory: Path) -> list[Path]:
    """The publisher `orders`, and the subscribers `mailer` and `postal`."""
    return build(directory, "club", read_sources("club") | copy_subscriber("postal"))


def build_other(directory: Path) -> list[Path]:
    """Another application with the same tables, and the subscriber `ledger`."""
    common = {
        path: text for path, text in read_sources("club").items() if not re.search("orders|mailer", path)
    }
    return build(directory, "other", common | copy_subscriber("ledger"))


def build_journal(directory: Path) -> list[Path]:
    return build(directory, "journal", read_sources("journal"))


def build_manual(directory: Path) -> list[Path]:
    """The examples of the manual, with a route for each method that a test calls."""
    files: dict[str, str] = defaultdict(str)
    for path, text in re.findall(r"(?ms)^(?://|#) src/main/(\S+)\n(.*?)^```", MANUAL.read_text("utf-8")):
        files[path] += text
    for name, method in (("rates", "find"), ("clicks", "append")):
        routes = f'[security]\ndefault = "authenticated"\n[routes]\n{method} = "GET /{name}/{{text}}"\n'
        files[f"resources/shop/{name}/routes.toml"] = routes
    return build(directory, "shop", files)


class Till:
    """The builds of an application with two slices, whose responses name their build."""

    SLICES = ("counter", "prices")
    PLACEHOLDER = b"NAME OF THE BUILD"

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def build(self, version: str, name: str, *, mebibytes: int = 0) -> list[Path]:
        """Return the JARs of a build. With `mebibytes`, one slice gets that much incompressible data."""
        project = self._directory / version
        if not project.exists():
            build(project, "till", read_sources("till"), version)
        (project / name).mkdir(exist_ok=True)
        for jar in project.glob("till/target/*.jar"):
            with zipfile.ZipFile(jar) as file:
                files = {entry: file.read(entry) for entry in file.namelist() if not entry.endswith("/")}
            padded = name.encode().ljust(len(self.PLACEHOLDER))
            files = {entry: content.replace(self.PLACEHOLDER, padded) for entry, content in files.items()}
            if mebibytes and "prices" in jar.name:
                files["ballast"] = os.urandom(mebibytes * 2**20 - 2**17)
            (project / name / jar.name).write_bytes(pack_jar(files))
        return sorted((project / name).iterdir())
