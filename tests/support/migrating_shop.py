"""An application whose migrations write notes, on real nodes of Aether 1.0.0-rc4, with PostgreSQL behind a proxy."""

# ruff: noqa: S311, S608 - seeded test data

import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from random import Random

from attrs import frozen
from cutting_proxy import Chunk, CuttingProxy
from local_database import Database, run_database
from servers import wait_for

from aether_infra.applications import repository, responses
from aether_infra.applications.attempt import send_blueprint
from aether_infra.applications.jars import Blueprint
from aether_infra.remote.management_api import ManagementApi

type Scripts = Mapping[str, str]
type FindCut = Callable[[Chunk], int | None]

A, B, C, D, E = (f"INSERT INTO public.notes (note) VALUES ('{each}');\n" for each in "abcde")
WAIT = "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM public.gate) LOOP PERFORM pg_sleep(0.1); END LOOP; END $$;"
SCRIPTS = {"V1__a": f"BEGIN; {A}{A} COMMIT;", "V2__b": B}
RECORD = re.compile(rb"INSERT INTO \S*aether_schema_history\b")
NO_SCHEMAS = """
    SET client_min_messages = warning;
    ALTER ROLE shop RESET ALL;
    DROP SCHEMA IF EXISTS public, shop, billing, moved CASCADE;
    CREATE SCHEMA public;
    GRANT ALL ON SCHEMA public TO PUBLIC;
"""
TABLES = """
    CREATE TABLE public.notes (id serial, note text);
    CREATE TABLE public.gate ();
    CREATE FUNCTION public.count_records() RETURNS int LANGUAGE plpgsql STABLE AS $$ BEGIN
        RETURN (SELECT count(*) FROM aether_schema_history); EXCEPTION WHEN undefined_table THEN RETURN 0; END $$;
    GRANT ALL ON public.notes, public.notes_id_seq, public.gate TO PUBLIC;
"""

SAMPLE = Path(__file__).with_name("history_of_0_15_0.sql")
"""A database that 0.15.0 has half migrated with the following scripts. Never change either."""
FIRST_RELEASE = {
    "B1__all": E,
    "V1__a": f"\ufeff-- Größe?\r\n{A}",
    "V002__b": f"BEGIN; {B} COMMIT;",
    "U2__b": E,
    "R__view": "CREATE VIEW public.letters AS SELECT note FROM public.notes; INSERT INTO notes (note) VALUES ('r');",
}
OTHER_APPLICATION = {"V100__other": "INSERT INTO public.notes (note) VALUES ('o');"}
INTERRUPTED_RELEASE = FIRST_RELEASE | {"V3__c": C, "V4__d": D, "V5__e": E}
SAMPLE_NOTES = "abroc"


@contextmanager
def run_shop_database() -> Iterator[Database]:
    with run_database() as database:
        database.query("CREATE ROLE shop LOGIN; CREATE ROLE billing LOGIN")
        database.query("CREATE DATABASE shop OWNER shop")
        yield database


def describe_datasource(key: str, address: str, user: str = "shop", options: str = "") -> dict[str, object]:
    """The proxy reads the statements, so there is no TLS. With one connection, every run has the same turns."""
    url = f"{'jdbc:' * (key == 'jdbc_url')}postgresql://{address}/shop?sslmode=disable{options}"
    pool = {"min_connections": 1, "max_connections": 1, "connection_timeout": "120s"}
    return {key: url, "username": user, "password": "unused", "pool_config": pool}


def cut_after_record(turns: int) -> FindCut:
    """Turn 0 is the insert of the first record, 2 is the COMMIT, and 3 is the response to that."""
    inserts = []

    def find_cut(chunk: Chunk) -> int | None:
        if RECORD.search(chunk.data):
            inserts.append(chunk.turn)
        return 0 if inserts and chunk.turn == inserts[0] + turns else None

    return find_cut


@frozen
class Shop:
    """One application and its datasource. Its slice must be in the repository."""

    api: ManagementApi
    database: Database
    proxy: CuttingProxy
    datasource: str = "async"
    name: str = "ping"
    version: str = "1.0.0"

    @property
    def slice(self) -> str:
        return f"com.example:{self.name}-ping:1.0.0"

    def sql(self, statement: str) -> str:
        return self.database.query(statement, "shop")

    def reset(self) -> None:
        self.proxy.arm(lambda _: None)
        self.sql(NO_SCHEMAS + TABLES)

    def load_sample(self) -> None:
        self.sql(NO_SCHEMAS)
        self.database.run_script(SAMPLE.read_bytes(), "shop")

    def read_notes(self) -> str:
        return self.sql("SELECT string_agg(note, '' ORDER BY id) FROM public.notes")

    def list_histories(self) -> list[str]:
        query = "SELECT schemaname FROM pg_tables WHERE tablename = 'aether_schema_history' ORDER BY 1"
        return self.sql(query).split()

    def wait_for_sleeper(self) -> None:
        sleepers = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        wait_for(lambda: self.sql(sleepers) != "0", "the script to start")

    def open_gate(self) -> None:
        self.sql("INSERT INTO public.gate DEFAULT VALUES")

    def pack(self, scripts: Scripts) -> bytes:
        files = {f"schema/{self.datasource}/{name}.sql": text.encode() for name, text in scripts.items()}
        return (
            Blueprint(f"com.example:{self.name}:{self.version}", {}, files).with_slices({self.slice: 3}).jar
        )

    def request(self, scripts: Scripts) -> None:
        """Send the request with which `app deploy` starts the migrations."""
        send_blueprint(self.api, repository.upload(self.api, self.pack(scripts)))

    def read_result(self) -> responses.Migration:
        return responses.read_migrations(self.api)[f"database.{self.datasource}"]

    def wait_for_success(self) -> bool:
        status = wait_for(lambda: {self.read_result().status} & {"COMPLETED", "FAILED"}, "the migrations")
        return status == {"COMPLETED"}

    def migrate(self, scripts: Scripts) -> bool:
        """Whether they succeed. It omits the rest of a release, which takes many times as long."""
        self.request(scripts)
        return self.wait_for_success()

    def cut_everywhere(self, prepare: Callable[[], None], scripts: Scripts, states: list[str]) -> int:
        """Cut a release at each request and response, and at 20 seeded bytes. Returns the number of cuts.

        `states` has the notes and the number of records before the release, and after each of its scripts.
        """

        def read_state() -> str:
            # One snapshot, because a commit can still arrive.
            return self.sql("SELECT (SELECT string_agg(note, '' ORDER BY id) FROM notes), count_records()")

        def fail_and_repeat(find_cut: FindCut, where: str) -> list[Chunk]:
            prepare()
            self.proxy.arm(find_cut)
            has_succeeded = self.migrate(scripts)
            chunks = self.proxy.chunks
            self.proxy.arm(lambda _: None)
            assert read_state() in (states[-1:] if has_succeeded else states), where
            assert self.migrate(scripts), (where, self.read_result())
            assert read_state() == states[-1], where
            failures.append(not has_succeeded)
            return chunks

        failures: list[bool] = []
        chunks = fail_and_repeat(lambda _: None, "no cut")
        last_record = [each for each in chunks if RECORD.search(each.data)][-1]
        for turn in range(chunks[-1].turn + 1):
            fail_and_repeat(lambda chunk, turn=turn: 0 if chunk.turn == turn else None, f"turn {turn}")
        for offset in Random(self.datasource).sample(range(last_record.offset), 20):
            fail_and_repeat(_cut_at_byte(offset), f"byte {offset}")
        # A pool may repeat its first connection, and a cut after the last commit is harmless.
        assert sum(failures) > 0.7 * len(failures), failures
        return len(failures) - 1

    def cut_new_database_everywhere(self) -> int:
        return self.cut_everywhere(self.reset, SCRIPTS, ["|0", "aa|1", "aab|2"])

    def cut_sample_everywhere(self) -> int:
        states = [f"{SAMPLE_NOTES}|5", f"{SAMPLE_NOTES}d|6", f"{SAMPLE_NOTES}de|7"]
        return self.cut_everywhere(self.load_sample, INTERRUPTED_RELEASE, states)


def _cut_at_byte(offset: int) -> FindCut:
    return lambda chunk: offset - chunk.offset if offset < chunk.offset + len(chunk.data) else None
