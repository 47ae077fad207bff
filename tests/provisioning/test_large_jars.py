"""`deploy` keeps the repairs while a JAR needs them. `test_remedies.py` has the same with real Terraform."""

import shlex
from collections.abc import Iterator
from contextlib import nullcontext
from unittest.mock import MagicMock, Mock

import application_api
import pytest
from application_api import Cluster

from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE, release_of_image
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.config.summary import SUMMARY_OUTPUT, Summary, summarize_nodes
from aether_infra.errors import BlockedError
from aether_infra.provisioning import large_jars
from aether_infra.remote.management_api import ManagementApi
from aether_infra.review.plan import Outputs, Plan
from configs import ROOT

SLICE = "com.example:demo-hello:1.0.0"
DEMO = [f"{ROOT}/apps/demo/{name}" for name in ("blueprint.toml", "demo-hello-1.0.0.jar")]
LIMIT = 7 * 2**20


def summarize(version: str = "1.0.0-alpha", *, repairs: bool = True) -> Summary:
    image = DEFAULT_IMAGE.replace("1.0.0-alpha", version)
    cluster = AetherCluster(name="shop", release=release_of_image(image), repairs=repairs)
    return {subject: str(fact) for subject, fact in summarize_nodes(cluster, image, {}).items()}


def plan(before: Summary, after: Summary) -> Plan:
    return Plan([], outputs=Outputs({SUMMARY_OUTPUT: before}, {SUMMARY_OUTPUT: after}))


def turn_off(*, allow_unknown: bool = False) -> None:
    section = load_config_text("[cloud.kubernetes]").sections["kubernetes"]
    large_jars.check_large_jars(
        section, plan(summarize(), summarize(repairs=False)), allow_unknown=allow_unknown
    )


@pytest.fixture
def aether() -> Cluster:
    return Cluster({"key": "ADMIN"}, storage="ok")


@pytest.fixture
def url(aether: Cluster, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The address of a cluster that runs the demo."""
    monkeypatch.setenv("AETHER_API_KEY", "key")
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0)
    with application_api.serve(aether) as url:
        monkeypatch.setattr(large_jars, "read_cluster", Mock())
        monkeypatch.setattr(large_jars, "open_access", MagicMock())
        monkeypatch.setattr(large_jars, "open_api", lambda _, key: nullcontext(ManagementApi(url, key)))
        assert run(["app", "deploy", *DEMO, "--url", url]) == 0
        yield url


def test_the_key_and_the_release_can_remove_them() -> None:
    default = summarize()
    for other in (summarize(repairs=False), summarize("1.0.0-rc4")):
        assert large_jars.removes_repairs(plan(default, other))
        assert not large_jars.removes_repairs(plan(other, default))
        assert not large_jars.removes_repairs(plan(other, other))
    assert not large_jars.removes_repairs(plan(default, default))


@pytest.mark.parametrize(
    ("stored", "had_repairs"),
    [
        ({"repairs": "yes", "web repairs": "yes", "service repairs": "yes"}, True),
        ({"repairs": "yes", "web repairs": "the nodes have no room for the web repairs"}, True),
        ({"repairs": "the nodes have no room for the repairs of Aether"}, False),
        ({"web repairs": "the repairs of Aether are off"}, False),
    ],
)
def test_a_summary_of_0_14_0_shows_whether_the_nodes_have_them(stored: Summary, *, had_repairs: bool) -> None:
    assert large_jars.removes_repairs(plan(stored, summarize(repairs=False))) == had_repairs
    assert not large_jars.removes_repairs(plan(stored, summarize()))


def test_a_large_jar_blocks_until_the_remedy_is_followed(aether: Cluster, url: str) -> None:
    aether.jars[SLICE] = bytes(LIMIT - 1)
    turn_off()
    aether.jars[SLICE] = bytes(LIMIT)
    with pytest.raises(BlockedError, match="example:demo") as refusal:
        turn_off(allow_unknown=True)
    deletion = shlex.split(refusal.value.remedies[0].steps[0])[1:4]
    assert run([*deletion, "--yes", "--url", url]) == 0
    turn_off()


@pytest.mark.usefixtures("url")
def test_a_previous_version_counts(aether: Cluster) -> None:
    aether.config["aether-infra.desired"] += ";previous g:shop:1 g:api:1 3 0 abc g:stored:1"
    aether.jars["g:stored:1"] = bytes(LIMIT)
    with pytest.raises(BlockedError, match="g:shop"):
        turn_off()


@pytest.mark.usefixtures("url")
@pytest.mark.parametrize("lost", ["jars", "config", "keys"])
def test_missing_evidence_blocks_unless_it_is_accepted(
    aether: Cluster, lost: str, capsys: pytest.CaptureFixture[str]
) -> None:
    getattr(aether, lost).clear()
    if lost == "config":
        aether.storage = ""
    with pytest.raises(BlockedError, match="sizes cannot be read"):
        turn_off()
    turn_off(allow_unknown=True)
    assert "warning: cannot check" in capsys.readouterr().err
