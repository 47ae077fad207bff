"""The loads of `overload.py`. All kinds of work share one route: see `slices/work/Hello.java` in the tests."""

import random
from collections.abc import Callable

from attrs import frozen

PROMISE = "promise-25"
INLINE = "inline-25"
POOL = "pool-200"
POOL_CAPACITY = 60
"""Three nodes have four connections each, which a request holds for 200 ms."""
FLOODS = [(work, factor) for work in (PROMISE, INLINE, POOL) for factor in (2, 8)]
SEED = 1


@frozen
class Load:
    """Requests at a fixed rate, which a cluster without protection serves whole."""

    work: list[str]
    """That of each request."""
    rate: float
    preparation: str = ""
    """Work that each node gets once, before the load."""


def steady(work: str, rate: float, seconds: float, preparation: str = "") -> Load:
    """The same work in each request."""
    return Load([work] * round(rate * seconds), rate, preparation)


def varying(work_at: Callable[[float], str], rate: float, seconds: float) -> Load:
    """Work that depends on the seconds since the start."""
    return Load([work_at(number / rate) for number in range(round(rate * seconds))], rate)


def wait_randomly(_: float) -> Load:
    """The waits are spread evenly."""
    choose = random.Random(SEED).randrange  # noqa: S311 - no secret
    return varying(lambda _: f"wait-{choose(4000)}", 100, 10)


def slow_down(by_milliseconds: int, seconds: int) -> Load:
    """After three seconds, the wait grows by half a second per second."""
    return varying(lambda at: f"wait-{50 + min(by_milliseconds, max(0, 500 * (at - 3))):.0f}", 100, seconds)


def stall(_: float) -> Load:
    """All calls from the second to the sixth second end together."""
    return varying(lambda at: f"wait-{1000 * (6 - at) if 2 <= at < 6 else 30:.0f}", 90, 8)


def mix(_: float) -> Load:
    """The queries use two thirds of the pool."""
    choose = random.Random(SEED).choices  # noqa: S311 - no secret
    return varying(lambda _: choose(["light", "pool-160", "wait-2500"], [45, 50, 5])[0], 100, 8)


HEALTHY: dict[str, Callable[[float], Load]] = {
    "300 requests of 3 s in flight": lambda _: steady("wait-3000", 100, 10),
    "a burst of 500 light requests": lambda _: steady("light", 2000, 0.25),
    "random waits of up to 4 s": wait_randomly,
    "a dependency slows to 3 s": lambda _: slow_down(3000, 13),
    "a dependency slows to 1 s": lambda _: slow_down(1000, 12),
    "a burst of 2 s of pool work": lambda _: steady(POOL, 8 * POOL_CAPACITY, 0.25),
    "a pool at 85 %": lambda _: steady(POOL, 0.85 * POOL_CAPACITY, 10),
    "slow requests beside background jobs": lambda _: steady("wait-1000", 60, 10, "jobs-12000"),
    "70 % CPU": lambda capacity: steady(PROMISE, 0.7 * capacity, 12),
    "a burst of 2 s of CPU work": lambda capacity: steady(PROMISE, 8 * capacity, 0.25),
    "a dependency stalls for 4 s": stall,
    "cache hits, queries and a few slow calls": mix,
    "handlers that block for 20 ms": lambda _: steady("block-20", 150, 8),
}
"""Each function gets the cluster's capacity for `PROMISE`."""
NEED_CAPACITY = ("70 % CPU", "a burst of 2 s of CPU work")
