"""Errors and forwarded requests between nodes, in Aether's real classes, with and without the web repairs."""

import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from repair_options import load_repairs

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
HIDDEN = (500, "Internal Server Error")


@pytest.fixture(scope="module", params=[True, False], ids=["repaired", "control"])
def is_repaired(request):
    return request.param


@pytest.fixture(scope="module")
def results(is_repaired, tmp_path_factory):
    directory = tmp_path_factory.mktemp("probe")
    (directory / "BetweenNodes.errors").write_text("404 .*NotFound.*\n", "utf-8")
    command = [find_jdk() / "bin/java", load_repairs(directory, without="" if is_repaired else "web,service")]
    command += ["-cp", f"{NODE_JAR}{os.pathsep}{directory}", Path(__file__).with_name("BetweenNodes.java")]
    return dict(re.findall(r"RESULT (\w+) (.+)", subprocess.check_output(command, text=True, timeout=300)))


def test_an_error_from_another_node_keeps_its_status_and_message(results, is_repaired):
    def read(name):
        problem = json.loads(results[name])
        return problem["status"], problem["detail"]

    if is_repaired:
        assert read("matched") == (404, "no such item")
        assert read("chosen") == (409, "the name is taken")
        assert read("unmatched") == read("of_aether") == read("forged") == HIDDEN
    else:
        assert read("matched") == (500, "Remote invocation failed: no such item")
        assert read("chosen")[0] == 500


def test_a_response_with_a_header_that_netty_rejects_becomes_500(results):
    assert results["valid_header"] == "302 [Location]"
    assert results["line_break"] == results["invalid_name"] == "500 [Content-Type]"


def test_a_forwarded_post_is_repeated_only_if_it_was_declined(results, is_repaired):
    repeated = "sent 2, answered"
    for method in ("GET", "POST", "PATCH"):
        expected = "sent 1, failed" if is_repaired and method != "GET" else repeated
        assert results[f"{method}_is_slow"] == results[f"{method}_leaves"] == expected
        assert results[f"{method}_declines"] == repeated
