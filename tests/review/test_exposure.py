"""The review reports a wider list of public routes or origins as new exposure, and a narrower one not."""

import json
from typing import Any

import pytest
import tomli_w
from edits import Example

from aether_infra.clouds import load_config_text
from aether_infra.config.summary import SUMMARY_OUTPUT, summarize_nodes
from aether_infra.review.changes import review_change
from aether_infra.review.exposure_changes import find_wider_lists
from aether_infra.review.plan import UNKNOWN, Outputs, Plan
from aether_infra.review.report import describe_review

ENVIRONMENT = {"FIRST": "https://first.example", "SECOND": "https://second.example"}


def summarize(**keys: Any) -> dict[str, str]:
    config = load_config_text(tomli_w.dumps({"cloud": {**keys, "aws": {}}}), environment=ENVIRONMENT)
    facts = summarize_nodes(config.aether_cluster(config.section("aws")), "image", {}, config)
    return {subject: str(fact) for subject, fact in facts.items()}


def list_additions(before: dict[str, str], after: dict[str, str]) -> str:
    plan = Plan([], outputs=Outputs({SUMMARY_OUTPUT: before} if before else {}, {SUMMARY_OUTPUT: after}))
    return "; ".join(
        each.message.partition(" adds ")[2].partition(". ")[0] for each in find_wider_lists(plan)
    )


@pytest.mark.parametrize(
    ("key", "old", "new", "added"),
    [
        ("public_routes", [], ["GET /items"], "GET /items"),
        ("public_routes", ["GET /items"], ["/items"], "* /items"),
        ("public_routes", ["GET /items"], ["GET /items/*"], "GET /items/*"),
        ("public_routes", ["GET /items/7"], ["GET /items/{id}"], "GET /items/{id}"),
        ("public_routes", ["/a/*"], ["GET /a/b", "GET /b", "GET /c"], "GET /b, GET /c"),
        ("public_routes", ["GET /items/{id}"], ["get /items/{key}/"], ""),
        ("public_routes", ["/items/*"], ["GET /items/{id}/*", "POST /items"], ""),
        ("public_routes", ["/a", "/b"], [], ""),
        (
            "cors_origins",
            ["https://a.example"],
            ["https://a.example", "http://a.example"],
            "http://a.example",
        ),
        ("cors_origins", ["https://a.example"], ["*"], "*"),
        ("cors_origins", ["*"], ["https://a.example", "${env:FIRST}"], ""),
        ("cors_origins", ["${env:FIRST}"], ["${env:SECOND}"], "an entry from an environment variable"),
        ("cors_origins", [], "${env:FIRST}", "an entry from an environment variable"),
        ("cors_origins", ["${env:FIRST}", "${env:SECOND}"], ["${env:SECOND}"], ""),
        ("cors_origins", ["${env:FIRST}"], ["https://first.example"], ""),
        ("cors_origins", ["https://first.example"], ["${env:FIRST}"], ""),
    ],
)
def test_names_only_what_the_old_list_did_not_allow(key: str, old: Any, new: Any, added: str) -> None:
    assert list_additions(summarize(**{key: old}), summarize(**{key: new})) == added


def test_a_new_cluster_reports_all_entries() -> None:
    assert list_additions({}, summarize(public_routes=["/a"], cors_origins=["*"])) == "* /a; *"


def test_the_summary_hides_entries_from_environment_variables() -> None:
    assert "first.example" not in json.dumps(summarize(cors_origins=["${env:FIRST}", "https://a.example"]))


@pytest.mark.parametrize(
    ("old", "new", "is_reported"),
    [("(hidden) 1", "(hidden) 2", True), ("(hidden) 1", UNKNOWN, True), ("(hidden) 1", "(hidden) 1", False)],
)
def test_a_changed_reference_may_be_wider(old: str, new: str, *, is_reported: bool) -> None:
    before, after = ({"cors_origins from a reference": each} for each in (old, new))
    assert bool(list_additions(before, after)) is is_reported


def report(old: dict[str, Any], new: dict[str, Any]) -> str:
    reviews = review_change(old, new).items()
    return "\n".join(line for name, review in reviews for line in describe_review(name, review))


@pytest.mark.further
@pytest.mark.parametrize(
    "name", ["kubernetes", *(pytest.param(each, marks=pytest.mark.emulated) for each in ("aws", "gcp-vm"))]
)
def test_both_directions_restart_the_nodes_but_only_one_warns(name: str) -> None:
    narrow, wide = (Example(name).render({"cloud.public_routes": [each]}) for each in ("GET /a", "/a/*"))
    widening = report(narrow, wide)
    assert "\n  public_routes: GET /a → * /a/*\n" in widening
    assert "\n  warning: new exposure: public_routes adds * /a/*. Matching routes" in widening
    assert "AETHER_INFRA" not in widening
    assert "exposure" not in report(wide, narrow)
    for old, new in ((narrow, wide), (wide, narrow)):
        findings = [each for review in review_change(old, new).values() for each in review.findings]
        assert "restart" in {each.effect for each in findings}
        assert not any(each.is_destructive for each in findings)
