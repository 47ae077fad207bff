"""Real core nodes of Aether 1.0.0-rc4 form, heal and update without an outage.

`runtime/node/tests/` covers the same decisions without real nodes. The applications need Maven, and rc4's SDK.
"""

import json
import subprocess
import sys

import pytest
from bare_nodes import build_application
from cluster_scenarios import MARKS, NODE_JAR, NODE_RELEASE, run_steps
from feature_builds import Till, build_club, build_journal, build_other
from floods import build_work
from shop import build_shop
from shop_requests import ORIGIN, PUBLIC_ROUTES

from aether_infra.cluster.aether_versions import RC4_RELEASE

pytestmark = [
    pytest.mark.real,
    pytest.mark.weekly,
    *MARKS,
    pytest.mark.skipif(NODE_RELEASE != RC4_RELEASE, reason="needs a real 1.0.0-rc4 in AETHER_NODE_JAR"),
]
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4"
# All nodes share one host, and the optimizing compiler would take most of its CPU.
SHARED_HOST = "-XX:TieredStopAtLevel=1"


@pytest.fixture(scope="module")
def releases(tmp_path_factory):
    """The step that releases each of two applications."""
    steps = {}
    for name in ("ping", "pong"):
        directory = tmp_path_factory.mktemp(name) / f"{name}-1.0.0"
        directory.mkdir()
        for jar in build_application(tmp_path_factory.mktemp("build"), name, "1.0.0"):
            jar.copy_into(directory)
        steps[name] = f"release={directory}"
    return steps


@pytest.fixture
def write(tmp_path):
    """Synthesizes the file that `init` writes for AWS with some options."""

    def write_stack(name, *options, java=SHARED_HOST):
        directory = tmp_path / name
        directory.mkdir()
        init = ["init", "--cloud=aws", "--name=shop", "--region=eu-west-1", f"--image={IMAGE}", "--yes"]
        for arguments in ([*init, *options, *[f"--set=cloud.java_opts={java}"] * bool(java)], ["synth"]):
            command = [sys.executable, "-m", "aether_infra.cli", *arguments]
            subprocess.run(command, cwd=directory, check=True, timeout=300)
        return (directory / "cdktf.out/stacks/aws/cdk.tf.json").copy(tmp_path / f"{name}.json")

    return write_stack


@pytest.fixture
def scenario(subtests, releases, write):
    def run(*steps, stack=None):
        start = ["start", releases["ping"], "load", "write"]
        run_steps(subtests, "rejoining_cluster.py", stack or write("three"), *start, *steps, jar=NODE_JAR)

    return run


def test_every_killed_node_votes_again_and_no_other_notices(scenario):
    scenario("kill_leader=30", "kill_follower=10", "collide", "status")


def test_a_node_returns_with_an_empty_volume_and_after_it_has_frozen(scenario):
    scenario("empty", "freeze", "freeze_supervisor", "status")


def test_rolling_updates_fail_no_request(scenario):
    scenario("roll", "roll", "roll")


def test_a_cluster_grows_to_five_nodes_and_shrinks_again(scenario, write):
    three, five = write("three"), write("five", "--nodes=5")
    retiring = write("retiring", "--nodes=5", "--retiring_nodes=2")
    steps = [f"roll={five}", "restart_without_last", "roll", f"roll={retiring}", f"roll={three}", "delete=2"]
    scenario(*steps, "status", stack=three)


def test_restarts_of_all_nodes_restore_exactly_the_applications(scenario, releases):
    restarts = ["restart", "restart", "restart=empty"] * 3
    scenario(releases["pong"], *restarts[:3], "remove=pong", "restart=stale", *restarts[3:], "lose_quorum")


def test_a_worker_follows_releases_outlives_the_core_nodes_and_drains(subtests, releases, write, tmp_path):
    second = build_application(tmp_path / "build", "ping", "1.0.1")[0].parent.rename(tmp_path / "ping-1.0.1")
    journal, till = (
        build_journal(tmp_path)[0].parent,
        Till(tmp_path).build("1.0.0", "one", mebibytes=31)[0].parent,
    )
    stack = write("workers", "--set=cloud.worker_mode=standalone", "--set=applications.accept_data_loss=true")
    steps = ["start", releases["ping"], f"refuse={journal}", "load", f"release={second}", "rollback=ping"]
    steps += [f"schedule={till}", "status", "outlive", "leave"]
    run_steps(subtests, "worker_cluster.py", stack, *steps, jar=NODE_JAR)


def test_workers_add_capacity_and_come_and_go_without_a_failed_request(subtests, releases, write):
    steps = [
        "limit=2",
        "start",
        releases["ping"],
        "worker",
        "compare=0.25",
        "load",
        "vanish",
        "churn=10",
        "status",
    ]
    stack = write("workers", "--set=cloud.worker_mode=standalone")
    run_steps(subtests, "worker_cluster.py", stack, *steps, jar=NODE_JAR)


def test_the_manager_changes_the_workers_and_keeps_the_quorum(subtests, releases, write):
    steps = ["start", releases["ping"], "load", "operate", "autoscale", "keep_quorum"]
    stack = write("managed", "--staging", "--set=cloud.worker_mode=standalone")
    run_steps(subtests, "managed_cluster.py", stack, *steps, jar=NODE_JAR)


def test_partitions_and_dns_outages_end_by_themselves(scenario):
    scenario("partition=follower", "partition=leader", "partition=all", "lose_dns", "lose_dns=servfail")


def test_without_the_repairs_the_nodes_end_a_stall_by_themselves(scenario, write):
    omit = "-Daether-infra.repairs=omit=batch-ids,late-batches"
    scenario("stall", stack=write("unrepaired", java=f"{SHARED_HOST} {omit}"))


def test_the_staging_size_forms_ten_times_under_its_quota(subtests, releases, write):
    steps = ["limit=0.5", "start", releases["ping"], *["restart"] * 9]
    run_steps(subtests, "rejoining_cluster.py", write("staging", "--staging", java=""), *steps, jar=NODE_JAR)


def test_events_schedules_and_records_survive_all_but_a_restart_of_every_node(subtests, write, tmp_path):
    steps = []
    for name, build in {"club": build_club, "other": build_other, "journal": build_journal}.items():
        directory = build(tmp_path)[0].parent.rename(tmp_path / f"{name}-1.0.0")
        steps.append(f"release={directory}")
    stack = write("featured", "--set=orders.topic_name=orders", "--set=applications.accept_data_loss=true")
    faults = ["check", "kill_leader", "check", "kill_follower", "check", "roll", "check", "lose_data"]
    run_steps(subtests, "featured_cluster.py", stack, "start", *steps, "use", *faults, jar=NODE_JAR)


def test_without_its_repair_a_schedule_for_all_nodes_misses_some(subtests, write, tmp_path):
    directory = build_journal(tmp_path)[0].parent.rename(tmp_path / "journal-1.0.0")
    omit = "-Daether-infra.repairs=omit=every-node"
    stack = write("unscheduled", "--set=applications.accept_data_loss=true", java=f"{SHARED_HOST} {omit}")
    run_steps(
        subtests,
        "featured_cluster.py",
        stack,
        "start",
        f"release={directory}",
        "miss_schedules",
        jar=NODE_JAR,
    )


@pytest.fixture(scope="module")
def sell(tmp_path_factory):
    """The step that starts the traffic of `releasing_cluster.py`."""
    directory = tmp_path_factory.mktemp("till")
    for version in ("1.0.0", "1.0.1", "1.1.0-SNAPSHOT"):
        Till(directory).build(version, "first")
    return f"sell={directory}"


@pytest.mark.parametrize(("nodes", "workers", "count"), [(3, 1, 30), (5, 0, 10)])
def test_releases_and_rollbacks_fail_no_request_and_lose_no_event(
    subtests, write, sell, nodes, workers, count
):
    steps = ["start", *["worker"] * workers, sell, f"releases={count}", "close"]
    stack = write("till", f"--nodes={nodes}", "--set=cloud.worker_mode=standalone")
    run_steps(subtests, "releasing_cluster.py", stack, *steps, jar=NODE_JAR)


def test_large_jars_survive_new_nodes_and_a_restore(subtests, write, sell):
    steps = ["start", sell, "large=32", "close", "roll_back_on_new_nodes", "restore"]
    run_steps(subtests, "releasing_cluster.py", write("till"), *steps, jar=NODE_JAR)


def test_every_interrupted_release_ends_with_one_version(subtests, write, sell):
    faults = ["broken", "kill_cli=Starting", "kill_cli=Saving", "kill_releasing_leader", "large=32"]
    run_steps(subtests, "releasing_cluster.py", write("till"), "start", sell, *faults, "close", jar=NODE_JAR)


def test_without_its_repair_a_killed_node_fails_the_calls_of_the_others(subtests, write, sell):
    stack = write("remote", java=f"{SHARED_HOST} -Daether-infra.repairs=omit=local-calls")
    run_steps(subtests, "releasing_cluster.py", stack, "start", sell, "miss_follower", jar=NODE_JAR)


@pytest.fixture
def flood(subtests, write, tmp_path):
    def run(*steps, settings=(), java=SHARED_HOST):
        start = ["limit=0.5", "start", f"release={build_work(tmp_path)}", "write", "warm_up"]
        stack = write("flooded", "--staging", *settings, java=java)
        run_steps(subtests, "flooded_cluster.py", stack, *start, *steps, jar=NODE_JAR)

    return run


def test_floods_are_served_at_capacity_by_three_voters(flood):
    floods = [f"flood={task}x{factor}" for task in ("pool-200", "promise-40") for factor in (2, 4, 8)]
    flood(*floods, "withstand", "report")


def test_batch_jobs_and_healthy_loads_lose_no_request_on_three_nodes(flood):
    flood(
        "batch=pool-200", "batch=promise-40", "healthy", settings=["--set=cloud.max_concurrent_requests=1000"]
    )


def test_without_shedding_a_flood_costs_the_quorum(flood):
    flood("succumb", java=f"{SHARED_HOST} -Daether-infra.repairs=omit=shedding")


@pytest.mark.parametrize(
    ("step", "omitted"),
    [("keep_secrets", ""), ("leak_secrets", "omit=readers,bootstrap-key")],
    ids=["repaired", "control"],
)
def test_no_key_below_admin_reads_a_secret(step, omitted, subtests, releases, write):
    settings = [
        "--set=cloud.environment.PLANTED=planted-password",
        "--set=shop.url=https://shop:${env:PLANTED}@shop",
    ]
    stack = write("planted", *settings, java=f"{SHARED_HOST} -Daether-infra.repairs={omitted}")
    run_steps(subtests, "secretive_cluster.py", stack, "start", releases["ping"], step, jar=NODE_JAR)


def test_each_migration_runs_once_whatever_fails(subtests, releases, write):
    datasource = {
        "async_url": "postgresql://10.77.255.254:5432/shop?sslmode=disable",
        "username": "shop",
        "pool_config.min_connections": 1,
        "pool_config.max_connections": 1,
    }
    settings = [f"--set=database.async.{key}={value}" for key, value in datasource.items()]
    stack = write("database", *settings)
    builds = ",".join(step.removeprefix("release=") for step in releases.values())
    steps = ["correct", "repeat", "cut_everywhere", "rejoin_after_failure"]
    steps += ["kill_migrating_leader", "restart_without_database"]
    run_steps(
        subtests, "migrating_cluster.py", stack, f"open_database={builds}", "start", *steps, jar=NODE_JAR
    )


def test_every_node_keeps_the_routes_roles_tokens_and_cors(subtests, write, tmp_path):
    build_shop(tmp_path / "shop")
    tokens = {
        "security_mode": "jwt",
        "jwks_url": "https://10.77.255.254/jwks.json",  # the provider of `shop_cluster.py`
        "issuer": "login",
        "audience": "shop",
        "audience_claim": "client_id",
    }
    stack = write(
        "web",
        f"--set=cloud.public_routes={json.dumps(PUBLIC_ROUTES)}",
        f'--set=cloud.cors_origins=["{ORIGIN}"]',
        *(f"--set=app-http.{key}={value}" for key, value in tokens.items()),
    )
    steps = ["start", f"release_shop={tmp_path / 'shop/target'}", "ask_every_node"]
    run_steps(subtests, "shop_cluster.py", stack, *steps, jar=NODE_JAR)
