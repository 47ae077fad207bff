"""`max_concurrent_requests`: its settings, and what the supervisor tells the repairs and learns from them."""

import json
import tomllib

import pytest
from cdktf import App, TerraformStack, TerraformVariable, Testing

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.request_limit import LIMIT_VARIABLE, TIMEOUT_VARIABLE
from aether_infra.kubernetes import AetherWorkload

LIMITED = {LIMIT_VARIABLE: "8", "INTERVAL_SECONDS": "10"}


@pytest.mark.parametrize(
    ("settings", "properties"),
    [
        ({}, []),
        ({"max_concurrent_requests": 8}, ["request-timeout-seconds=65", "max-concurrent-requests=8"]),
        (
            {"max_concurrent_requests": 8, "idle_timeout_seconds": 240},
            ["request-timeout-seconds=245", "max-concurrent-requests=8"],
        ),
        ({"variables": {TIMEOUT_VARIABLE: "125"}}, ["request-timeout-seconds=125"]),
    ],
)
def test_java_gets_the_limit_and_its_timeout(shell, settings, properties):
    environment = AetherCluster(name="shop", **settings).environment("a:a:1", "a")
    commands = (
        "export JAVA_TOOL_OPTIONS=-Down; add_limit_options; exec_with_environment printenv JAVA_TOOL_OPTIONS"
    )
    options = shell(commands, "", environment).split()
    assert options == [*(f"-Daether-infra.{each}" for each in properties), "-Down"]
    assert tomllib.loads(environment["NODE_SETTINGS"])["app-http"]["port"] == 8070


@pytest.mark.parametrize("limit", [0, 5001, 1.5, True, "8"])
def test_a_cluster_rejects_an_invalid_limit(limit):
    with pytest.raises(ValueError, match="max_concurrent_requests must be an integer from 1 to 5000"):
        AetherCluster(name="shop", max_concurrent_requests=limit)


def test_none_does_not_turn_the_repairs_off():
    with pytest.raises(TypeError, match="'repairs' must be"):
        AetherCluster(name="shop", repairs=None)


def test_the_argument_needs_a_known_number_and_the_repairs():
    stack = TerraformStack(App(), "shop")
    unknown = TerraformVariable(stack, "limit").number_value
    for limit, arguments, message in (
        (8, {"repairs": False}, "needs the repairs"),
        (0, {}, "must be"),
        (unknown, {}, "must be known at synthesis"),
    ):
        rejected = TerraformStack(App(), "rejected")
        with pytest.raises(ValueError, match=f"max_concurrent_requests:? {message}"):
            AetherWorkload(rejected, "shop", image="my-node:1", max_concurrent_requests=limit, **arguments)
    timeout = {TIMEOUT_VARIABLE: "125"}
    AetherWorkload(stack, "shop", image=DEFAULT_IMAGE, max_concurrent_requests=8, environment=timeout)
    maps = json.loads(Testing.synth(stack))["resource"]["kubernetes_config_map_v1"].values()
    expected = timeout | {LIMIT_VARIABLE: "8"}
    assert any(expected.items() <= each.get("data", {}).items() for each in maps)


@pytest.mark.parametrize(
    ("changes", "accepts"),
    [
        pytest.param({"should_serve": "yes", "was_accepting": "false"}, True, id="serves"),
        pytest.param({}, True, id="drains"),
        pytest.param({"idle_seconds": 40}, False, id="has drained"),
        pytest.param({"idle_seconds": 40, "is_voter": "true"}, True, id="lacks one application"),
        pytest.param({"is_suspended": "yes"}, False, id="has stopped its slices"),
        pytest.param({"state": "dead"}, False, id="frozen"),
        pytest.param({"was_accepting": "false"}, False, id="has not recovered"),
        pytest.param({"has_joined": "no", "is_voter": "true"}, False, id="starts"),
    ],
)
def test_a_node_with_a_limit_accepts_requests_while_it_can_respond(shell, changes, accepts):
    commands = """
        accept_requests_if "$was_accepting"
        is_voting_member() { "$is_voter"; }
        accept_requests_if can_respond
        [ -e "$TMP/rejecting" ] || echo accepts
    """
    draining = {"should_serve": "no", "has_joined": "yes", "state": "connected", "is_suspended": "no"}
    draining |= {"idle_seconds": 30, "was_accepting": "true", "is_voter": "false"}
    assert shell(commands, environment=LIMITED, **draining | changes) == ("accepts\n" if accepts else "")


def test_a_node_without_a_limit_always_accepts_requests(shell):
    assert shell('accept_requests_if false; [ -e "$TMP/rejecting" ] || echo accepts') == "accepts\n"


@pytest.mark.parametrize(("result", "state"), [(0, "works"), (8, "works"), (4, "dead"), (124, "dead")])
def test_a_node_that_rejects_requests_still_counts_as_working(shell, result, state):
    commands = f"java=0; request() {{ return {result}; }}; is_working && echo works || echo dead"
    assert shell(commands) == f"{state}\n"


def test_shedding_is_a_problem_from_one_percent_of_the_recent_requests(shell):
    rounds = [
        ("500 0 400", 0),  # A new reporter cannot tell when these were shed.
        ("1500 0 409", 0),
        ("2500 0 419", 1),
        ("2500 0 419", 0),
        ("30 2 1", 0),  # a new process
    ]
    commands = """
        mkdir "$TMP/health"
        print_request_metrics
        while read -r next_counts; do
            echo "$next_counts" >"$TMP/request-counts"
            observe_requests
            flag_gauge shedding [ -e "$TMP/health/shedding" ]
        done
        print_request_metrics
    """
    output = shell(commands, "".join(f"{counts}\n" for counts, _ in rounds), repairs="on")
    assert output.replace("aether_infra_", "").splitlines() == [
        *(f"shedding {flag}" for _, flag in rounds),
        *("requests_total 30", "request_errors_total 2", "requests_shed_total 1"),
    ]


@pytest.mark.parametrize(("repairs", "metrics"), [("on", 3), ("off", 0)])
def test_only_a_node_with_the_repairs_reports_counts(shell, repairs, metrics):
    output = shell("reset_request_counts; observe_requests; print_request_metrics", repairs=repairs)
    assert [line.split()[1] for line in output.splitlines()] == ["0"] * metrics
