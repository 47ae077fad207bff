"""Measures the speed of this host, so that figures from different hosts can be compared. See README.md."""

import bz2
import hashlib
import os
import platform
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median

# The speed of bzip2 depends neither on how Python was built nor on special instructions, and it releases the GIL.
DATA = hashlib.shake_128(b"host speed").hexdigest(1_000_000).encode()
SAMPLES = 5


def measure_speed(threads: int) -> float:
    """The MB per second of wall-clock time that each of several threads compresses, as the median of the samples."""
    seconds = []
    with ThreadPoolExecutor(threads) as pool:
        for _ in range(SAMPLES):
            start = time.perf_counter()
            list(pool.map(bz2.compress, [DATA] * threads))
            seconds.append(time.perf_counter() - start)
    return len(DATA) / 1e6 / median(seconds)


def print_host_speed() -> None:
    """Print the line that belongs beside each result. Call it before anything else runs."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    print(
        f"Host speed: {measure_speed(1):.1f} MB/s on one core, and {measure_speed(cores):.1f} MB/s "
        f"on each of {cores} {platform.machine()} cores.\n",
        flush=True,
    )


if __name__ == "__main__":
    print_host_speed()
