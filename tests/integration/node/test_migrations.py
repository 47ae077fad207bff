"""Migrations on real nodes with each driver, beside controls without the repairs. It needs PostgreSQL and Maven."""

# ruff: noqa: S311, S608 - seeded test data

import itertools
import re
import shutil
import subprocess
import time
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from random import Random

import pytest
from attrs import evolve, frozen
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR
from cutting_proxy import CuttingProxy, run_proxy
from doc_pages import ROOT
from local_database import Database, run_database
from real_nodes import RealNodes
from repair_options import load_repairs
from servers import wait_for
from single_node import DEMO_JAR, KEY, run_node

from aether_infra.applications import repository, responses
from aether_infra.applications.attempt import send_blueprint
from aether_infra.applications.jars import Blueprint
from aether_infra.cli.main import run
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
ALLOW = "--allow-defects"
SLICE = "com.example:demo-hello:1.0.0"
A, B, C = (f"INSERT INTO public.notes (note) VALUES ('{each}');\n" for each in "abc")
WAIT = "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.1); END LOOP; END $$;"
SCRIPTS = {"V1__a": f"BEGIN; {A}{A} COMMIT;", "V2__b": B}
RECORD = re.compile(rb"INSERT INTO \S*aether_schema_history")
EMPTY_DATABASE = """
    SET client_min_messages = warning;
    ALTER ROLE shop RESET ALL;
    DROP SCHEMA IF EXISTS public, shop, billing, moved CASCADE;
    CREATE SCHEMA public;
    CREATE TABLE public.notes (id serial, note text);
    CREATE TABLE public.gate ();
    CREATE FUNCTION public.count_records() RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN
        RETURN (SELECT count(*) FROM aether_schema_history); EXCEPTION WHEN undefined_table THEN RETURN 0; END $$;
    GRANT ALL ON SCHEMA public TO PUBLIC;
    GRANT ALL ON public.notes, public.notes_id_seq, public.gate TO PUBLIC;
"""


def describe_datasources(port):
    """The driver, the user and the URL's options of each. With one connection, every run has the same turns."""
    jdbc = f"jdbc:postgresql://127.0.0.1:{port}/shop?sslmode=disable"  # The proxy reads the statements.
    urls = {
        "jdbc": ("jdbc_url", jdbc, "shop"),
        "async": ("async_url", jdbc.removeprefix("jdbc:"), "shop"),
        "billing": ("jdbc_url", jdbc, "billing"),
        "alone": ("jdbc_url", f"{jdbc}&currentSchema=moved", "shop"),
        "before": ("jdbc_url", f"{jdbc}&currentSchema=billing,public", "shop"),
    }
    pool = {"min_connections": 1, "max_connections": 1, "connection_timeout": "120s"}
    return {
        name: {key: url, "username": user, "password": "unused", "pool_config": pool}
        for name, (key, url, user) in urls.items()
    }


def pack(datasource, scripts):
    files = {f"schema/{datasource}/{name}.sql": text.encode() for name, text in scripts.items()}
    return Blueprint("com.example:demo:1.0.0", {}, files).with_slices({SLICE: 1}).jar


@cache
def connect(url):
    return ManagementApi.connect(url, KEY)


def request(url, datasource, scripts):
    """Send the request with which `app deploy` starts the migrations."""
    api = connect(url)
    send_blueprint(api, repository.upload(api, pack(datasource, scripts)))


def read_status(url, datasource):
    return responses.read_migrations(connect(url))[f"database.{datasource}"].status


def wait_for_result(url, datasource):
    return wait_for(lambda: {read_status(url, datasource)} & {"COMPLETED", "FAILED"}, "the migrations").pop()


class Host:
    """Runs one node at a time."""

    def __init__(self, start):
        self._start = start
        self.cleanup = ExitStack()
        self.restart()

    def restart(self):
        self.cleanup.close()
        self.node = self.cleanup.enter_context(self._start())


@frozen
class Shop:
    """A datasource of a node, behind a proxy."""

    host: Host
    database: Database
    proxy: CuttingProxy
    datasource: str = "jdbc"

    def sql(self, statement):
        return self.database.query(statement, "shop")

    def read_notes(self):
        return self.sql("SELECT string_agg(note, '' ORDER BY id) FROM public.notes")

    def list_histories(self):
        return self.sql(
            "SELECT schemaname FROM pg_tables WHERE tablename = 'aether_schema_history' ORDER BY 1"
        ).split()

    def migrate(self, scripts):
        """Whether they succeed. It omits the rest of a release, which takes many times as long."""
        request(self.host.node.url, self.datasource, scripts)
        return wait_for_result(self.host.node.url, self.datasource) == "COMPLETED"

    def deploy(self, scripts, *options):
        blueprint = self.host.node.log.with_name("blueprint.jar")
        blueprint.write_bytes(pack(self.datasource, scripts))
        return self.app("deploy", DEMO_JAR, blueprint, *options)

    def app(self, *arguments):
        return run(["app", *map(str, arguments), "--url", self.host.node.url])

    def find_in_log(self, pattern):
        return wait_for(lambda: re.findall(pattern, self.host.node.log.read_text()), pattern)[-1]

    def record_chunks(self):
        """The traffic of a run without a fault."""
        self.proxy.arm(lambda _: None)
        assert self.migrate(SCRIPTS)
        chunks = self.proxy.chunks
        self.sql(EMPTY_DATABASE)
        return chunks

    def assert_each_script_is_whole_and_recorded(self, where):
        # One snapshot, because a commit can still arrive.
        state = self.sql("SELECT (SELECT string_agg(note, '' ORDER BY id) FROM notes), count_records()")
        assert state in {"|0", "aa|1", "aab|2"}, where


@pytest.fixture(scope="module")
def servers():
    with run_database() as database, run_proxy(database.port) as proxy, pytest.MonkeyPatch.context() as patch:
        patch.setenv("AETHER_API_KEY", KEY)
        database.query("CREATE ROLE shop LOGIN; CREATE ROLE billing LOGIN")
        database.query("CREATE DATABASE shop OWNER shop")
        yield database, proxy


@pytest.fixture(scope="module")
def start(servers, tmp_path_factory):
    node_jar = Path(shutil.copy(NODE_JAR, tmp_path_factory.mktemp("jars")))
    subprocess.run(["sh", ROOT / "images/node-image/add-jdbc-driver.sh", node_jar], check=True, timeout=500)
    tables = {"database": describe_datasources(servers[1].port)}

    @contextmanager
    def start(without=""):
        def start_node():
            directory = tmp_path_factory.mktemp("node")
            return run_node(
                directory, load_repairs(directory, without=without), tables=tables, node_jar=node_jar
            )

        host = Host(start_node)
        with host.cleanup:
            yield Shop(host, *servers)

    return start


@pytest.fixture(scope="module")
def repaired(start):
    with start() as shop:
        yield shop


@pytest.fixture(scope="module")
def unrepaired(start):
    with start(without="service") as shop:
        yield shop


@pytest.fixture(autouse=True)
def empty_database(servers):
    database, proxy = servers
    proxy.arm(lambda _: None)
    database.query(EMPTY_DATABASE, "shop")


@pytest.fixture(params=["jdbc", "async"])
def shop(repaired, request):
    return evolve(repaired, datasource=request.param)


def cut_at_turn(turn):
    return lambda chunk: 0 if chunk.turn == turn else None


def cut_at_byte(offset):
    return lambda chunk: offset - chunk.offset if offset < chunk.offset + len(chunk.data) else None


def cut_after_record(turns):
    """Turn 0 is the insert of the first record, 2 is the COMMIT, and 3 is the response to that."""
    inserts = []

    def find_cut(chunk):
        if RECORD.search(chunk.data):
            inserts.append(chunk.turn)
        return 0 if inserts and chunk.turn == inserts[0] + turns else None

    return find_cut


def test_each_script_takes_effect_once_wherever_its_connection_is_cut(shop):
    def fail_and_repeat(find_cut, where):
        shop.proxy.arm(find_cut)
        has_succeeded = shop.migrate(SCRIPTS)
        has_cut = shop.proxy.has_cut
        shop.proxy.arm(lambda _: None)
        shop.assert_each_script_is_whole_and_recorded(where)
        assert not has_succeeded or shop.read_notes() == "aab", where
        assert shop.migrate(SCRIPTS), where
        assert shop.read_notes() == "aab", where
        shop.sql(EMPTY_DATABASE)
        return has_cut

    chunks = shop.record_chunks()
    commit = [each for each in chunks if RECORD.search(each.data)][-1]
    last_turn = next(
        turn for turn in itertools.count() if not fail_and_repeat(cut_at_turn(turn), f"turn {turn}")
    )
    assert last_turn > commit.turn + 3
    for offset in Random(shop.datasource).sample(range(commit.offset), 20):
        assert fail_and_repeat(cut_at_byte(offset), f"byte {offset}")


@pytest.mark.parametrize(
    ("turn", "is_killed", "notes"),
    [
        pytest.param(0, False, "", id="cut before the record"),
        pytest.param(3, False, "aa", id="cut after the commit"),
        pytest.param(2, True, "", id="killed before the commit"),
        pytest.param(3, True, "aa", id="killed after the commit"),
    ],
)
def test_a_failed_release_can_be_repeated(shop, turn, is_killed, notes):
    shop.proxy.arm(cut_after_record(turn), shop.host.node.process.kill if is_killed else bool)
    if is_killed:
        request(shop.host.node.url, shop.datasource, SCRIPTS)
        shop.host.node.process.wait(300)
        shop.host.restart()
    else:
        assert shop.deploy(SCRIPTS) == 1
    assert shop.read_notes() == notes
    assert shop.deploy(SCRIPTS) == 0
    assert shop.read_notes() == "aab"
    assert shop.deploy({}) == 0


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
    assert shop.migrate(scripts)
    assert shop.migrate(scripts | {"V5__e": A})
    assert shop.read_notes() == "shop serializable;shop read committed;a"
    assert shop.sql("SELECT count(*) FROM moved.aether_schema_history") == "5"
    shop.sql("REVOKE billing FROM shop")


@pytest.mark.parametrize(
    "change", ["CREATE SCHEMA shop", "CREATE SCHEMA moved; ALTER ROLE shop SET search_path = moved"]
)
@pytest.mark.parametrize("has_comment", [True, False])
def test_the_history_stays_when_the_path_changes(shop, change, has_comment):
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
def test_the_history_of_another_application_stays_apart(repaired, datasource, schema, script):
    repaired.sql(f"CREATE SCHEMA {schema}")
    for further in ({}, {"V2__c": C}):
        assert repaired.migrate({"V1__a": A} | further)
        repaired.sql("GRANT ALL ON public.aether_schema_history TO PUBLIC")
        assert evolve(repaired, datasource=datasource).migrate({"V1__a": script} | further)
    assert repaired.read_notes() == ("aacc" if script == A else "abcc")
    assert len(repaired.list_histories()) == 2


def test_a_user_with_the_same_permissions_continues_the_history(repaired):
    assert repaired.migrate({"V1__a": A})
    repaired.sql("GRANT ALL ON public.aether_schema_history TO billing")
    assert evolve(repaired, datasource="billing").migrate({"V1__a": A, "V2__b": B})
    assert repaired.read_notes() == "ab"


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
        {"V2__c": C + "CREATE INDEX CONCURRENTLY ON gate ((1))"},
    ):
        assert not shop.migrate(accepted | scripts), scripts
    assert shop.migrate(accepted | {"B1__all": C, "U1__a": C})
    assert shop.read_notes() == "ab"


def test_a_rejected_script_would_go_wrong_and_its_remedy_works(repaired, capsys):
    kinds = "CREATE TYPE kind AS ENUM ('a');"
    addition, use = f"{A} ALTER TYPE kind ADD VALUE 'b';", "SELECT 'b'::kind;"
    assert repaired.deploy({"V1__a": kinds, "V2__b": f"{addition}\nCOMMIT; SELECT typo"}) == 2
    assert "schema/jdbc/V2__b.sql:3: ends its transaction with COMMIT" in capsys.readouterr().err
    assert repaired.deploy({"V1__a": kinds, "V2__b": f"{addition}\nCOMMIT; SELECT typo"}, ALLOW) == 1
    assert repaired.read_notes() == "a"

    # A backup can have a script that depends on its COMMIT.
    repaired.sql(EMPTY_DATABASE)
    assert repaired.migrate({"V1__a": kinds, "V2__b": f"{addition} COMMIT; {use}"})
    repaired.sql(EMPTY_DATABASE)
    assert repaired.deploy({"V1__a": kinds, "V2__b": addition, "V3__c": use}) == 0
    assert repaired.read_notes() == "a"
    assert repaired.deploy({}) == 0


def wait_for_sleeper(database):
    sleepers = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    wait_for(lambda: database.query(sleepers) != "0", "the script to start")


def replace_a_running_release(shop):
    """Return the notes when the second release is reported as complete."""
    first = {"V1__a": "CREATE TABLE slow AS SELECT 1 AS id FROM pg_sleep(5)"}
    request(shop.host.node.url, shop.datasource, first)
    wait_for_sleeper(shop.database)
    assert shop.migrate(first | {"V2__b": B})
    return shop.read_notes()


def test_a_release_that_arrives_during_a_migration_runs_its_own_scripts(repaired):
    assert replace_a_running_release(repaired) == "b"


def test_two_nodes_do_not_run_a_script_at_once(repaired, start):
    scripts = {"V1__a": A + WAIT}
    with start() as other:
        nodes = {repaired.host.node.url: "jdbc", other.host.node.url: "async"}
        repaired.proxy.arm(lambda _: None)
        for url, datasource in nodes.items():
            request(url, datasource, scripts)
            wait_for_sleeper(repaired.database)
        chunks = repaired.proxy.chunks
        wait_for(
            lambda: sum(b"pg_try_advisory" in each.data for each in chunks) > 2, "the second node to wait"
        )
        repaired.sql("INSERT INTO gate DEFAULT VALUES")
        assert [wait_for_result(*each) for each in nodes.items()] == ["COMPLETED"] * 2
    assert repaired.sql("SELECT last_value FROM notes_id_seq") == "1"


def test_without_the_repairs_scripts_run_twice_or_never(unrepaired):
    unrepaired.proxy.arm(cut_after_record(0))
    assert not unrepaired.migrate({"V1__a": A})
    assert unrepaired.migrate({"V1__a": A})
    assert unrepaired.read_notes() == "aa"

    unrepaired.sql(EMPTY_DATABASE)
    assert not unrepaired.migrate({"V1__a": A + "SET search_path = moved"})
    assert unrepaired.read_notes() == "a"

    unrepaired.sql(EMPTY_DATABASE)
    assert replace_a_running_release(unrepaired) == ""


def test_two_histories_of_an_unrepaired_node_fail_only_new_scripts_until_they_are_merged(shop, unrepaired):
    scripts = {"V1__a": A + "CREATE SCHEMA IF NOT EXISTS shop"}
    assert unrepaired.migrate(scripts)
    scripts["V2__b"] = B
    assert unrepaired.migrate(scripts)
    assert (shop.read_notes(), shop.list_histories()) == ("aab", ["public", "shop"])

    assert shop.migrate(scripts)
    scripts["V3__c"] = C
    assert not shop.migrate(scripts)
    shop.sql(shop.find_in_log(r"repeat the release: (BEGIN;.*? COMMIT;)"))
    assert shop.migrate(scripts)
    # The way back reads what the repairs have recorded.
    assert unrepaired.migrate(scripts)
    assert (shop.read_notes(), shop.list_histories()) == ("aabc", ["shop"])


@pytest.mark.parametrize("without", ["", "service"], ids=["repaired", "control"])
def test_the_next_leader_finishes_the_migrations_of_a_killed_one(servers, tmp_path, without):
    database, _ = servers
    table = describe_datasources(database.port)["async"]
    settings = {"slice": {"repositories": ["builtin"]}, "database": {"async": table}}
    cluster = AetherCluster(
        name="three", settings=settings, java_options=load_repairs(tmp_path, without=without)
    )
    nodes = RealNodes(cluster, NODE_JAR, tmp_path, f"{KEY}:admin:service:ADMIN")
    try:
        nodes.start_core_nodes()
        urls = {
            id_: f"http://127.0.0.1:{nodes.management_port(n)}" for n, id_ in enumerate(cluster.node_ids, 1)
        }
        leader = read_membership(connect(urls["node-1"])).leader
        del urls[leader]
        url = min(urls.values())
        repository.upload(connect(url), DEMO_JAR.read_bytes(), SLICE)
        request(url, "async", {"V1__a": A + "SELECT pg_sleep(10)"})
        wait_for_sleeper(database)
        nodes.kill(leader)
        wait_for(lambda: read_membership(connect(url)).leader in urls, "the next leader")
        if without:
            time.sleep(30)
            assert read_status(url, "async") == "MIGRATING"
        else:
            assert wait_for_result(url, "async") == "COMPLETED"
            assert database.query("SELECT note FROM notes", "shop") == "a"
    finally:
        nodes.close()
