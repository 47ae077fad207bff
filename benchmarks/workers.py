"""Measures the start, the capacity and the memory of standalone workers, and kills all core nodes. See README.md."""

from statistics import median

from host_speed import print_host_speed
from rig.cluster import Setup
from rig.launch import create_parser, launch, print_header, print_row

CORE_NODES = 3
WORKERS = 2
SAMPLES = 3
MIN_SHARE = 0.85


def main() -> None:
    """Print the measurements. The exit code is 1 if a worker adds too little, or fails without the core nodes."""
    options = create_parser(__doc__, vcpus=0.3).parse_args()
    print_host_speed()
    with launch("workers_cluster", options, Setup("ours", options.vcpus, has_workers=True)) as call:
        starts = [call("time_start") for _ in range(WORKERS)]
        print(
            "From the container's start until it serves, with 1 vCPU:", *(f"{each:.0f} s" for each in starts)
        )
        call("warm_up")
        # The sizes take turns, so that a change in the host's speed affects all of them.
        rounds = [[call("saturate", workers=each) for each in range(WORKERS + 1)] for _ in range(SAMPLES)]
        samples = list(zip(*rounds, strict=True))
        rates = list(map(median, samples))
        shares = [(rates[each + 1] - rates[each]) / (rates[0] / CORE_NODES) for each in range(WORKERS)]
        print_header("workers", "requests/s", "added, of a core node's capacity")
        for workers, (values, added) in enumerate(
            zip(samples, ["", *(f"{each:.0%}" for each in shares)], strict=True)
        ):
            print_row(workers, f"{median(values):.1f} ({min(values):.1f} to {max(values):.1f})", added)
        print("Memory of each container, in MiB:", call("measure_memory"), flush=True)
        failed, total, seconds = call("lose_core_nodes")
        print(
            f"The core nodes were away for {seconds:.0f} s. Meanwhile, {failed} of {total:,} requests failed."
        )
    if min(shares) < MIN_SHARE or failed:
        raise SystemExit(1)


if __name__ == "__main__":
    main()
