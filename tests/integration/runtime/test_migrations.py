"""Migrations on a real node with each driver, beside controls without the repairs. It needs PostgreSQL and Maven."""

# ruff: noqa: S311 - seeded test data

import re
from contextlib import contextmanager
from random import Random

import pytest
from attrs import evolve
from bare_nodes import NEEDS_RC4, build_application
from cutting_proxy import run_proxy
from local_database import copy_jdbc_driver
from lone_node import ADMIN_KEY, run_lone_node
from migrating_shop import (
    FIRST_RELEASE,
    INTERRUPTED_RELEASE,
    OTHER_APPLICATION,
    SAMPLE_NOTES,
    SCRIPTS,
    WAIT,
    A,
    B,
    C,
    Shop,
    cut_after_record,
    describe_datasource,
    run_shop_database,
)
from random_sql import generate_statements, join_statements
from servers import wait_for

from aether_infra.applications import repository
from aether_infra.applications.instances import read_instances
from aether_infra.remote.management_api import ApiError, ManagementApi

pytestmark = [pytest.mark.real, pytest.mark.weekly, pytest.mark.timeout(1800), NEEDS_RC4]
CONCURRENT_INDEX = "CREATE INDEX CONCURRENTLY ON missing (id);"


@pytest.fixture(scope="module")
def servers():
    with run_shop_database() as database, run_proxy(database.port) as proxy:
        yield database, proxy


@pytest.fixture(scope="module")
def start(servers, tmp_path_factory):
    build = tmp_path_factory.mktemp("build")
    jars = {name: build_application(build, name) for name in ("ping", "pong")}
    driver = copy_jdbc_driver(build)
    address = f"127.0.0.1:{servers[1].port}"
    datasources = {
        "async": describe_datasource("async_url", address),
        "jdbc": describe_datasource("jdbc_url", address),
        "billing": describe_datasource("async_url", address, "billing"),
        "alone": describe_datasource("jdbc_url", address, options="&currentSchema=moved"),
        "before": describe_datasource("jdbc_url", address, options="&currentSchema=billing,public"),
    }

    @contextmanager
    def start(omit=""):
        home = tmp_path_factory.mktemp("node")
        with run_lone_node(home, omit=omit, tables={"database": datasources}, libraries=[driver]) as node:
            shop = Shop(ManagementApi.connect(node.url, ADMIN_KEY), *servers)
            for name, built in jars.items():
                (jar,) = (each for each in built if each.name == f"{name}-ping-1.0.0.jar")
                repository.upload(shop.api, jar.read_bytes(), evolve(shop, name=name).slice)
            yield shop

    return start


@pytest.fixture(scope="module")
def repaired(start):
    with start() as shop:
        yield shop


@pytest.fixture(scope="module")
def unrepaired(start):
    with start("migrations,migration-owners") as shop:
        yield shop


@pytest.fixture(autouse=True)
def empty_database(servers):
    Shop(None, *servers).reset()


@pytest.fixture(params=["async", "jdbc"])
def shop(repaired, request):
    return evolve(repaired, datasource=request.param)


def delete(shop):
    shop.api.write("DELETE", shop.api.routes.blueprint.format(f"com.example:{shop.name}:{shop.version}"))
    wait_for(lambda: not read_states(shop), "the slice to stop")


def read_states(shop):
    return set(read_instances(shop.api).get(shop.slice, {}).values())


def test_a_new_database_gets_each_script_once_wherever_the_connection_is_cut(shop):
    assert shop.cut_new_database_everywhere() > 50


def test_a_database_that_0_15_0_has_half_migrated_is_completed_wherever_the_connection_is_cut(shop):
    assert shop.cut_sample_everywhere() > 50


def test_the_baseline_the_repeatable_script_and_both_applications_of_0_15_0_keep_their_meaning(shop):
    other = evolve(shop, name="pong")
    shop.load_sample()
    assert (shop.migrate(FIRST_RELEASE), other.migrate(OTHER_APPLICATION)) == (True, True)
    assert shop.read_notes() == SAMPLE_NOTES
    assert other.migrate(OTHER_APPLICATION | {"V101__a": A})
    assert shop.migrate(INTERRUPTED_RELEASE)
    assert shop.read_notes() == f"{SAMPLE_NOTES}ade"
    delete(other)


def test_a_failed_script_leaves_the_database_as_0_15_0_had_written_it(shop):
    def dump():
        text = shop.database.run("pg_dump", "--inserts", "shop")
        return re.sub(r"(?m)^(\\(un)?restrict |SELECT pg_catalog.setval).*", "", text)

    shop.load_sample()
    before = dump()
    for mistake in ("SELECT typo", CONCURRENT_INDEX):
        assert not shop.migrate(FIRST_RELEASE | {"V4__d": A + mistake})
        assert shop.read_result().cause.startswith("V4__d.sql: ")
        assert dump() == before


def test_random_scripts_have_the_same_result_as_with_psql(shop):
    def dump():
        text = shop.database.run("pg_dump", "--no-owner", "--exclude-table=aether_schema_history", "shop")
        return re.sub(r"(?m)^\\(un)?restrict .*", "", text)

    scripts = [
        join_statements(Random(seed), generate_statements(Random(seed), f"t{seed}")) for seed in range(60)
    ]
    scripts += ["-- nothing yet", f"SAVEPOINT a; {A} ROLLBACK TO a; SELECT '{{}}'::jsonb ? 'a'"]
    assert shop.migrate({f"V{number}__a": text for number, text in enumerate(scripts, 1)}), shop.read_result()
    migrated = dump()
    shop.reset()
    shop.database.run_script(
        "\n;".join(f"BEGIN; {each.lstrip('\ufeff')}\n; COMMIT" for each in scripts).encode(), "shop"
    )
    assert migrated == dump()


def test_a_script_changes_neither_the_session_of_the_next_nor_its_own_record(shop):
    shop.sql("GRANT billing TO shop")
    changes = """
        CREATE SCHEMA IF NOT EXISTS moved;
        CREATE TEMPORARY TABLE aether_schema_history ();
        PREPARE leftover AS SELECT 1;
        DECLARE leftover CURSOR WITH HOLD FOR SELECT 1;
        DO $$ BEGIN EXECUTE 'SET search_path = moved'; EXECUTE 'SET ROLE billing'; END $$;
    """
    note = "INSERT INTO notes (note) SELECT current_user || ' ' || current_setting('transaction_isolation') || ';';"
    scripts = {
        "V1__a": changes,
        "V2__b": f"BEGIN ISOLATION LEVEL SERIALIZABLE; {note} {changes} COMMIT",
        "V3__c": note,
        "V4__d": "ALTER TABLE aether_schema_history SET SCHEMA moved",
    }
    assert shop.migrate(scripts), shop.read_result()
    assert shop.migrate(scripts | {"V5__e": A})
    assert shop.read_notes() == "shop serializable;shop read committed;a"
    assert shop.sql("SELECT count(*) FROM moved.aether_schema_history") == "5"
    shop.sql("REVOKE billing FROM shop")


@pytest.mark.parametrize(
    "change", ["CREATE SCHEMA shop", "CREATE SCHEMA moved; ALTER ROLE shop SET search_path = moved"]
)
@pytest.mark.parametrize("has_comment", [True, False])
def test_no_script_runs_again_when_the_path_changes(shop, change, has_comment):
    scripts = {"V1__a": A + change, "V2__b": B}
    assert shop.migrate(scripts)
    if not has_comment:
        shop.sql("COMMENT ON TABLE public.aether_schema_history IS NULL")
    assert shop.migrate(scripts | {"V3__c": C})
    assert (shop.read_notes(), shop.list_histories()) == ("abc", ["public"])


@pytest.mark.parametrize(
    ("datasource", "schema", "script"),
    [
        pytest.param("billing", "billing AUTHORIZATION billing", A, id="another user"),
        pytest.param("alone", "moved AUTHORIZATION shop", A, id="another path"),
        pytest.param("before", "billing AUTHORIZATION shop", B, id="other scripts"),
    ],
)
def test_the_history_of_another_datasource_stays_apart(repaired, datasource, schema, script):
    repaired.sql(f"CREATE SCHEMA {schema}")
    for further in ({}, {"V2__c": C}):
        assert repaired.migrate({"V1__a": A} | further)
        repaired.sql("GRANT ALL ON public.aether_schema_history TO PUBLIC")
        assert evolve(repaired, datasource=datasource).migrate({"V1__a": script} | further)
    assert repaired.read_notes() == ("aacc" if script == A else "abcc")
    assert len(repaired.list_histories()) == 2


def test_a_script_that_cannot_be_recorded_leaves_no_change(shop):
    accepted = {"V1__a": A, "R__r": B}
    assert shop.migrate(accepted)
    for scripts in (
        {"V1__a": C},
        {"R__r": C},
        {"R__other": C},
        {"V2__b": B, "V02__c": C},
        {"V2__b": B, "V2.1__c": C},
        {f"V2__{'x' * 257}": C},
        {"V2__c": C + "DROP TABLE aether_schema_history"},
        {"V2__c": C + "COPY notes (note) FROM stdin;\nd\n\\.\n"},
    ):
        assert not shop.migrate(accepted | scripts), scripts
        assert shop.read_result().cause
    assert shop.migrate(accepted | {"B1__all": C, "U1__a": C})
    assert shop.read_notes() == "ab"


def test_a_commit_halfway_still_needs_its_check_before_the_release(shop):
    assert not shop.migrate({"V1__a": f"{A} COMMIT; SELECT typo"})
    assert shop.read_notes() == "a"


def test_a_missing_datasource_fails_with_its_cause(repaired):
    missing = evolve(repaired, datasource="missing", name="pong", version="0.8.0")
    assert not missing.migrate(SCRIPTS)
    assert "database.missing" in missing.read_result().cause
    delete(missing)


def replace_a_running_release(shop):
    """Return the notes when the second release is reported as complete."""
    first = {"V1__a": A + WAIT}
    shop.request(first)
    shop.wait_for_sleeper()
    shop.request(first | {"V2__b": B})
    shop.open_gate()
    assert shop.wait_for_success()
    return shop.read_notes()


def test_a_release_that_overlaps_another_runs_its_own_scripts(shop):
    assert replace_a_running_release(shop) == "ab"


def test_a_second_node_waits_for_a_running_script(repaired, start):
    with start() as other:
        shops = [repaired, evolve(other, datasource="jdbc")]
        for shop in shops:
            shop.request({"V1__a": A + WAIT})
            shop.wait_for_sleeper()
        chunks = repaired.proxy.chunks
        wait_for(
            lambda: sum(b"pg_try_advisory" in each.data for each in chunks) > 2, "the second node to wait"
        )
        repaired.open_gate()
        assert [shop.wait_for_success() for shop in shops] == [True, True]
    assert repaired.sql("SELECT last_value FROM notes_id_seq") == "1"


def test_an_application_waits_for_its_migrations_and_another_for_its_turn(repaired):
    other = evolve(repaired, name="pong")
    other.request({"V1__a": A + WAIT})
    wait_for(lambda: read_states(other) == {"LOADED"}, "the slice to load")
    with pytest.raises(ApiError, match="already migrated"):
        repaired.request({"V2__b": B})
    repaired.open_gate()
    wait_for(lambda: read_states(other) == {"ACTIVE"}, "the slice to start")
    assert repaired.migrate({"V2__b": B})
    assert repaired.read_notes() == "ab"
    delete(other)


def replace_a_failed_release(shop):
    """Delete a release whose script has failed, and return the next one, which has no scripts."""
    failed = evolve(shop, name="pong", datasource="billing", version="0.9.0")
    assert not failed.migrate({"V1__a": "SELECT typo"})
    delete(failed)
    corrected = evolve(failed, version="1.0.1")
    corrected.request({})
    return corrected


def test_the_failure_of_a_deleted_release_holds_no_later_one(repaired):
    corrected = replace_a_failed_release(repaired)
    wait_for(lambda: read_states(corrected) == {"ACTIVE"}, "the slice to start")
    delete(corrected)


def test_without_the_repairs_a_deleted_release_holds_later_ones_and_other_applications(unrepaired):
    corrected = replace_a_failed_release(unrepaired)
    status = "/api/v1/schema/status/database.billing"
    wait_for(lambda: read_states(corrected) == {"LOADED"}, "the slice to load")
    assert unrepaired.api.fetch(status)["status"] == "FAILED"
    delete(corrected)
    with pytest.raises(ApiError, match="already migrated"):
        evolve(unrepaired, datasource="billing").request(SCRIPTS)


def test_without_the_repairs_a_script_runs_twice_after_a_cut(unrepaired):
    unrepaired.proxy.arm(cut_after_record(0))
    assert not unrepaired.migrate(SCRIPTS)
    assert unrepaired.migrate(SCRIPTS)
    assert unrepaired.read_notes() == "aaaab"


def test_without_the_repairs_a_cut_while_the_history_is_altered_fails_every_later_release(unrepaired):
    unrepaired.proxy.arm(lambda chunk: 0 if b"statements_completed" in chunk.data else None)
    assert [unrepaired.migrate(SCRIPTS) for _ in range(2)] == [False, False]


def test_without_the_repairs_an_overlapping_release_never_runs_its_scripts(unrepaired):
    assert replace_a_running_release(unrepaired) == "a"


def test_without_the_repairs_the_scripts_of_0_15_0_fail_because_of_their_baseline(unrepaired):
    unrepaired.load_sample()
    assert not unrepaired.migrate(FIRST_RELEASE)
    assert unrepaired.migrate({name: text for name, text in FIRST_RELEASE.items() if name != "B1__all"})


def test_a_script_that_an_unrepaired_node_has_half_run_fails_until_it_is_resolved(shop, unrepaired):
    """0.15.0 would take that node's row for a success."""
    assert not unrepaired.migrate({"V1__a": A, "V2__b": B + CONCURRENT_INDEX})
    assert shop.sql("SELECT status FROM aether_schema_history WHERE version = 2") == "FAILED"
    scripts = {"V1__a": A, "V2__b": B + CONCURRENT_INDEX, "V3__c": C}
    assert not shop.migrate(scripts)
    assert "V2__b.sql has run only in part" in shop.read_result().cause
    shop.sql("UPDATE aether_schema_history SET status = 'SUCCESS'")
    assert shop.migrate(scripts)
    assert shop.read_notes() == "abc"


def test_two_histories_reject_new_scripts_until_they_are_merged(shop, unrepaired):
    scripts = {"V1__a": A}
    assert shop.migrate(scripts)
    shop.sql("CREATE SCHEMA shop AUTHORIZATION shop")
    scripts["V2__b"] = B
    assert unrepaired.migrate(scripts)
    assert (shop.read_notes(), shop.list_histories()) == ("aab", ["public", "shop"])

    assert shop.migrate(scripts)
    scripts["V3__c"] = C
    assert not shop.migrate(scripts)
    shop.sql(shop.read_result().cause.partition("repeat the release: ")[2])
    assert shop.migrate(scripts)
    assert (shop.read_notes(), shop.list_histories()) == ("aabc", ["shop"])
