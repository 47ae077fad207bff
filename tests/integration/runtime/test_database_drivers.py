"""Values, TLS, logins and timeouts with both kinds of URL, in Aether's JAR without a node, beside controls.

It needs Debian's PostgreSQL, openssl and Maven.
"""

# ruff: noqa: S106, S311, S608 - test data

import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from pathlib import Path
from random import Random
from uuid import UUID

import pytest
from attrs import field, frozen
from bare_nodes import JAVA_OPTIONS, NEEDS_RC4, NODE_JAR
from compile_java import find_jdk
from local_database import HOST, USER, Database, copy_jdbc_driver, create_certificate, run_database
from servers import wait_for

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.runtime import bundle
from aether_infra.runtime.launch import render_settings

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
SCHEMES = {"async_url": "postgresql", "jdbc_url": "jdbc:postgresql"}
WRONG_HOST = "other.example.com"
IS_ENCRYPTED = "SELECT ssl AS v FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
REPETITIONS = 100
ID = "0f8fad5b-d9cb-469f-a165-70867728950e"
EDGES = {
    "boolean": ["t", "f"],
    "smallint": ["0", "1", "-32768"],
    "integer": ["2147483647", "-2147483648"],
    "bigint": ["2147483648", "9223372036854775807", "-9223372036854775808"],
    "numeric": ["19.99", "20.00", "-0.5", "1e-10", "1e19", "1e400", "1.00000000000000000001", "NaN"],
    "real": ["1", "19.99", "1e-45", "3.4e38", "NaN", "-Infinity"],
    "double precision": ["1", "-0", "19.99", "1e15", "1e300", "Infinity"],
    "money": ["19.99", "-20"],
    "text": ["", " 42 ", "1.9", "yes", "OFF", "é😀\\", "1-1-1-1-1", "2030-01-31", ID],
    "char(3)": ["a", "1"],
    "bytea": ["", "\\x00ff5c"],
    "uuid": [ID],
    "date": ["0001-01-01", "0044-03-15 BC", "12345-01-01", "infinity"],
    "time": ["00:00", "24:00"],
    "timetz": ["12:00+05:30", "23:59:59.999999-08"],
    "timestamp": ["1970-01-01", "1500-03-01 12:00", "-infinity"],
    "timestamptz": ["1970-01-01 00:00Z", "1800-01-01 00:00Z", "infinity"],
    "interval": ["1 day 2 hours"],
    "jsonb": ['{"a": [1.50]}', "42", "true"],
    "inet": ["192.0.2.1/24"],
    "bit(1)": ["1"],
    "integer[]": ["{1,NULL}"],
    "mood": ["true", "sad"],
}
OWN_GETTERS = {
    "boolean": "getBoolean",
    "smallint": "Short",
    "integer": "getInt",
    "bigint": "getLong",
    "numeric": "BigDecimal",
    "real": "Float",
    "double precision": "getDouble",
    "text": "String",
    "bytea": "getBytes",
    "uuid": "UUID",
    "date": "LocalDate",
    "time": "LocalTime",
    "timetz": "OffsetTime",
    "timestamp": "LocalDateTime",
    "timestamptz": "OffsetDateTime",
}
"""The getter that must not fail for an ordinary value of a type."""
WHOLE_GETTERS = {"getInt", "getLong", "Short", "Integer", "Long", "BigInteger"}


def draw_value(random: Random, type_: str) -> str:
    moment = datetime(1950, 1, 1, tzinfo=UTC) + timedelta(microseconds=random.randrange(4 * 10**15))
    values = {
        "boolean": random.choice("tf"),
        "smallint": random.randrange(-(2**15), 2**15),
        "integer": random.randrange(-(2**31), 2**31),
        "bigint": random.randrange(-(2**63), 2**63) >> random.randrange(64),
        "numeric": Decimal(random.randrange(-(10**20), 10**20)).scaleb(-random.randrange(25)),
        "real": random.uniform(-1, 1) * 10 ** random.randrange(-9, 20),
        "double precision": random.uniform(-1, 1) * 10 ** random.randrange(-9, 20),
        "text": "".join(random.choices("01.-e té\\", k=random.randrange(5))),
        "bytea": f"\\x{random.randbytes(random.randrange(9)).hex()}",
        "uuid": UUID(int=random.getrandbits(128)),
    }
    return str(values.get(type_, moment))


@frozen
class Drivers:
    """A running `Drivers.java`."""

    process: subprocess.Popen[str]
    database: Database
    directory: Path
    reader: ThreadPoolExecutor
    log: list[str] = field(factory=list)

    def read_answer(self) -> str:
        for line in self.process.stdout:
            if line.startswith("answer "):
                return bytes.fromhex(line.removeprefix("answer ")).decode()
            self.log.append(line)
        raise AssertionError("".join(self.log))

    def ask(self, *fields: str) -> str:
        print(*fields, sep="\t", file=self.process.stdin, flush=True)
        return self.reader.submit(self.read_answer).result(200)

    def connect(self, url_key="async_url", parameters="", host="127.0.0.1", **keys):
        """Replace the datasource. Synthesis would reject some of these URLs, but not if they came from a secret."""
        url = f"{SCHEMES[url_key]}://{host}:{self.database.port}/postgres{parameters}"
        pool = {"min_connections": 1, "max_connections": 1, "max_lifetime": "30m"} | keys.pop(
            "pool_config", {}
        )
        table = {url_key: url, "username": USER, "password": "unused", "pool_config": pool, **keys}
        path = self.directory / "node.toml"
        tables = {"database": table, "listener": {"datasource": "database", "channels": "orders"}}
        path.write_text(render_settings(AetherCluster(name="drivers", settings=tables)), "utf-8")
        assert self.ask("load", str(path)) == "loaded"

    def query(self, sql, *parameters, command="query"):
        return self.ask(command, "database", sql, *parameters)

    def read(self, sql):
        """For each row, the value of each getter that succeeds."""
        answer = self.query(sql, command="read")
        assert not answer.startswith("error"), answer
        return [dict(each.split("=", 1) for each in row.split("\x1f")) for row in answer.split("\x1e")]


@pytest.fixture(scope="module")
def database():
    with run_database() as running:
        # JDBC overrides these for its sessions.
        running.query("ALTER DATABASE postgres SET timezone = 'America/St_Johns'")
        running.query("ALTER DATABASE postgres SET datestyle = 'SQL, DMY'")
        running.query("CREATE TYPE mood AS ENUM ('true', 'sad'); CREATE USER with_password PASSWORD 'right'")
        yield running


@pytest.fixture(scope="module")
def start(tmp_path_factory, database):
    built = tmp_path_factory.mktemp("drivers")
    jar = f"{NODE_JAR}:{copy_jdbc_driver(built)}"
    source = Path(__file__).with_name("database") / "Drivers.java"
    subprocess.run(
        [find_jdk() / "bin/javac", "-proc:none", "-cp", jar, "-d", built, source], check=True, timeout=300
    )
    (built / "hosts").write_text(f"127.0.0.1 localhost {HOST} {WRONG_HOST}\n", "utf-8")

    @contextmanager
    def start(omit="", zone="Asia/Kolkata"):
        directory = tmp_path_factory.mktemp("jvm")
        options = [
            f"-Djdk.net.hosts.file={built}/hosts",
            f"-Duser.timezone={zone}",
            f"-Djava.io.tmpdir={directory}",
            f"-javaagent:{bundle.NODE_JAR}",
            f"-Daether-infra.repairs={omit and f'omit={omit}'}",
            "-Dlog4j2.configurationFile=classpath:aether-infra-log4j2.xml",
        ]
        command = [find_jdk() / "bin/java", *JAVA_OPTIONS, *options, "-cp", f"{jar}:{built}", "Drivers"]
        with (
            ThreadPoolExecutor(1) as reader,
            subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                encoding="utf-8",
            ) as process,
        ):
            try:
                yield Drivers(process, database, directory, reader)
            finally:
                process.kill()

    return start


@pytest.fixture(scope="module")
def repaired(start):
    with start() as drivers:
        yield drivers


@pytest.fixture(scope="module")
def control(start):
    with start(omit="connector") as drivers:
        yield drivers


def test_both_kinds_of_url_read_the_same_values_at_every_run(repaired, control):
    random = Random(1)
    values = {
        type_: [*edges, None, *(draw_value(random, type_) for _ in range(12 * (type_ in OWN_GETTERS)))]
        for type_, edges in EDGES.items()
    }
    statements = {
        type_: "SELECT v::{} AS v FROM unnest(ARRAY[{}]::text[]) v".format(
            type_, ", ".join("NULL" if each is None else f"'{each}'" for each in texts)
        )
        for type_, texts in values.items()
    }

    def read_all(drivers, url_key):
        drivers.connect(url_key)
        first = {type_: drivers.read(sql) for type_, sql in statements.items()}
        for type_, sql in statements.items() if drivers is repaired else ():
            # The pool has one connection, so the next read is the statement's hundredth run there.
            drivers.query(sql, f"Integer={REPETITIONS - 2}", command="fill")
            assert drivers.read(sql) == first[type_], (url_key, type_)
        return first

    plain_jdbc, jdbc = read_all(control, "jdbc_url"), read_all(repaired, "jdbc_url")
    own = read_all(repaired, "async_url")
    for type_, texts in values.items():
        rows = zip(texts, own[type_], jdbc[type_], plain_jdbc[type_], strict=True)
        for index, (text, own_row, jdbc_row, plain_row) in enumerate(rows):
            assert own_row.items() <= jdbc_row.items(), (type_, text)
            assert "getString" in own_row
            # The repair of JDBC only withholds whole numbers, and adds conversions.
            changed = {name for name, value in plain_row.items() if jdbc_row.get(name) != value}
            assert changed <= WHOLE_GETTERS - jdbc_row.keys(), (type_, text)
            for name in WHOLE_GETTERS & jdbc_row.keys():
                assert int(jdbc_row[name]) == Decimal(jdbc_row["getString"].replace("$", "")), (type_, text)
            if text is None:
                assert own_row == jdbc_row == {"getString": "", "getBytes": ""}
            elif index > len(EDGES[type_]):
                assert own_row[OWN_GETTERS[type_]] == plain_row[OWN_GETTERS[type_]]
                if type_.startswith("timestamp"):
                    assert datetime.fromisoformat(own_row["Instant"]) == datetime.fromisoformat(text)


@pytest.mark.parametrize("url_key", SCHEMES)
def test_a_statement_follows_its_parameters_and_its_table(repaired, url_key):
    repaired.connect(url_key)
    parameters = {
        "Integer=1": "1",
        "Long=1099511627776": "1099511627776",
        "Double=1.5": "1.5",
        "BigDecimal=19.90": "19.90",
        "Boolean=true": "true",
        "String=é": "é",
        f"UUID={ID}": ID,
        "bytes=00ff": "\\x00ff",
        'Strings=a"b,NULL': '{"a\\"b","NULL"}',
        "null=": "",
        "arrays=00ff": '{"\\\\x00ff"}',
        "LocalDate=2030-01-31": "2030-01-31",
        "LocalTime=12:00:00.5": "12:00:00.5",
        "LocalDateTime=2030-01-31T12:00": "2030-01-31 12:00:00",
        "OffsetDateTime=2030-01-31T12:00+01:00": "2030-01-31 16:30:00+05:30",
    }
    for _ in range(7):
        assert {each: repaired.query("SELECT ?::text AS v", each) for each in parameters} == parameters

    assert repaired.query('SELECT 1 AS "V", 2 AS v') == "1"
    repaired.database.query("DROP TABLE IF EXISTS items; CREATE TABLE items AS SELECT 1 AS v")
    assert {repaired.query("SELECT * FROM items") for _ in range(7)} == {"1"}
    repaired.database.query("ALTER TABLE items ADD note text")
    assert repaired.query("SELECT * FROM items") == "1"
    merge = "MERGE INTO items USING (SELECT) AS one ON true WHEN MATCHED THEN UPDATE SET v = 2"
    assert repaired.query(merge, command="update") == "1"


@pytest.mark.parametrize("zone", ["UTC", "GMT-03:00"])
def test_an_instant_is_stored_unchanged_in_any_time_zone(start, zone):
    moment = "2030-01-31T12:00:00Z"
    with start(zone=zone) as drivers:
        drivers.connect()
        drivers.database.query("DROP TABLE IF EXISTS times; CREATE TABLE times (a timestamp, b timestamptz)")
        drivers.query("INSERT INTO times VALUES (?, ?) RETURNING 1 AS v", *[f"Instant={moment}"] * 2)
        [plain], [zoned] = (drivers.read(f"SELECT {column} AS v FROM times") for column in "ab")
    assert plain["Instant"] == zoned["Instant"] == moment
    assert (
        zoned["getString"] == {"UTC": "2030-01-31 12:00:00+00", "GMT-03:00": "2030-01-31 09:00:00-03"}[zone]
    )


def test_only_async_url_has_numbered_placeholders_and_pgsql(repaired):
    repaired.connect()
    assert repaired.query("SELECT $1::text AS v", "String=a") == "a"
    repaired.connect("jdbc_url")
    assert "index is out of range" in repaired.query("SELECT $1::text AS v", "String=a")
    assert "@PgSql needs async_url" in repaired.query("SELECT 1 AS v", command="pgsql")
    seconds = "SELECT extract(epoch FROM ?::timestamptz)::int AS v"
    assert repaired.query(seconds, "Instant=1970-01-01T00:00:00Z") == "0"


def test_arrays_are_read_as_exactly_as_other_values(repaired):
    """The repositories that `@PgSql` generates read arrays with `getObject`."""

    def read(expression, type_):
        return repaired.query(f"SELECT {expression} AS v", f"String={type_}", command="array")

    repaired.connect()
    assert read("ARRAY[1, NULL]", "Integer") == "[1, null]"
    assert read("'{}'::int[]", "Integer") == "[]"
    assert read("ARRAY[[1, 2], [3, 4]]", "Long") == "[[1, 2], [3, 4]]"
    assert read("""ARRAY['a "b", \\', 'NULL', '', 'é']""", "String") == '[a "b", \\, NULL, , é]'
    assert read("ARRAY['\\x00ff'::bytea]", "bytes") == "[[0, -1]]"
    assert read("ARRAY[timestamptz '2030-01-31 12:00Z']", "Instant") == "[2030-01-31T12:00:00Z]"
    for inexact in ("ARRAY[2147483648]", "ARRAY[1.5]"):
        assert read(inexact, "Integer").startswith("error")


def test_without_the_repair_the_drivers_alter_values(control):
    for url_key in SCHEMES:
        control.connect(url_key)
        assert control.read("SELECT 19.99 AS v")[0]["getLong"] == "19"
    control.connect()
    assert control.query("SELECT 'Paid?' AS v") == "Paid$1"
    assert control.read("SELECT 2147483648 AS v")[0]["getInt"] == "-2147483648"
    assert control.query("SELECT 1 AS v, 2 AS v") == "2"
    seconds = "SELECT extract(epoch FROM ?::timestamptz)::int AS v"
    assert control.query(seconds, "Instant=1970-01-01T00:00:00Z") == "12600"


@pytest.mark.parametrize("url_key", SCHEMES)
def test_only_a_statement_that_has_not_committed_may_be_retried(repaired, url_key):
    """Aether's retry interceptor repeats a call whose error is transient."""

    def classify(sql):
        return repaired.query(sql, command="retry")

    def raise_(state):
        return classify(f"DO $$ BEGIN RAISE SQLSTATE '{state}'; END $$")

    repaired.connect(url_key, pool_config={"connection_timeout": "3s"})
    assert raise_("23505") == "ConstraintViolation"
    assert raise_("40001") == raise_("40P01") == "TransactionRolledBack, transient"
    assert classify("SELECT pg_sleep(60)") == "TimedOut, transient"
    assert classify("SELECT pg_terminate_backend(pg_backend_pid())") == "QueryFailed"
    assert classify("SELECT 1") == "1"


@pytest.mark.parametrize("url_key", SCHEMES)
def test_a_transaction_that_has_rolled_back_reports_no_commit(repaired, control, url_key):
    for drivers in (repaired, control):
        drivers.connect(url_key)
    assert "transaction is aborted" in repaired.query("SELECT 1 / 0", command="ignore")
    assert control.query("SELECT 1 / 0", command="ignore") == "0"


def test_a_transaction_that_a_plain_statement_has_begun_does_not_reach_the_next_one(repaired):
    repaired.connect()
    repaired.query("BEGIN", command="update")
    repaired.query("CREATE TABLE committed ()", command="update")
    assert repaired.database.query("SELECT to_regclass('committed')") == "committed"


@pytest.mark.parametrize("url_key", SCHEMES)
def test_a_url_without_sslmode_verifies_its_server(repaired, control, url_key):
    for drivers in (repaired, control):
        drivers.connect(url_key, host=HOST)
    assert "PKIX path" in repaired.query(IS_ENCRYPTED)
    assert control.query(IS_ENCRYPTED) in {"t", "f"}

    with disable_tls(repaired.database):
        assert repaired.query(IS_ENCRYPTED).startswith("error")
    repaired.connect(url_key, f"?sslrootcert={repaired.database.ca}", HOST)
    assert repaired.query(IS_ENCRYPTED) == "t"


def test_a_listener_cannot_log_in_without_tls(repaired, control):
    for drivers in (repaired, control):
        drivers.connect(parameters="?sslmode=verify-full", host=HOST)
    assert "delivers no notifications" in repaired.query("listener", command="listen")
    assert control.query("listener", command="listen") == "listening"


@pytest.mark.parametrize("method", ["scram-sha-256", "md5", "password"])
def test_each_kind_of_password_logs_in(repaired, method):
    database, user, password = repaired.database, f"by_{method[:3]}", 'p@ss:/?"\\ %41'
    encryption = "md5" if method == "md5" else "scram-sha-256"
    database.query(f"SET password_encryption = '{encryption}'; CREATE USER {user} PASSWORD '{password}'")
    rules = database.directory / "data/pg_hba.conf"
    rules.write_text(f"host all {user} all {method}\n{rules.read_text('utf-8')}", "utf-8")
    database.stop()
    database.start()

    for given, answer in {password: user, "wrong": "authentication failed", "": "has none"}.items():
        repaired.connect(username=user, password=given)
        assert answer in repaired.query("SELECT current_user AS v")


@pytest.mark.parametrize("command", ["query", "migrate"])
def test_no_password_reaches_an_error_or_the_log(repaired, command):
    server = f"127.0.0.1:{repaired.database.port}"
    urls = [
        f"postgresql://with_password:hunter@hunter/hunter@{server}/postgres",
        f"postgresql://with_password:hunter@{server}",
        f"postgresql://{server}/postgres?password=hunter",
        "with_password:hunter",
        f"jdbc:postgresql://with_password:hunter@{server}/postgres",
        f"jdbc:postgresql://{server}/postgres?user=with_password&password=hunter",
        f"jdbc:postgresql://{server}/postgres?password=%hunter",
        f"jdbc:postgresql://{server}/a/b?password=hunter",
        f"jdbc:postgresql://{server}?password=hunter",
        f"jdbc:mysql://me:hunter@{server}/shop",
    ]
    for url in urls:
        url_key = "jdbc_url" if url.startswith("jdbc") else "async_url"
        repaired.connect(url_key, username="with_password", password="hunter", **{url_key: url})
        answer = repaired.query("SELECT 1 AS v", command=command)
        assert answer.startswith("error"), url
        assert "hu" not in answer, url
    assert "hunter" not in "".join(repaired.log)


@pytest.mark.parametrize("url_key", SCHEMES)
def test_ca_certificates_verifies_the_server(repaired, control, url_key):
    stranger = create_certificate(repaired.directory, "stranger").read_text("utf-8")
    both = stranger + repaired.database.ca.read_text("utf-8")

    def query(mode, host, ca, drivers=repaired):
        drivers.connect(url_key, mode and f"?sslmode={mode}", host, ca_certificates=ca)
        return drivers.query(IS_ENCRYPTED)

    assert query("verify-full", HOST, both) == "t"
    assert query("verify-full", HOST, both, control) != "t"
    assert query("verify-ca", WRONG_HOST, both) == "t"
    for mode in ("verify-full", ""):
        assert WRONG_HOST in query(mode, WRONG_HOST, both)
    for mode in ("verify-full", "verify-ca", ""):
        assert "PKIX path" in query(mode, HOST, stranger)
    assert "ignores the CA" in query("require", HOST, both)
    assert query("verify-full", HOST, "not a certificate").startswith("error")

    repaired.connect(url_key, f"?sslmode=verify-full&sslrootcert={repaired.database.ca}", HOST)
    assert repaired.query(IS_ENCRYPTED) == "t"


@contextmanager
def disable_tls(database):
    def set_tls(value):
        database.query(f"ALTER SYSTEM SET ssl = {value}")
        database.query("SELECT pg_reload_conf()")
        wait_for(lambda: database.query("SHOW ssl") == value, "the reload")

    set_tls("off")
    try:
        yield
    finally:
        set_tls("on")


@pytest.mark.parametrize("command", ["query", "pgsql", "migrate"])
def test_async_url_obeys_sslmode(repaired, control, command):
    def query(parameters, host=HOST, drivers=repaired):
        drivers.connect("async_url", parameters, host)
        return drivers.query(IS_ENCRYPTED, command=command)

    assert query("?sslmode=require") == query("?sslmode=prefer") == "t"
    assert query("?sslmode=disable") == query("", "localhost") == query("", "127.0.0.1") == "f"
    assert "PKIX path" in query("")
    assert "PKIX path" in query("?sslmode=verify-full")
    assert "needs ca_certificates" in query("?sslmode=verify-ca")
    assert "must be verify-full" in query("?sslmode=requier")
    assert "but has [currentSchema]" in query("?sslmode=require&currentSchema=shop")
    with disable_tls(repaired.database):
        assert "sslmode=disable" in query("")
        assert "does not offer TLS" in query("?sslmode=require")
        assert query("?sslmode=disable") == query("?sslmode=prefer") == "f"
    assert query("?sslmode=verify-full", drivers=control) == "f"


def test_the_timeout_limits_statements_except_those_of_migrations(repaired, control):
    slow = "SELECT 'done' AS v FROM pg_sleep(4)"
    for drivers in (repaired, control):
        drivers.connect(pool_config={"connection_timeout": "3s"})
    assert "canceling statement" in repaired.query(slow)
    assert repaired.query(slow, command="migrate") == "done"
    assert control.query(slow) == "done"

    waiting = repaired.query("SELECT 'done' AS v FROM pg_sleep(2)", "Integer=3", command="fill")
    assert "all connections of the pool were in use" in waiting
    repaired.database.query("CREATE TABLE IF NOT EXISTS copied (v int)")
    assert "COPY FROM STDIN" in repaired.query("COPY copied FROM STDIN", command="update")
    assert repaired.query("SELECT 1 AS v") == "1"


@contextmanager
def freeze(processes):
    """Stop some of the server's processes, so that they neither respond nor close their connections."""
    for each in processes:
        os.kill(int(each), signal.SIGSTOP)
    try:
        yield
    finally:
        for each in processes:
            os.kill(int(each), signal.SIGCONT)


def test_a_silent_server_fails_at_most_one_query(repaired, control):
    backend = "SELECT pg_backend_pid() AS v FROM pg_sleep(1)"
    repaired.connect(pool_config={"connection_timeout": "4s", "max_connections": 5})
    old = set(repaired.query(backend, "Integer=5", command="fill").split())
    assert len(old) == 5
    with freeze(old):
        answers = [repaired.query("SELECT 1 AS v") for _ in range(6)]
    assert answers[0] == "1" or "did not respond" in answers[0]
    assert set(answers[1:]) == {"1"}

    repaired.connect(pool_config={"max_lifetime": "1s"})
    assert repaired.query(backend) != repaired.query(backend)

    control.connect(pool_config={"connection_timeout": "1s"})
    with ThreadPoolExecutor(1) as pool, freeze([control.query(backend)]), pytest.raises(TimeoutError):
        pool.submit(control.query, "SELECT 1 AS v").result(8)


def test_a_datasource_connects_after_its_first_attempt_has_failed(repaired):
    database = repaired.database
    # A wrong password must fail at once, and not after this timeout.
    keys = {"username": "with_password", "password": "right", "pool_config": {"connection_timeout": "10m"}}
    for url_key in SCHEMES:
        for command in ("query", "migrate"):
            database.query("ALTER USER with_password PASSWORD 'old'")
            repaired.connect(url_key, **keys)
            assert "password authentication failed" in repaired.query("SELECT 1 AS v", command=command)
            database.query("ALTER USER with_password PASSWORD 'right'")
            assert repaired.query("SELECT 1 AS v", command=command) == "1"

    database.stop()
    with ThreadPoolExecutor(1) as pool:
        try:
            repaired.connect(pool_config={"connection_timeout": "100s"})
            answer = pool.submit(repaired.query, "SELECT 1 AS v")
            with pytest.raises(TimeoutError):
                answer.result(2)
        finally:
            database.start()
        assert answer.result() == "1"
