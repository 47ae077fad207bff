"""A build is deployed once, and only when it has finished."""

import os
import shutil
from itertools import count
from math import ceil
from types import SimpleNamespace

import pytest
from demo_builds import JAR, build_demo, write_target

from aether_infra.dev import build_watcher as module
from aether_infra.dev.build_watcher import PATIENT_SECONDS, QUIET_SECONDS, Builds
from aether_infra.errors import ConfigError

NEW = build_demo("Howdy")


@pytest.fixture
def target(tmp_path):
    """A build of long ago. Two writes in a row can get the same time."""
    for path in write_target(tmp_path / "target").iterdir():
        os.utime(path, (0, 0))
    return tmp_path / "target"


@pytest.fixture(params=["directory", "files"])
def wait(request, target, monkeypatch):
    """Let some seconds pass, and return the JARs of the builds that have been found meanwhile."""
    clock = SimpleNamespace(now=0)
    monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: clock.now))
    builds = Builds([target] if request.param == "directory" else sorted(target.iterdir()))
    builds.read_first()

    def wait(seconds):
        found = []
        for _ in range(ceil(2 * seconds) + 1):
            if build := builds.poll():
                found += [each.content for each in build[1]]
            clock.now += 0.5
        return found

    return wait


def test_a_complete_build_is_found_soon_and_once(wait, target):
    assert wait(60) == []
    write_target(target, NEW)
    assert wait(QUIET_SECONDS) == [NEW]
    assert wait(60) == []


def test_a_build_that_has_replaced_only_some_files_gets_more_time(wait, target):
    (target / JAR).write_bytes(NEW)
    assert wait(PATIENT_SECONDS - 1) == []
    assert wait(1) == [NEW]


def test_a_jar_that_is_still_being_written_is_no_error(wait, target):
    for size in (1000, 2000, 3000):
        write_target(target, NEW[:size])
        assert wait(PATIENT_SECONDS - 1) == []
    write_target(target, NEW)
    assert wait(QUIET_SECONDS) == [NEW]


def test_a_jar_that_stays_incomplete_is_reported_once(wait, target):
    write_target(target, NEW[:1000])
    with pytest.raises(ConfigError, match="is not a JAR"):
        wait(PATIENT_SECONDS)
    assert wait(60) == []


def test_mvn_clean_is_no_build(wait, target, capsys):
    shutil.rmtree(target)
    assert wait(60) == []
    assert capsys.readouterr().err.count("Waiting for a build to write") == 1
    write_target(target, NEW)
    assert wait(QUIET_SECONDS) == [NEW]


def test_files_that_change_while_they_are_read_are_read_again(wait, target, monkeypatch):
    read_files, reads = module.read_files, count()

    def read_during_a_build(paths):
        build = read_files(paths)
        if next(reads) == 0:
            write_target(target, build_demo("Third", padding=b"longer"))
        return build

    monkeypatch.setattr(module, "read_files", read_during_a_build)
    write_target(target, NEW)
    assert wait(60) == [build_demo("Third", padding=b"longer")]


@pytest.mark.parametrize("leftover", ["blueprint", "version", "slice"])
def test_the_files_of_an_earlier_build_need_a_clean_one(leftover, target, monkeypatch):
    monkeypatch.setattr(module, "QUIET_SECONDS", 0)
    monkeypatch.setattr(module, "PATIENT_SECONDS", 0)
    builds = Builds([target])
    old = {
        "blueprint": builds.read_first()[0].with_id("com.example:demo:0.9.0").jar,
        "version": build_demo(changes={b"demo-hello:1.0.0": b"demo-hello:0.9.0"}),
        "slice": build_demo(changes={b"demo-hello:": b"demo-gone:"}),
    }
    (target / "old.jar").write_bytes(old[leftover])
    for read in (builds.poll, Builds([target]).read_first):
        with pytest.raises(ConfigError, match="run `mvn clean package`"):
            read()
    shutil.rmtree(target)
    write_target(target, NEW)
    assert builds.poll()[1][0].content == NEW


def test_an_empty_directory_needs_a_build(target, tmp_path):
    with pytest.raises(ConfigError, match="run mvn package"):
        Builds([target, tmp_path]).read_first()
