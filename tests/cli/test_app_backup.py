"""`aether-infra app backup` and `app restore`, between two fake clusters."""

import bz2
import gzip
import io
import lzma
import os
import random
import shutil
import sys
import tarfile
import tracemalloc
import zipfile
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stdout
from pathlib import Path

import application_api
import pytest
from attrs import evolve, frozen

from aether_infra.applications import session
from aether_infra.applications.backups import backup, backup_file
from aether_infra.applications.backups.backup_file import read_backup
from aether_infra.applications.desired import Entry, Record, Version
from aether_infra.applications.jars import Blueprint, base_of, read_blueprint, repository_path
from aether_infra.applications.packaging.package import EMPTY_JAR
from aether_infra.applications.renaming import original_jar
from aether_infra.cli import app_backup
from aether_infra.cli.main import run
from aether_infra.cluster.protocol import BUILD_MARK
from aether_infra.errors import ConfigError

SHOP, BLOG = "org.example:shop", "org.example:blog"
FILE = Path("backup.tar.gz")
COPY = Path("copy/applications")
SLICE = f"{SHOP}-web:1.0.0"
MIGRATIONS = {"schema/V001__tables.sql": b"CREATE TABLE", "schema/R__view.sql": b"CREATE VIEW"}


def build_jar(artifact: str, code: str = "", libraries: str = "") -> bytes:
    files = {
        "META-INF/MANIFEST.MF": f"Slice-Artifact: {artifact}\nSlice-Class: Factory\n",
        "META-INF/dependencies/Factory": f"[shared]\n{libraries}",
        "code": code,
    }
    with zipfile.ZipFile(buffer := io.BytesIO(), "w") as jar:
        for path, text in files.items():
            jar.writestr(zipfile.ZipInfo(path), text)
    return buffer.getvalue()


@frozen
class Cluster:
    fake: application_api.Cluster
    url: str

    def app(self, *arguments: object) -> int:
        return run(["app", *map(str, arguments), "--url", self.url])

    def deploy(
        self, name: str = SHOP, version: str = "1.0.0", files: dict[str, bytes] | None = None, **content: str
    ) -> bytes:
        artifact = f"{name}-web:{version}"
        jar = build_jar(artifact, **content)
        Path("slice.jar").write_bytes(jar)
        Path("blueprint.jar").write_bytes(
            Blueprint(f"{name}:{version}", {}, files or {}).with_slices({artifact: 2}).jar
        )
        assert self.app("deploy", "slice.jar", "blueprint.jar", "--stop-first") == 0
        return jar

    def deploy_with_other_tool(self, id_: str, artifact: str, **content: str) -> None:
        """Like a blueprint in TOML, which leaves no JAR at its id."""
        self.fake.jars[artifact] = build_jar(artifact, **content)
        self.fake.jars["blueprint"] = Blueprint(id_, {}, {}).with_slices({artifact: 3}).jar
        self.fake.deploy("blueprint")
        for _ in application_api.STATES:
            self.fake.slices()

    def adopt(self, id_: str) -> None:
        """Record another tool's blueprint, with the rows that `adopt-applications.awk` writes."""
        counts = [(id_, 0), *self.fake.blueprints[id_].items()]
        version = Version(id_, tuple(Entry(name, count, 0, "-", name) for name, count in counts))
        record = self.record.replace(base_of(id_), version, None)
        self.fake.config["aether-infra.desired"] = str(record)
        self.fake.config["aether-infra.applied"] = str(record.generation)

    def back_up(self) -> None:
        """Write the file, and unpack a copy of it."""
        assert self.app("backup", FILE) == 0
        with tarfile.open(FILE) as archive:
            archive.extractall(COPY.parent, filter="data")

    @property
    def running(self) -> set[bytes]:
        return {original_jar(each["jar"]) for each in self.fake.loaded.values()}

    @property
    def record(self) -> Record:
        return Record.parse(self.fake.config.get("aether-infra.desired", ""))


@contextmanager
def start_cluster() -> Iterator[Cluster]:
    fake = application_api.Cluster(
        {"admin-key": "ADMIN", "own-key": "OPERATOR", "client-key": "VIEWER"}, storage="ok"
    )
    with application_api.serve(fake) as url:
        yield Cluster(fake, url)


@pytest.fixture
def old(tmp_path, monkeypatch) -> Iterator[Cluster]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    monkeypatch.setattr(backup, "RETRY_SECONDS", 0.01)
    with start_cluster() as cluster:
        yield cluster


@pytest.fixture
def new() -> Iterator[Cluster]:
    with start_cluster() as cluster:
        yield cluster


def test_a_new_cluster_gets_all_applications_and_their_rollback_targets(old, new, monkeypatch):
    first, second, blog = old.deploy(code="first"), old.deploy(code="second"), old.deploy(BLOG)
    with monkeypatch.context() as patch:
        patch.setenv("AETHER_API_KEY", "own-key")
        old.back_up()
    assert FILE.stat().st_mode & 0o777 == 0o600
    assert new.app("restore", FILE) == 0
    assert (new.running, new.record.current) == ({second, blog}, old.record.current)

    restored = new.record
    assert new.app("restore", FILE, "--yes") == 0
    assert new.record == restored
    assert new.app("rollback", "shop") == 0
    assert new.running == {first, blog}


def test_a_backup_has_the_users_own_versions_and_jars(old, new, capsys):
    first, second = old.deploy(code="first"), build_jar(SLICE, "second")
    Path("slice.jar").write_bytes(second)
    assert old.app("deploy", "slice.jar", "blueprint.jar") == 0
    assert BUILD_MARK in str(old.record)
    assert old.app("list") == 0
    old.back_up()
    assert BUILD_MARK not in (COPY / "desired").read_text("utf-8")
    assert (COPY / repository_path(SLICE)).read_bytes() == second

    before = old.record
    assert old.app("restore", FILE, "--yes") == 0
    assert old.record == before
    assert new.app("restore", FILE) == 0
    assert new.running == {second}
    assert new.app("rollback", "shop") == 0
    assert new.running == {first}
    assert BUILD_MARK not in "".join(capsys.readouterr())


FORMS = [
    "first",
    "updated",
    "rebuilt",
    "rolled back",
    "staged",
    "maven",
    "taken over",
    "toml",
    "jar",
    "plain jar",
    "slice id",
]
"""How an application got into the record. In the last five, another tool has deployed it."""


def add_application(cluster: Cluster, name: str, form: str, rng: random.Random) -> None:
    id_, artifact = f"{name}:1.0.0", f"{name}-web:1.0.0"
    libraries = rng.choice(["", "org.pragmatica-lite:core:0.25.0\n"])
    for section in ("shared", "infra"):
        if rng.randrange(2):
            library = f"{name}-{section}:1.0.0"
            cluster.fake.jars[library] = build_jar(library)
            libraries += f"[infra]\n{library}" if section == "infra" else f"{library}\n"
    files = rng.choice([{}, MIGRATIONS, {"META-INF/resources.toml": b"[cache]"}])
    blueprint = Blueprint(id_, {}, files).with_slices({artifact: 3})
    if form in FORMS[-5:]:
        id_ = artifact if form == "slice id" else id_
        cluster.deploy_with_other_tool(id_, artifact, libraries=libraries)
        if form.endswith("jar"):
            cluster.fake.jars[id_] = blueprint.jar if form == "jar" else build_jar(id_)
        if rng.randrange(2):
            cluster.adopt(id_)
    elif form == "staged":
        called = f"{name}-called:1.0.0"
        cluster.fake.jars[called] = build_jar(called, libraries=libraries)
        cluster.deploy(name, files=MIGRATIONS, libraries=f"[slices]\n{called}")
    elif form == "maven":
        cluster.fake.maven[artifact] = build_jar(artifact, libraries=libraries)
        cluster.fake.settings["slice.repositories"] = f"[remote:{cluster.url}/maven]"
        cluster.deploy(name, files=files, libraries=libraries)
    else:
        cluster.deploy(name, files=files, libraries=libraries)
    if form in {"updated", "rebuilt", "rolled back", "taken over"}:
        cluster.deploy(
            name, "1.0.0" if form == "rebuilt" else "2.0.0", rng.choice([{}, MIGRATIONS]), code="second"
        )
    if form == "rolled back":
        assert cluster.app("rollback", name, "--stop-first") == 0


def read_contents(cluster: Cluster) -> set[bytes]:
    """The JARs that serve, the libraries, and the migrations and resources that the nodes would restore."""
    jars = cluster.fake.jars
    contents = cluster.running | {
        jar for name, jar in jars.items() if base_of(name).endswith(("-shared", "-infra"))
    }
    for id_ in cluster.fake.blueprints.keys() & jars.keys():
        with zipfile.ZipFile(io.BytesIO(jars[id_])) as jar:
            paths = [path for path in jar.namelist() if path.endswith((".sql", "resources.toml"))]
            contents |= {id_.encode() + jar.read(path) for path in paths}
    return contents


@pytest.mark.parametrize(
    "seed",
    [
        *range(len(FORMS)),
        *(
            pytest.param(seed, marks=[pytest.mark.emulated, pytest.mark.weekly])
            for seed in range(len(FORMS), 44)
        ),
    ],
)
def test_every_form_of_application_survives_a_round_trip(old, new, monkeypatch, seed):
    monkeypatch.setenv("MAVEN_USERNAME", "reader")
    monkeypatch.setenv("MAVEN_PASSWORD", "client-key")
    rng = random.Random(seed)  # noqa: S311
    form = FORMS[seed % len(FORMS)]
    add_application(old, SHOP, form, rng)
    if form != "maven":  # The nodes read only one repository.
        add_application(old, BLOG, rng.choice([each for each in FORMS if each != "maven"]), rng)
    old.back_up()
    contents, rollback_targets = read_contents(old), old.record.previous
    for cluster in (new, old):
        assert cluster.app("restore", FILE, "--yes", "--stop-first", "--repeatable-migrations=run") == 0
        assert read_contents(cluster) == contents
    new.back_up()
    assert read_backup(FILE).record.previous.keys() == rollback_targets.keys()
    for name in rollback_targets:
        assert [cluster.app("rollback", name, "--stop-first") for cluster in (old, new)] == [0, 0]
        assert read_contents(new) == read_contents(old) != contents


def test_a_version_that_already_runs_migrates_an_empty_database_without_a_restart(old, capsys):
    old.deploy()
    old.deploy(version="2.0.0", files=MIGRATIONS)
    old.back_up()
    before = old.record
    old.fake.schemas.clear()
    capsys.readouterr()
    assert old.app("restore", FILE, "--yes", "--repeatable-migrations=run") == 0
    assert old.fake.schemas == {"database": "COMPLETED"}
    assert evolve(old.record, generation=before.generation) == before
    assert "Stopping" not in capsys.readouterr().err


def test_a_changed_blueprint_with_the_id_of_its_slice_must_be_deleted_first(old, new, capsys):
    old.deploy_with_other_tool(SLICE, SLICE)
    new.deploy_with_other_tool(SLICE, SLICE, code="other")
    old.back_up()
    assert new.app("restore", FILE, "--yes") == 1
    remedy = capsys.readouterr().err.partition("First run: aether-infra app ")[2].splitlines()[0]
    assert new.app(*remedy.split(), "--yes") == 0
    assert new.app("restore", FILE) == 0
    assert new.running == old.running


def test_a_used_cluster_needs_a_confirmation_and_keeps_its_other_applications(old, new, capsys):
    saved = old.deploy()
    old.back_up()
    newer, blog = new.deploy(version="2.0.0"), new.deploy(BLOG)
    assert new.app("restore", FILE) == 2
    assert f"replace {SHOP}:2.0.0 with {SHOP}:1.0.0" in capsys.readouterr().err
    assert new.running == {newer, blog}
    assert new.app("restore", FILE, "--yes", "--stop-first") == 0
    assert f"{SHOP}:1.0.0  restored\n{BLOG}:1.0.0  kept" in capsys.readouterr().out
    assert new.running == {saved, blog}
    assert new.app("rollback", "shop") == 0
    assert new.running == {newer, blog}


def test_a_deployment_after_the_confirmation_is_not_replaced(old, new, monkeypatch, capsys):
    old.deploy()
    old.back_up()
    monkeypatch.setattr(app_backup, "_confirm", lambda *_: new.deploy(version="2.0.0"))
    assert new.app("restore", FILE) == 1
    assert "was deployed meanwhile" in capsys.readouterr().out
    assert new.record.current[SHOP].id == f"{SHOP}:2.0.0"


def test_an_application_that_fails_does_not_hold_up_the_others(old, new, capsys):
    shop, blog = old.deploy(libraries="org.example:json:1.0.0"), old.deploy(BLOG)
    old.back_up()
    new.fake.libraries["org.example:json"] = "org.example:json:2.0.0"
    assert new.app("restore", FILE) == 1
    assert f"{SHOP}:1.0.0  failed\n{BLOG}:1.0.0  restored" in capsys.readouterr().out
    assert new.running == {blog}
    new.fake.libraries.clear()
    assert new.app("restore", FILE, "--yes") == 0
    assert new.running == {shop, blog}


@pytest.mark.parametrize("choice", ["run", "skip"])
def test_repeatable_migrations_need_a_decision(old, new, capsys, choice):
    old.deploy(files=MIGRATIONS)
    old.deploy(version="1.1.0", files=MIGRATIONS)
    old.back_up()
    option = f"--repeatable-migrations={choice}"
    assert new.app("restore", FILE, "--yes") == 2
    assert option in capsys.readouterr().err
    assert not new.fake.jars
    assert new.app("restore", FILE, option) == 0
    assert new.fake.schemas == {"database": "COMPLETED"}
    assert any(b"R__view" in jar for jar in new.fake.jars.values()) == (choice == "run")


def test_libraries_come_with_their_slices(old, new):
    own, runtime = "org.example:json:1.0.0", "org.pragmatica-lite:core:0.25.0"
    old.fake.jars[own] = build_jar(own)
    old.deploy(libraries=f"{own}\n{runtime}")
    assert f" {own} 0 0 - {own}" in old.fake.config["aether-infra.desired"], "workers need it in the record"
    old.back_up()
    assert new.app("restore", FILE) == 0
    assert (new.fake.jars[own], new.fake.jars[runtime]) == (build_jar(own), EMPTY_JAR)


def test_a_larger_cluster_runs_the_slices_on_all_its_nodes(old, new, monkeypatch):
    old.deploy()
    old.back_up()
    monkeypatch.setattr(application_api, "NODES", (*application_api.NODES, "node-4", "node-5"))
    assert new.app("restore", FILE) == 0
    assert read_blueprint(new.fake.jars[f"{SHOP}:1.0.0"]).instances == {SLICE: 5}


@pytest.mark.parametrize("is_reachable", [True, False])
def test_a_jar_from_a_maven_repository_is_included_if_it_can_be_downloaded(
    old, new, capsys, monkeypatch, is_reachable
):
    monkeypatch.setenv("MAVEN_USERNAME", "reader")
    monkeypatch.setenv("MAVEN_PASSWORD", "client-key")
    old.fake.maven[SLICE] = new.fake.maven[SLICE] = build_jar(SLICE)
    old.fake.settings["slice.repositories"] = (
        f"[remote:{old.url}/maven]" if is_reachable else "[remote:central]"
    )
    jar = old.deploy()
    old.back_up()
    if not is_reachable:
        assert f"the backup lacks {SLICE}" in capsys.readouterr().err
        assert new.app("restore", FILE) == 1
        assert "[slice] repositories" in capsys.readouterr().err
        new.fake.settings = old.fake.settings
    assert new.app("restore", FILE) == 0
    assert new.running == {jar}


def test_a_jar_that_maven_withholds_is_a_warning_and_a_lost_one_an_error(old, monkeypatch, capsys):
    monkeypatch.setenv("MAVEN_USERNAME", "reader")
    monkeypatch.setenv("MAVEN_PASSWORD", "client-key")
    monkeypatch.setattr(backup, "RETRY_SECONDS", 300)
    old.deploy_with_other_tool(f"{SHOP}:1.0.0", SLICE)
    del old.fake.jars[SLICE]
    assert old.app("backup", FILE) == 1
    old.fake.settings["slice.repositories"] = f"[remote:{old.url}/maven]"
    old.back_up()
    assert f"the backup lacks {SLICE}" in capsys.readouterr().err


def test_a_library_that_differs_or_is_lost_gives_a_warning(old, capsys):
    library = "org.example:cache:1.0.0"
    old.fake.jars[library] = build_jar(library)
    old.deploy(libraries=f"[infra]\n{library}")
    old.back_up()
    old.fake.jars[library] = other = build_jar(library, "other")
    assert old.app("restore", FILE, "--yes") == 0
    assert f"keeps its library {library}" in capsys.readouterr().err
    assert old.fake.jars.pop(library) == other
    old.back_up()
    assert f"lacks the library {library}" in capsys.readouterr().err
    old.app("restore", FILE, "--yes")
    assert f"needs {library}, which neither" in capsys.readouterr().err


def test_another_kind_of_archive_is_named(old):
    old.deploy()
    old.back_up()
    Path("backup.xz").write_bytes(lzma.compress(FILE.read_bytes()))
    Path("backup.bzip2").write_bytes(bz2.compress(FILE.read_bytes()))
    with zipfile.ZipFile("backup.zip", "w") as archive:
        archive.write(FILE)
    for suffix, message in {"xz": "with xz", "bzip2": "with bzip2", "zip": "unzip it"}.items():
        with pytest.raises(ConfigError, match=message):
            read_backup(Path(f"backup.{suffix}"))
    shutil.unpack_archive("backup.zip", "unzipped")
    assert read_backup("unzipped" / FILE) == read_backup(FILE)


def test_a_copy_of_the_data_directory_is_read_in_each_usual_form(old):
    old.deploy()
    old.back_up()
    (COPY / "desired.part").write_text("9;cur")
    shutil.copytree(COPY, "efs/aws-backup-restore_2026/node-1/applications")
    archives = [shutil.make_archive("inner", "tar", COPY), shutil.make_archive("outer", "gztar", "efs")]
    for path in (COPY, COPY.parent, "efs", *archives):
        assert read_backup(Path(path)) == read_backup(FILE)
    shutil.copytree(COPY, "efs/aws-backup-restore_2026/node-2/applications")
    with pytest.raises(ConfigError, match=r"several copies: .*node-1.*node-2"):
        read_backup(Path("efs"))


@pytest.mark.parametrize("has_blueprint_jar", [True, False])
def test_format_1_is_restored(old, new, has_blueprint_jar):
    jar = old.deploy(files={"schema/V001__tables.sql": b"CREATE TABLE"})
    old.back_up()
    (COPY / "desired").unlink()
    (COPY / "deployed").write_text(f"slice {SLICE}\nblueprint {SHOP}:1.0.0\n")
    if not has_blueprint_jar:
        (COPY / repository_path(f"{SHOP}:1.0.0")).unlink()
    assert new.app("restore", COPY) == 0
    assert (new.running, bool(new.fake.schemas)) == ({jar}, has_blueprint_jar)
    (COPY / repository_path(SLICE)).write_bytes(jar[:-30])
    assert new.app("restore", COPY, "--yes") == 2


def test_a_damaged_copy_gets_all_its_problems_listed_and_changes_nothing(old, new, capsys):
    old.deploy(BLOG)
    old.deploy()
    old.back_up()
    (COPY / repository_path(SLICE)).write_bytes(build_jar(SLICE, "other"))
    (COPY / repository_path(f"{SHOP}:1.0.0")).unlink()
    assert new.app("restore", COPY) == 2
    error = capsys.readouterr().err
    assert "shop-1.0.0.jar: is missing" in error
    assert "shop-web-1.0.0.jar: is damaged" in error
    assert not new.fake.jars | new.fake.config


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("desired", "", "lists no application"),
        ("desired", "7\n", "lists no application"),
        ("desired", "7;current a.b:c:1.0.0\n", "is damaged"),
        ("desired", "7;current a.b:c:1.0.0 a.b:d:1.0.0 3 0 - a.b:d:1.0.0\n", "is damaged"),
        ("deployed", "slice a.b:d:1.0.0\n", "is damaged"),
        ("deployed", "slice a.b:d:1.0.0\nblueprint a.b:c:1.0.1", "is damaged"),
        ("deployed", "slice ../d\nblueprint a.b:c:1.0.0\n", "is damaged"),
        ("other", "", "has no record"),
    ],
)
def test_an_invalid_record_is_rejected(tmp_path, name, text, message):
    (tmp_path / name).write_text(text)
    with pytest.raises(ConfigError, match=message):
        read_backup(tmp_path)


def test_random_damage_to_an_archive_is_rejected_or_harmless(old):
    old.deploy()
    old.back_up()
    intact, packed, rng = read_backup(FILE), FILE.read_bytes(), random.Random(1)  # noqa: S311
    plain = gzip.decompress(packed)
    variants = [plain[:end] for end in range(0, len(plain), tarfile.BLOCKSIZE // 2)]
    for position in rng.sample(range(len(packed)), 100):
        variants += [packed[:position], packed[:position] + rng.randbytes(1) + packed[position + 1 :]]
    rejected = 0
    for content in variants:
        FILE.write_bytes(content)
        try:
            assert read_backup(FILE) == intact
        except ConfigError:
            rejected += 1
    assert rejected > 200


def test_an_oversized_backup_is_neither_written_nor_read(old, monkeypatch, capsys):
    old.deploy(code="0" * 2**20)
    old.back_up()
    monkeypatch.setattr(backup_file, "MAX_MIB", 1)
    assert [old.app("backup", FILE), old.app("restore", FILE), old.app("restore", COPY)] == [1, 2, 2]
    assert capsys.readouterr().err.count(" 1 MiB") == 3


def test_a_small_file_needs_little_memory(tmp_path):
    path = tmp_path / "backup.tar.gz"
    path.write_bytes(gzip.compress(b"text"))
    tracemalloc.start()
    try:
        assert run(["app", "restore", str(path)]) == 2
        assert tracemalloc.get_traced_memory()[1] < 100 * 2**20
    finally:
        tracemalloc.stop()


def test_a_backup_starts_again_if_a_deployment_overtakes_it(old, monkeypatch):
    old.deploy()
    download = backup.download

    def deploy_first(*arguments):
        monkeypatch.setattr(backup, "download", download)
        old.deploy(version="2.0.0")
        return download(*arguments)

    monkeypatch.setattr(backup, "download", deploy_first)
    old.back_up()
    assert read_backup(FILE).record == old.record


def test_a_lost_rollback_target_does_not_prevent_a_backup(old, capsys):
    old.deploy()
    old.deploy(version="2.0.0")
    del old.fake.jars[SLICE]
    old.back_up()
    assert "lacks the rollback target" in capsys.readouterr().err
    assert not read_backup(FILE).record.previous


def test_a_failed_backup_keeps_the_last_one(old, new, monkeypatch, capsys):
    def fill_disk(_descriptor: int) -> None:
        raise OSError(28, "No space left on device")

    def assert_fails(cluster: Cluster, reason: str) -> None:
        assert cluster.app("backup", FILE) == 1
        assert reason in capsys.readouterr().err
        assert (FILE.read_bytes(), {*Path().iterdir()}) == before

    old.deploy()
    old.back_up()
    library = "org.example:json:1.0.0"
    old.fake.jars[library] = build_jar(library)
    old.deploy(BLOG, libraries=library)
    before = (FILE.read_bytes(), {*Path().iterdir()})
    monkeypatch.setattr(backup, "RETRY_SECONDS", 300)
    monkeypatch.setattr(os, "fsync", fill_disk)
    assert_fails(new, "has no applications")
    assert_fails(old, "No space left")
    monkeypatch.setattr(os, "fsync", lambda descriptor: os.ftruncate(descriptor, 100))
    assert_fails(old, "the disk returns other data")
    old.fake.jars[library] = b"<html>Sign in</html>"
    assert_fails(old, "json-1.0.0.jar: is damaged")
    old.fake.jars[SLICE] = build_jar(SLICE, "other")
    assert_fails(old, "does not have the recorded JAR")
    old.fake.config["aether-infra.lock.other"] = "hold 1 10"
    assert_fails(old, "a deployment is in progress")


def test_a_backup_overwrites_no_other_kind_of_file(old):
    old.deploy()
    old.back_up()
    Path("aether.toml").write_text("[cloud]")
    Path("shop.sql.gz").write_bytes(gzip.compress(b"CREATE TABLE orders"))
    with tarfile.open("volume.tar.gz", "w:gz") as archive:
        archive.add(COPY / "desired", "applications/desired")
        archive.add("shop.sql.gz")
    with tarfile.open("build.tar.gz", "w:gz") as archive:
        archive.add("slice.jar", "applications/slice.jar")
    for path in map(Path, ["aether.toml", "shop.sql.gz", "volume.tar.gz", "build.tar.gz"]):
        before = path.read_bytes()
        assert (old.app("backup", path), path.read_bytes()) == (2, before)
    assert old.app("backup", "missing/backup.tar.gz") == 2


def test_a_backup_replaces_an_empty_file_and_an_earlier_backup(old):
    FILE.touch()
    for name in (SHOP, BLOG):
        old.deploy(name)
        assert old.app("backup", FILE) == 0
        assert read_backup(FILE).record == old.record


def test_a_dash_is_standard_output_and_input(old, new, monkeypatch):
    jar = old.deploy()
    reader, writer = os.pipe()
    with os.fdopen(writer, "w") as output, redirect_stdout(output):
        assert old.app("backup", "-") == 0
    with os.fdopen(reader) as pipe:
        monkeypatch.setattr(sys, "stdin", pipe)
        assert new.app("restore", "-", "--config", "-") == 2
        assert new.app("restore", "-") == 0
        assert new.app("restore", "-", "--yes") == 2, "the pipe is empty now"
    assert new.running == {jar}
    assert not Path("-").exists()
    assert old.app("backup", "./-") == 0
    assert read_backup(Path("-")).record == old.record


def test_a_backup_to_a_closed_pipe_fails(old, capsys):
    old.deploy()
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer, "w") as output, redirect_stdout(output):
        assert old.app("backup", "-") == 1
    assert "is incomplete: Broken pipe" in capsys.readouterr().err


@pytest.mark.parametrize(("command", "stream"), [("backup", "stdout"), ("restore", "stdin")])
def test_a_dash_is_rejected_on_a_terminal(old, capsys, monkeypatch, command, stream):
    monkeypatch.setattr(getattr(sys, stream), "isatty", lambda: True)
    assert old.app(command, "-") == 2
    assert "is a terminal" in capsys.readouterr().err
