"""A repacked JAR has the same files, and shares its chunks with other builds."""

import io
import shutil
import subprocess
import zipfile

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from library_jars import MIB, build_slice, count_new_chunks, list_library, read_files

from aether_infra.applications.jars import read_slice
from aether_infra.applications.packaging.layout import repack, size_without_gaps
from aether_infra.applications.renaming import rename_slice
from aether_infra.applications.repository import checksum

LIBRARIES = list_library("org/first", 3) | list_library("org/second", 3)
SMALL = list_library("org/small", 1, file_bytes=MIB // 4)


@pytest.fixture(scope="module")
def first():
    return repack(build_slice("1.0.0", LIBRARIES))


@settings(max_examples=15, derandomize=True, deadline=None)
@given(
    st.dictionaries(st.text("aZ/$.é語", min_size=1).map("{}.class".format), st.binary()),
    st.sampled_from([zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED]),
    st.sampled_from([b"", b"#!/bin/sh\n"]),
)
def test_the_files_stay_the_same(files, method, prefix):
    jar = prefix + build_slice("1.0.0", SMALL | files | {"empty/": b""}, method=method)
    repacked = repack(jar)
    assert repacked != jar
    assert read_files(repacked) == read_files(jar)
    assert repack(repacked) == repacked
    assert size_without_gaps(repacked) <= len(jar)


def test_the_bytes_depend_on_neither_the_order_nor_the_time_nor_our_version(first):
    assert repack(build_slice("1.0.0", dict(reversed(LIBRARIES.items())), year=2030)) == first
    assert checksum(first) == "3a0d859fe61f9bc242f084eb64bd1466cb2c7539"


def test_nothing_is_compressed_again(monkeypatch):
    jar = build_slice("1.0.0", SMALL, method=zipfile.ZIP_DEFLATED)
    monkeypatch.delattr("zlib.compressobj")
    assert repack(jar) != jar


def test_a_release_with_more_classes_has_two_new_chunks(first):
    second = build_slice("1.0.1", {"com/example/store/New.class": bytes(5000)} | LIBRARIES, year=2030)
    assert count_new_chunks(second, build_slice("1.0.0", LIBRARIES)) > 100
    assert count_new_chunks(repack(second), first) == 2


def test_another_library_leaves_most_chunks_of_the_others(first):
    second = repack(build_slice("1.0.1", LIBRARIES | list_library("org/added", 0.1)))
    assert count_new_chunks(second, first) < count_new_chunks(second, b"") / 4


def test_a_renamed_slice_shares_the_libraries_and_their_part_of_the_directory(first):
    renamed = rename_slice(first, "-build", {})
    assert read_slice(renamed, "com.example:shop-web:1.0.0-build")
    assert count_new_chunks(renamed, first) == 2


def test_a_jar_has_fewer_gaps_or_none_if_it_would_not_fit(first):
    jar = build_slice("1.0.0", LIBRARIES)
    assert len(jar) < len(repack(jar, len(first) - 1)) < len(first) < 1.1 * len(jar)
    assert repack(jar, len(jar)) == jar


def test_a_jar_with_few_libraries_stays_as_it_is():
    jar = build_slice("1.0.0", list_library("org/small", 0.3))
    assert repack(jar) == jar


def test_a_jar_with_two_files_of_one_name_stays_as_it_is():
    stream = io.BytesIO(build_slice("1.0.0", SMALL))
    with zipfile.ZipFile(stream, "a") as archive, pytest.warns(UserWarning, match="Duplicate"):
        archive.writestr(min(SMALL), b"other")
    assert repack(stream.getvalue()) == stream.getvalue()


def test_a_jar_with_a_damaged_header_stays_as_it_is():
    before, _, after = build_slice("1.0.0", SMALL).rpartition(b"PK\3\4")
    assert repack(before + bytes(4) + after) == before + bytes(4) + after


@pytest.mark.emulated
@pytest.mark.skipif(not shutil.which("javac"), reason="needs a JDK")
def test_the_readers_of_aether_find_every_file(tmp_path):
    source = """public class Read { public static void main(String[] paths) throws Exception {
        for (var path : paths) {
            var jar = new java.util.jar.JarFile(path);
            var loader = new java.net.URLClassLoader(new java.net.URL[] {new java.io.File(path).toURI().toURL()}, null);
            System.out.println(jar.getManifest().getMainAttributes().getValue("Slice-Artifact"));
            System.out.println(jar.size());
            for (var entry : java.util.Collections.list(jar.entries())) {
                var crc = new java.util.zip.CRC32();
                crc.update(loader.getResourceAsStream(entry.getName()).readAllBytes());
                if (crc.getValue() != entry.getCrc()) throw new Error(entry.getName());
            }
        }
    }}"""
    artifact = "com.example:shop-web:1.0.0"
    jar = repack(build_slice("1.0.0", LIBRARIES | {"é.txt": b"text"}, method=zipfile.ZIP_DEFLATED))
    files = {
        "Read.java": source.encode(),
        "a.jar": jar,
        "b.jar": rename_slice(jar, "-build", {}),
    }
    for name, content in files.items():
        (tmp_path / name).write_bytes(content)
    output = subprocess.check_output(["java", "-Xlog:disable", *files], cwd=tmp_path, text=True, timeout=120)
    count = str(len(read_files(jar)))
    assert output.split() == [artifact, count, f"{artifact}-build", count]
