"""Transactions, queries and datasources of slices on one real node, with both kinds of URL, beside controls.

It needs Debian's PostgreSQL, openssl, Maven and rc4's SDK.
"""

# ruff: noqa: S311, S608 - seeded test data

import itertools
import shutil
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from random import Random

import httpx
import pytest
from attrs import evolve, frozen
from bare_nodes import NEEDS_RC4
from database_slices import build_slices
from local_database import USER, Database, copy_jdbc_driver, run_database
from lone_node import LoneNode, run_lone_node
from servers import wait_for

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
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
    "fail at commit": 500,
}
WITHOUT_PARAMETERS = -100
"""The number of a row in a batch that the slice replaces with null."""
SCHEMA = f"""
    DROP TABLE IF EXISTS accounts, notes, deferred;
    CREATE TABLE accounts AS SELECT id, 0 AS balance FROM generate_series(0, {ACCOUNTS - 1}) id;
    CREATE TABLE notes (id int PRIMARY KEY, note text);
    CREATE TABLE deferred (id int UNIQUE DEFERRABLE INITIALLY DEFERRED);
"""


@frozen
class Service:
    """The slices in `database/ledger/`, and a database of their own."""

    node: LoneNode
    client: httpx.Client
    database: Database
    name: str
    uses_jdbc: bool = False

    def sql(self, statement):
        return self.database.query(statement, self.name)

    def send(self, path, body, **options):
        """Return the text, or else the status."""
        source = {} if "text" in body else {"jdbc": self.uses_jdbc}
        response = self.client.post(path, json=source | body, **options)
        return response.json()["text"] if response.is_success else response.status_code

    def transfer(self, ending, first=0, second=1, amount=5, **options):
        body = {"first": first, "second": second, "amount": amount, "ending": ending}
        outcome = self.send("/transfers", body, **options)
        return 200 if isinstance(outcome, str) else outcome

    def query(self, sql, *parameters, read="string", in_transaction=False):
        body = {"sql": sql, "parameters": parameters, "read": read, "inTransaction": in_transaction}
        return self.send("/queries", body)

    def report(self, sql):
        return self.send("/reports", {"text": sql})

    def count_connections(self):
        others = (
            "datname = current_database() AND backend_type = 'client backend' AND pid != pg_backend_pid()"
        )
        return int(self.sql(f"SELECT count(*) FROM pg_stat_activity WHERE {others}"))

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
def database():
    with run_database() as running:
        running.query("CREATE DATABASE other")
        yield running


@pytest.fixture(scope="module")
def start(tmp_path_factory, database):
    project = tmp_path_factory.mktemp("project")
    shutil.copytree(Path(__file__).with_name("database") / "ledger", project / "src/main")
    resources = project / "src/main/resources/resources.toml"
    resources.write_text(resources.read_text("utf-8").replace("PORT", str(database.port)), "utf-8")
    # The SDK generates `@PgSql` from the scripts among the resources, but packages those in `schema/`.
    shutil.copytree(resources.with_name("schema"), project / "schema")
    jars = build_slices(project, "bank")
    driver = copy_jdbc_driver(project)
    names = (f"ledger{number}" for number in itertools.count())

    @contextmanager
    def start(omit="", *, has_named_datasource=True, has_driver=True):
        name = next(names)
        database.query(f"CREATE DATABASE {name}")
        url = f"postgresql://127.0.0.1:{database.port}/{name}"
        shared = {"username": USER, "pool_config": {"max_connections": POOL_SIZE}}
        table = {"async_url": url, **shared}
        if has_named_datasource:
            table["jdbc"] = (
                {"jdbc_url": f"jdbc:{url}", **shared} if has_driver else {"async_url": url, **shared}
            )
        with (
            run_lone_node(
                tmp_path_factory.mktemp("node"),
                omit=omit,
                tables={"database": table},
                options=[f"-Daether.infra.transaction.idle.seconds={IDLE_SECONDS}"],
                libraries=[driver] if has_driver else [],
            ) as node,
            node.connect() as client,
        ):
            service = Service(node, client, database, name)
            if has_named_datasource:
                node.deploy(jars)
                wait_for(lambda: service.query("SELECT 'up' AS v") == "up", "the slice")
                service.sql(SCHEMA)
            else:
                node.submit(jars).raise_for_status()
            yield service

    return start


@pytest.fixture(scope="module")
def running(start):
    with start() as service:
        yield service


@pytest.fixture(params=["async_url", "jdbc_url"])
def service(running, request):
    running.sql(SCHEMA)
    return evolve(running, uses_jdbc=request.param == "jdbc_url")


def test_transfers_with_every_ending_keep_the_balances_and_free_the_pool(service):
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


def test_an_idle_or_disconnected_transaction_rolls_back(service):
    assert service.transfer("never") == 500
    assert service.transfer("refuse without connection") == 409
    assert service.sql("SELECT DISTINCT balance FROM accounts") == "0"
    service.assert_pool_is_free()


@pytest.mark.parametrize("in_transaction", [False, True])
def test_a_batch_stores_all_rows_or_none_and_frees_the_pool(service, in_transaction):
    def insert(first, count):
        return service.send("/batches", {"from": first, "count": count, "inTransaction": in_transaction})

    for number in range(POOL_SIZE + 1):
        assert insert(3 * number, 3) == "3"
        assert insert(-2, 3) == 500
        assert insert(WITHOUT_PARAMETERS, 1) == 500
    assert insert(100, 10_000) == "10000"
    assert service.sql("SELECT note, min(id), count(*) FROM notes GROUP BY note") == "Paid?|0|10033"
    service.assert_pool_is_free()


@pytest.mark.parametrize("in_transaction", [False, True])
def test_placeholders_and_getters_change_no_value(service, in_transaction):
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


def test_no_key_of_a_jar_changes_a_datasource(service):
    assert service.query("SELECT current_database() AS v") == service.name
    assert service.sql("SELECT to_regclass('validated')") == ""


def test_without_the_repair_a_jar_redirects_a_datasource(start):
    with start("datasources") as service:
        assert evolve(service, uses_jdbc=True).query("SELECT current_database() AS v") == "other"
        assert service.sql("SELECT to_regclass('validated')") == "validated"


def test_a_datasource_that_only_a_jar_has_does_not_connect(start):
    with start(has_named_datasource=False) as service:
        error = "aether.toml has no table [database.jdbc]"
        service.node.wait_for("the slice fails", lambda: error in service.node.log.read_text("utf-8"))


def test_without_a_jdbc_driver_the_slices_of_a_node_share_one_pool_until_they_are_deleted(start):
    """The node has only the classes of Aether's image."""
    with start(has_driver=False) as service:
        moment = "2030-01-31T12:00:00.123456Z"
        customer = f"Customer[id={2**40}, name=Paid?, joinedAt={moment}, rating=19.90]"
        assert service.send("/customers", {"text": moment}) == customer

        backend = "SELECT pg_backend_pid() AS v FROM pg_sleep(1)"
        with ThreadPoolExecutor(4 * POOL_SIZE) as pool:
            backends = set(
                pool.map(lambda send: send(backend), [service.query, service.report] * 2 * POOL_SIZE)
            )
        assert len(backends) == POOL_SIZE
        assert evolve(service, uses_jdbc=True).query(backend) not in backends, "each table has its own pool"

        service.node.manage("DELETE", "/api/v1/blueprints/com.example:bank:1.0.0").raise_for_status()
        service.node.wait_for("the connections close", lambda: service.count_connections() == 0, 120)


def test_without_the_repair_transactions_report_false_commits_and_hang(start):
    with start("connector") as service:
        # Aether's own factory lets the JAR turn that datasource into one with async_url.
        redirected = evolve(service, uses_jdbc=True)
        assert redirected.query("SELECT current_database() AS v") == "other"

        assert service.transfer("ignore error") == 200
        assert service.sql("SELECT sum(balance) FROM accounts") == "5"
        assert [service.transfer("commit") for _ in range(POOL_SIZE - 1)] == [200] * (POOL_SIZE - 1)
        with pytest.raises(httpx.ReadTimeout):
            service.transfer("commit", timeout=10)
