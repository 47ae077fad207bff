"""Floods and batch jobs for real nodes, and the application in `integration/runtime/work/` that serves them."""

import asyncio
import random
import re
import shutil
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Coroutine, Sequence
from pathlib import Path
from typing import Any

from attrs import frozen
from bare_nodes import APPLICATION

USER_TIMEOUT = 5
BATCH_TIMEOUT = 60
POOL_CAPACITY = 20
"""The requests for `pool-200` that the four connections of one node serve in a second."""


def build_work(directory: Path) -> Path:
    """Build the application, and return the directory `work-1.0.0` with its JARs."""
    project = shutil.copytree(APPLICATION.with_name("work"), directory / "project")
    shutil.copy(APPLICATION / "pom.xml", project)
    command = ["mvn", "--batch-mode", "--quiet", "package", "-Dapplication=work"]
    subprocess.run(command, cwd=project, check=True, timeout=600)
    release = directory / "work-1.0.0"
    release.mkdir()
    for jar in project.glob("target/*.jar"):
        jar.copy_into(release)
    return release


def list_healthy_loads(nodes: int) -> dict[str, tuple[list[str], float]]:
    """The paths and the rate of the loads in `benchmarks/overload.py` that do not depend on the speed of the CPU."""
    choose = random.Random(1)  # noqa: S311 - a seeded test
    pool = nodes * POOL_CAPACITY

    def vary(task_at: Callable[[float], str], rate: float, seconds: float) -> tuple[list[str], float]:
        return [f"/do/{task_at(number / rate)}" for number in range(round(rate * seconds))], rate

    def slow_down(by_milliseconds: int) -> Callable[[float], str]:
        return lambda at: f"wait-{50 + min(by_milliseconds, max(0, 500 * (at - 3))):.0f}"

    def mix(_: float) -> str:
        return choose.choices(["light", "pool-160", "wait-2500"], [45, 50, 5])[0]

    jobs = ["/do/jobs-12000"] * nodes
    return {
        "300 requests of 3 s in flight": vary(lambda _: "wait-3000", 100, 10),
        "a burst of 500 light requests": vary(lambda _: "light", 2000, 0.25),
        "random waits of up to 4 s": vary(lambda _: f"wait-{choose.randrange(4000)}", 100, 10),
        "a dependency slows to 3 s": vary(slow_down(3000), 100, 13),
        "a dependency slows to 1 s": vary(slow_down(1000), 100, 12),
        "a dependency stalls for 4 s": vary(
            lambda at: f"wait-{1000 * (6 - at) if 2 <= at < 6 else 30:.0f}", 90, 8
        ),
        "a burst of 2 s of pool work": vary(lambda _: "pool-200", 8 * pool, 0.25),
        "a pool at 85 %": vary(lambda _: "pool-200", 0.85 * pool, 10),
        "cache hits, queries and a few slow calls": vary(mix, 33 * nodes, 8),
        "handlers that block for 20 ms": vary(lambda _: "block-20", 150, 8),
        "slow requests beside background jobs": (jobs + ["/do/wait-1000"] * 240 * nodes, 20 * nodes),
    }


@frozen
class Outcome:
    kind: str
    """`served`, `rejected`, `late`, or what else has happened."""
    ended_at: float
    """The seconds since the start of the load."""


def count(outcomes: Sequence[Outcome], since: float = 0) -> Counter[str]:
    return Counter(each.kind for each in outcomes if each.ended_at >= since)


def measure_rate(outcomes: Sequence[Outcome], since: float, until: float) -> float:
    """The requests that were served in each second of a period."""
    return sum(each.kind == "served" and since <= each.ended_at < until for each in outcomes) / (
        until - since
    )


class Traffic:
    """Sends requests to some nodes in turn, and reuses its connections, as a load balancer does."""

    def __init__(self, addresses: Sequence[tuple[str, int]], key: str) -> None:
        self.addresses = addresses
        self.key = key
        self.idle: dict[tuple[str, int], list[tuple[asyncio.StreamReader, asyncio.StreamWriter]]] = {}
        self.began_at = 0.0

    def run(self, *loads: Coroutine[Any, Any, list[Outcome]]) -> list[list[Outcome]]:
        """Run some loads at the same time, and return the outcomes of each."""

        async def run_all() -> list[list[Outcome]]:
            self.idle = {address: [] for address in self.addresses}
            self.began_at = time.monotonic()
            outcomes = await asyncio.gather(*loads)
            for connections in self.idle.values():
                for _, writer in connections:
                    writer.close()
            return outcomes

        return asyncio.run(run_all())

    async def send(self, paths: Sequence[str], rate: float, patience: float = USER_TIMEOUT) -> list[Outcome]:
        """Requests at a fixed rate, which do not wait for each other."""
        requests = []
        for number, path in enumerate(paths):
            await asyncio.sleep(self.began_at + number / rate - time.monotonic())
            requests.append(asyncio.create_task(self.request(number, path, patience)))
        return await asyncio.gather(*requests)

    async def flood(self, path: str, rate: float, seconds: float) -> list[Outcome]:
        return await self.send([path] * round(rate * seconds), rate)

    async def visit(self, path: str, rate: float, seconds: float) -> list[Outcome]:
        """Patient users, who arrive at random times."""
        choose = random.Random(0).uniform  # noqa: S311 - a seeded test

        async def visit_once(number: int) -> Outcome:
            await asyncio.sleep(choose(0, seconds))
            return await self.request(number, path, BATCH_TIMEOUT)

        return await asyncio.gather(*map(visit_once, range(round(rate * seconds))))

    async def batch(self, path: str, connections: int, seconds: float) -> list[Outcome]:
        """Each connection waits for its response, and sends further requests for some seconds."""
        outcomes = []

        async def work(number: int) -> None:
            while time.monotonic() < self.began_at + seconds:
                outcomes.append(await self.request(number, path, BATCH_TIMEOUT))

        await asyncio.gather(*map(work, range(connections)))
        return outcomes

    def measure_capacity(self, path: str, seconds: float = 10) -> float:
        """The rate at which eight clients for each node are served."""
        (outcomes,) = self.run(self.batch(path, 8 * len(self.addresses), seconds))
        assert set(count(outcomes)) == {"served"}, count(outcomes)
        return len(outcomes) / max(each.ended_at for each in outcomes)

    async def request(self, number: int, path: str, patience: float) -> Outcome:
        try:
            async with asyncio.timeout(patience):
                head = await self.exchange(self.addresses[number % len(self.addresses)], path)
        except TimeoutError:
            kind = "late"
        except (OSError, asyncio.IncompleteReadError) as error:
            kind = repr(error)
        else:
            is_rejected = head.startswith("http/1.1 503") and "\r\nretry-after: 1\r\n" in head
            kind = "rejected" if is_rejected else "served" if head.startswith("http/1.1 200") else head[:12]
        return Outcome(kind, time.monotonic() - self.began_at)

    async def exchange(self, address: tuple[str, int], path: str) -> str:
        """Return the head of the response, in lower case."""
        idle = self.idle[address]
        reader, writer = idle.pop() if idle else await asyncio.open_connection(*address)
        try:
            writer.write(f"GET {path} HTTP/1.1\r\nHost: shop\r\nX-API-Key: {self.key}\r\n\r\n".encode())
            head = (await reader.readuntil(b"\r\n\r\n")).decode().lower()
            await reader.readexactly(int(re.findall(r"content-length: (\d+)", head)[0]))
        except BaseException:
            writer.close()
            raise
        if "\r\nconnection: close\r\n" in head:
            writer.close()
        else:
            idle.append((reader, writer))
        return head
