"""The manager resumes from its journal after a crash."""

import asyncio
import sqlite3
from pathlib import Path
from typing import Any

import pytest
from demo_cluster import create_demo_cluster
from virtual_time import run

from aether_infra.manager.cloud_interface import NodeSpec
from aether_infra.manager.journal import Journal, JournalError, Operation


@pytest.mark.parametrize("kind", ["create", "terminate"])
def test_operation_resumes_after_a_crash_at_any_step(kind: Any, tmp_path: Path) -> None:
    """The manager is killed after 5, 10, 15, … seconds, in different steps of the operation."""

    async def scenario() -> None:
        journal = tmp_path / "journal.db"
        demo = create_demo_cluster(journal=journal)
        request = Operation(id="", kind="create")
        async with demo.manager as manager:
            operation = await manager.operations.submit(request)
            if kind == "terminate":
                await demo.finish(operation)
                request = Operation(id="", kind=kind, machine_id=operation.node_id)
                operation = await manager.operations.submit(request)
        for attempt in range(1, 20):
            async with create_demo_cluster(journal=journal, cloud=demo.cloud).manager as manager:
                await asyncio.sleep(5 * attempt)
                found = manager.journal.operation(operation.id)
                assert found
                if found.finished:
                    break
        assert (found.state, len(demo.workers)) == ("succeeded", 1 if kind == "create" else 0), found.error
        assert all(instance.registered for instance in demo.workers)

    run(scenario)


def test_resumes_the_journal_of_an_earlier_version(tmp_path: Path) -> None:
    """The journal has an unfinished creation, a rollback and a termination."""

    async def scenario() -> None:
        with sqlite3.connect(tmp_path / "journal.db") as database:
            database.executescript(Path(__file__).with_name("journal-9dde9ee.sql").read_text("utf-8"))
        database.close()
        demo = create_demo_cluster(min_nodes=5, max_nodes=9, journal=tmp_path / "journal.db", scaling={})
        drained, terminated, serving, cancelled = (
            "worker-1581c82434",
            "worker-5c182717a5",
            "worker-ae612c3b3a",
            "worker-28bc8ebf8a",
        )
        for number, node_id in ((4, drained), (5, terminated), (7, serving), (8, cancelled)):
            demo.cloud._count = number - 1  # noqa: SLF001 - the journal has these ids
            demo.cloud.create_node(NodeSpec(node_id=node_id))
            demo.cloud.instances[f"machine-{number}"].registered = node_id in {terminated, serving}
        async with demo.manager as manager:
            await asyncio.sleep(300)
            assert manager.journal.unfinished() == []
            workers = {instance.node_id: instance.registered for instance in demo.workers}
            assert workers.pop(drained) is False
            assert workers.keys() >= {serving, "worker-f26455e6be"}
            assert not workers.keys() & {terminated, cancelled}
            assert all(workers.values())
            assert manager.journal.operation_of_key("k1")

    run(scenario)


@pytest.mark.further
def test_second_manager_cannot_open_the_journal(tmp_path: Path) -> None:
    first = Journal(tmp_path / "journal.db")
    with pytest.raises(JournalError, match="another manager is using it"):
        Journal(tmp_path / "journal.db")
    first.close()
    Journal(tmp_path / "journal.db").close()


def test_full_disk_stops_changes_until_there_is_space(tmp_path: Path) -> None:
    async def scenario() -> None:
        demo = create_demo_cluster(journal=tmp_path / "journal.db")
        async with demo.manager as manager:
            database = manager.journal._database  # noqa: SLF001 - simulates a full disk
            [[pages]] = database.execute("PRAGMA page_count").fetchall()
            database.execute(f"PRAGMA max_page_count = {pages}")
            with pytest.raises(JournalError, match="full"):
                manager.journal.note("x" * 100_000)
            assert not manager.journal.writable
            with pytest.raises(JournalError):
                await manager.operations.submit(Operation(id="", kind="create", reason="x" * 5000))
            assert not demo.workers
            database.execute("PRAGMA max_page_count = 100000")
            await asyncio.sleep(60)
            assert manager.journal.writable

    run(scenario)
