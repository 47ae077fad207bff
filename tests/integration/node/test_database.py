"""Transactions, queries and migrations on one real node with each driver, beside controls without the service repairs.

It needs Debian's PostgreSQL, openssl and Maven.
"""

# ruff: noqa: S311, S608 - seeded test data

import itertools
import re
import shutil
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from random import Random

import httpx
import pytest
from attrs import frozen
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR
from doc_pages import ROOT
from local_database import USER, Database, run_database
from random_sql import generate_statements, join_statements
from repair_options import load_repairs
from servers import wait_for
from single_node import KEY, Node, build_with_router, deploy_jar, run_node

from aether_infra.applications.jars import Blueprint

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
URLS = {"jdbc_url": "jdbc:postgresql://127.0.0.1:{}/{}", "async_url": "postgresql://127.0.0.1:{}/{}"}
POOL_SIZE = 10
ACCOUNTS = 20
IDLE_SECONDS = 20
COMMITS = [
    "commit",
    *(
        f"commit {each}"
        for each in ("after await", "nested", "without a row", "after savepoint", "unawaited")
    ),
]
FAILURES = {
    "refuse": 409,
    "refuse at once": 409,
    "refuse and go on": 409,
    "throw": 500,
    "throw at once": 500,
    "throw in mapper": 500,
    "return null": 500,
    "bad statement": 500,
    "bad parameter": 500,
    "ignore error": 500,
}
WITHOUT_PARAMETERS = -100
"""The number of a row in a batch that the slice replaces with null."""
SCHEMA = f"""
    DROP TABLE IF EXISTS accounts, notes;
    CREATE TABLE accounts AS SELECT id, 0 AS balance FROM generate_series(0, {ACCOUNTS - 1}) id;
    CREATE TABLE notes (id int PRIMARY KEY, note text);
"""


@frozen
class Service:
    """The slice in `routers/ledger/`, and a database of its own."""

    node: Node
    client: httpx.Client
    jar: Path
    database: Database
    name: str

    def sql(self, statement):
        return self.database.query(statement, self.name)

    def transfer(self, ending, first=0, second=1, amount=5, **options):
        body = {"first": first, "second": second, "amount": amount, "ending": ending}
        return self.client.post("/transfers", json=body, **options).status_code

    def query(self, sql, *parameters, read="string", in_transaction=False):
        """Return the value, or else the status."""
        body = {"sql": sql, "parameters": parameters, "read": read, "inTransaction": in_transaction}
        response = self.client.post("/queries", json=body)
        return response.text if response.is_success else response.status_code

    def migrate(self, scripts):
        files = {f"schema/V{number}__step.sql": each.encode() for number, each in enumerate(scripts, 1)}
        blueprint = self.node.log.with_name("blueprint.jar")
        instances = {"com.example:demo-hello:1.0.0": 1}
        blueprint.write_bytes(Blueprint("com.example:demo:1.0.0", {}, files).with_slices(instances).jar)
        return deploy_jar(self.node.url, self.jar, blueprint)

    def assert_pool_is_free(self):
        """Each query waits until as many run at once as the pool has connections."""
        sessions = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND"
        assert self.sql(f"{sessions} state LIKE 'idle in transaction%'") == "0"
        self.sql(f"""
            DROP SEQUENCE IF EXISTS arrivals; CREATE SEQUENCE arrivals;
            CREATE OR REPLACE FUNCTION meet() RETURNS text LANGUAGE plpgsql AS $$ BEGIN
                PERFORM nextval('arrivals');
                WHILE (SELECT last_value FROM arrivals) < {POOL_SIZE} LOOP PERFORM pg_sleep(0.1); END LOOP;
                RETURN 'met';
            END $$""")
        with ThreadPoolExecutor(POOL_SIZE) as pool:
            assert set(pool.map(self.query, ["SELECT meet() AS v"] * POOL_SIZE)) == {"met"}


@pytest.fixture(scope="module")
def start(tmp_path_factory):
    built = tmp_path_factory.mktemp("jars")
    jar = build_with_router(Path(__file__).with_name("routers") / "ledger/HelloRoutes.java", built)
    node_jar = Path(shutil.copy(NODE_JAR, built))
    subprocess.run(["sh", ROOT / "images/node-image/add-jdbc-driver.sh", node_jar], check=True, timeout=500)
    names = (f"ledger{number}" for number in itertools.count())

    @contextmanager
    def start(url_key, *, is_repaired=True):
        directory, name = tmp_path_factory.mktemp("node"), next(names)
        database.query(f"CREATE DATABASE {name}")
        url = URLS[url_key].format(database.port, name)
        table = {
            url_key: url,
            "username": USER,
            "password": "unused",
            "pool_config": {"max_connections": POOL_SIZE},
        }
        options = [
            load_repairs(directory, without="" if is_repaired else "service"),
            f"-Daether.infra.transaction.idle.seconds={IDLE_SECONDS}",
        ]
        with (
            run_node(
                directory, *options, tables={"database": table}, node_jar=node_jar, application=jar
            ) as node,
            node.connect() as client,
        ):
            client.headers["X-API-Key"] = KEY
            service = Service(node, client, jar, database, name)
            wait_for(lambda: service.query("SELECT 'up' AS v") == "up", "the slice")
            service.sql(SCHEMA)
            yield service

    with run_database() as database:
        yield start


@pytest.fixture(scope="module", params=["jdbc_url", "async_url"])
def running(start, request):
    with start(request.param) as service:
        yield service


@pytest.fixture
def service(running):
    running.sql(SCHEMA)
    return running


def test_concurrent_transfers_keep_every_balance_and_return_their_connections(service):
    random = Random(1)
    endings = [*COMMITS * 150, *list(FAILURES) * 10]
    random.shuffle(endings)
    # Each transfer locks the account with the lower number first, so none deadlocks.
    transfers = [
        (each, *sorted(random.sample(range(ACCOUNTS), 2)), random.randint(1, 99)) for each in endings
    ]
    with ThreadPoolExecutor(50) as pool:
        statuses = list(pool.map(lambda each: service.transfer(*each), transfers))

    assert Counter(zip(endings, statuses, strict=True)) == Counter(
        (each, FAILURES.get(each, 200)) for each in endings
    )
    balances = [0] * ACCOUNTS
    for ending, first, second, amount in transfers:
        if ending in COMMITS:
            balances[first] -= amount
            balances[second] += amount
    assert service.sql("SELECT balance FROM accounts ORDER BY id").split() == list(map(str, balances))
    service.assert_pool_is_free()


def test_a_transaction_ends_if_its_callback_never_does_or_its_connection_is_lost(service):
    assert service.transfer("never") == 500
    assert service.transfer("refuse without connection") == 409
    assert service.sql("SELECT DISTINCT balance FROM accounts") == "0"
    service.assert_pool_is_free()


@pytest.mark.parametrize("in_transaction", [False, True])
def test_batches_store_their_text_and_return_their_connections(service, in_transaction):
    def insert(first, count):
        return service.client.post(
            "/batches", json={"from": first, "count": count, "inTransaction": in_transaction}
        )

    for number in range(POOL_SIZE + 1):
        assert insert(3 * number, 3).text == "3"
        assert insert(-2, 3).status_code == 500
        assert insert(WITHOUT_PARAMETERS, 1).status_code == 500
    assert insert(100, 10_000).text == "10000"
    assert service.sql("SELECT note, min(id), count(*) FROM notes GROUP BY note") == "Paid?|0|10033"
    service.assert_pool_is_free()


@pytest.mark.parametrize("in_transaction", [False, True])
def test_queries_return_what_they_ask_for(service, in_transaction):
    def query(*arguments, **options):
        return service.query(*arguments, **options, in_transaction=in_transaction)

    for _ in range(3 * POOL_SIZE):
        assert query("SELECT 'Paid?' || /* ? */ ? || $$?$$ AS v, 1 AS \"?\" -- ?", "!") == "Paid?!?"
        assert query("SELECT 'yes' AS v WHERE '[\"a\"]'::jsonb ?? ?", "a") == "yes"
        assert query("SELECT 2147483647::bigint AS v", read="int") == "2147483647"
        assert query("SELECT 2147483648 AS v", read="int") == 500
        assert query("SELECT sum(2147483648) AS v", read="long") == "2147483648"
        assert query("SELECT 19.99 AS v", read="long") == 500
        assert query("SELECT DATE '2030-01-31' AS v", read="date") == "2030-01-31"
        assert query("SELECT 1e19 AS v", read="long") == 500
        assert query("SELECT NULL::int AS v", read="int") == 500
        assert query("SELECT 1 AS v WHERE false", read="int") == "absent"


def test_random_scripts_leave_the_database_as_psql_does(service):
    def dump(name):
        text = service.database.run("pg_dump", "--exclude-table=aether_schema_history", name)
        return re.sub(r"(?m)^\\(un)?restrict .*", "", text)

    scripts = [
        join_statements(Random(seed), generate_statements(Random(seed), f"t{seed}")) for seed in range(60)
    ]
    scripts += [
        "-- nothing yet",
        "BEGIN; CREATE TABLE many (id serial);" + "INSERT INTO many VALUES (DEFAULT);" * 5000 + "END;",
        "CREATE SCHEMA other; SET search_path = other; CREATE TABLE inside (id int)",
        "SET ROLE pg_monitor; SELECT 1",
        "SELECT pg_catalog.set_config('search_path', '', false); SELECT setval('public.many_id_seq', 9000)",
        f"CREATE TABLE outside AS SELECT '{'é;' * 100_000}' AS v",
    ]
    service.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    reference = f"{service.name}_reference"
    service.database.query(f"CREATE DATABASE {reference}")
    service.database.query("DROP SCHEMA public CASCADE; CREATE SCHEMA public", reference)
    for script in scripts:
        service.database.run_script(script.encode(), reference)

    started_at = service.sql("SELECT now()")
    assert service.migrate(scripts) == 0
    assert dump(service.name) == dump(reference)
    assert service.sql("SELECT count(*) FROM aether_schema_history") == str(len(scripts))
    recorders = (
        f"SELECT count(*) FROM pg_stat_activity WHERE query = 'COMMIT' AND query_start > '{started_at}'"
    )
    wait_for(lambda: service.sql(recorders) == "0", "the migration's pool to close")

    assert service.migrate([*scripts, "CREATE TABLE half (id int); SELECT 1 /* no end"]) == 1
    assert dump(service.name) == dump(reference)


def test_without_the_repairs_jdbc_hides_rows_and_errors_and_a_script_fails(start):
    with start("jdbc_url", is_repaired=False) as service:
        assert service.query("SELECT NULL::int AS v", read="int") == "absent"
        assert service.transfer("refuse") == 500
        assert service.transfer("ignore error") == 200
        assert service.migrate(["INSERT INTO notes VALUES (1, 'a; b')"]) == 1


def test_without_the_repairs_aethers_driver_alters_data_and_hangs(start):
    with start("async_url", is_repaired=False) as service:
        assert service.query("SELECT 'Paid?' AS v") == "Paid$1"
        assert service.query("SELECT 2147483648 AS v", read="int") == "-2147483648"
        assert [service.transfer("commit") for _ in range(POOL_SIZE)] == [200] * POOL_SIZE
        with pytest.raises(httpx.ReadTimeout):
            service.transfer("commit", timeout=10)
