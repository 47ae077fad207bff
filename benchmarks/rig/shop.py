"""Builds the service in `benchmarks/shop/` once with Maven, and derives its releases from that build."""

import hashlib
import os
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from rig import ROOT

PROJECT = ROOT / "benchmarks/shop"
MAVEN_OPTS = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
"""So short a build gains nothing from the optimizing compiler."""
OWN_ENTRIES = ("shop/", "META-INF/", "slice-deps.properties")


def version_of(number: int) -> str:
    """The version of a release. All have the same length, so a class stays valid when its version is replaced."""
    return f"1.0.{7000 + number}"


def build_release(number: int, sdk: str, cache: Path, *, is_broken: bool) -> list[Path]:
    """The JARs of a release, which has changed code and one more migration. A broken one throws when it starts."""
    sources = {
        str(path.relative_to(PROJECT)): path.read_bytes()
        .replace(b"@VERSION@", version_of(0).encode())
        .replace(b"@SDK@", sdk.encode())
        for path in sorted(filter(Path.is_file, PROJECT.rglob("*")))
    }
    build = cache / hashlib.sha256(repr(sources).encode()).hexdigest()[:12]
    jars = _fill_once(build / "maven", partial(_run_maven, sources))
    name = f"{version_of(number)}-broken" if is_broken else version_of(number)
    return _fill_once(build / name, partial(_derive, jars, number, is_broken=is_broken))


def _fill_once(target: Path, fill: Callable[[Path], None]) -> list[Path]:
    """Return the JARs in a cached directory. `fill` writes them to `target/` in the directory that it gets."""
    if not target.exists():
        print(f"Building {target}", file=sys.stderr)
        target.parent.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=target.parent) as directory:
            fill(Path(directory))
            Path(directory, "target").rename(target)
    return sorted(target.glob("*.jar"))


def _run_maven(sources: Mapping[str, bytes], directory: Path) -> None:
    _write_files(sources, directory)
    environment = os.environ | {"MAVEN_OPTS": f"{MAVEN_OPTS} {os.environ.get('MAVEN_OPTS', '')}"}
    command = ["mvn", "--batch-mode", "--quiet", "package"]
    subprocess.run(command, cwd=directory, env=environment, stdout=sys.stderr, timeout=900, check=True)


def _derive(jars: list[Path], number: int, directory: Path, *, is_broken: bool) -> None:
    """Unlike Python's `zipfile`, `zip` replaces some entries without compressing the others again."""
    built, version = version_of(0), version_of(number)
    (directory / "target").mkdir()
    for jar in jars:
        with zipfile.ZipFile(jar) as archive:
            own = {name: archive.read(name) for name in archive.namelist() if name.startswith(OWN_ENTRIES)}
        changed = {
            name: data.replace(built.encode(), version.encode()).replace(
                b"broken: 0", b"broken: %d" % is_broken
            )
            for name, data in own.items()
            if built.encode() in data
        }
        if "META-INF/blueprint.toml" in own:
            for each in range(2, number + 2):
                changed[f"schema/V{each:03}__table_{each}.sql"] = b"CREATE TABLE table_%d (id text);\n" % each
        _write_files(changed, directory)
        copy = shutil.copyfile(jar, directory / "target" / jar.name.replace(built, version))
        subprocess.run(["zip", "--quiet", copy, *changed], cwd=directory, timeout=60, check=True)


def _write_files(files: Mapping[str, bytes], directory: Path) -> None:
    for name, data in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(data)
