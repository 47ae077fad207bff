"""The bundle is the same on every computer, and has what its sources say."""

import io
import os
import shutil
import subprocess
import sys
import tarfile
import time

import pytest
from attrs import evolve
from compile_java import JARS, SOURCE_DIGEST, find_jdk
from installation import create_repository, find_uv

from aether_infra.bundle import archive
from aether_infra.bundle.variables import generate_files

for_each_jar = pytest.mark.parametrize("jar", JARS, ids=lambda jar: jar.path.name)


def test_it_has_every_source_unchanged():
    with tarfile.open(fileobj=io.BytesIO(archive.pack_bundle())) as tar:
        packed = {entry.name: tar.extractfile(entry).read() for entry in tar}
    sources = {
        path.relative_to(archive.DIRECTORY).as_posix(): path.read_bytes().replace(b"\r\n", b"\n")
        for path in archive.SUPERVISOR.rglob("[!.]*.*")
    }
    generated = {f"supervisor/{name}": text.encode() for name, text in generate_files().items()}
    assert packed == sources | generated | {"repairs.jar": archive.REPAIRS_JAR.read_bytes()}


def test_another_computer_packs_the_same_bytes(tmp_path, monkeypatch):
    expected = archive.pack_bundle()
    for source in sorted(archive.SUPERVISOR.rglob("*.*"), reverse=True):
        copy = tmp_path / source.relative_to(archive.SUPERVISOR)
        copy.parent.mkdir(exist_ok=True)
        copy.write_text(source.read_text("utf-8"), "utf-8", newline="\r\n")
        copy.chmod(0o700)
        os.utime(copy, (86400, 86400))
    for stray in (".DS_Store", "._start.sh", ".start.sh.swp", "start.sh~", "start.sh.orig", "main/Thumbs.db"):
        (tmp_path / stray).write_bytes(b"\xff")
    monkeypatch.setattr(archive, "SUPERVISOR", tmp_path)
    monkeypatch.setattr(time, "time", lambda: 4e9)
    umask = os.umask(0o077)
    try:
        assert archive.pack_bundle.__wrapped__() == expected
    finally:
        os.umask(umask)


@pytest.mark.emulated
def test_the_wheel_packs_the_same_bundle(tmp_path):
    repository, installed = create_repository(tmp_path / "repository"), tmp_path / "installed"
    build = [find_uv(), "build", "--quiet", "--wheel", "--out-dir", tmp_path, repository]
    subprocess.run(build, check=True, timeout=300)
    shutil.unpack_archive(next(tmp_path.glob("*.whl")), installed, "zip")
    program = "from aether_infra.bundle import archive; print(archive.DIRECTORY, archive.digest_bundle())"
    printed = subprocess.check_output([sys.executable, "-c", program], cwd=installed, text=True, timeout=120)
    assert printed == f"{installed}/aether_infra/bundle {archive.digest_bundle()}\n"


@for_each_jar
def test_a_jar_was_built_from_the_present_sources(jar):
    assert jar.read_entries()[SOURCE_DIGEST] == jar.digest_sources(), "run `make java`"


@for_each_jar
def test_a_changed_java_source_is_noticed_without_a_jdk(jar, tmp_path):
    copy = evolve(jar, sources=shutil.copytree(jar.sources, tmp_path / "java"))
    assert copy.digest_sources() == jar.digest_sources()
    source = min(copy.sources.rglob("*.java"))
    source.write_bytes(source.read_bytes().replace(b"{", b"{;", 1))
    assert copy.digest_sources() != jar.digest_sources()


@pytest.mark.further
@pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")
@for_each_jar
def test_the_shipped_classes_are_those_of_their_sources(jar):
    outdated = dict(jar.build_entries(find_jdk()).items() ^ jar.read_entries().items())
    assert not list(outdated), "run `make java`"
