"""Measures what many releases of a service leave in the heap, in `/tmp` and in the metrics. See README.md."""

from host_speed import print_host_speed
from rig.cluster import Setup
from rig.launch import create_parser, launch, print_header, print_row
from rig.service import build_service

MAX_HEAP_MB = 150
COLUMNS = (
    "live heap, MB",
    "`/tmp`, MiB",
    "time series of Aether and the supervisor",
    "of the garbage collector",
)


def main() -> None:
    """Print the measurements. The exit code is 1 if a heap is too large, or if anything else has grown."""
    parser = create_parser(__doc__, vcpus=1)
    add = parser.add_argument
    add("--few", type=int, default=10, help="releases before the first traffic (default: %(default)s)")
    add("--many", type=int, default=30, help="releases in all (default: %(default)s)")
    add("--settle-seconds", type=int, default=420, help="traffic after the few (default: %(default)s)")
    add("--traffic-seconds", type=int, default=1800, help="traffic after all (default: %(default)s)")
    add("--java-options", default="", help="additional options of the nodes, as in --java-options=-Xmx1g")
    options = parser.parse_args()
    if not 0 < options.few < options.many:
        parser.error("--few must be positive, and less than --many")
    print_host_speed()
    jar = build_service(options.logs.resolve() / "service")
    traffic = {options.few: options.settle_seconds, options.many: options.traffic_seconds}
    results = []
    with launch("deployments_cluster", options, Setup("ours", options.vcpus, options.java_options)) as call:
        print_header("releases", "traffic since then", *COLUMNS)
        for number in range(1, options.many + 1):
            call("deploy_version", jar=str(jar), version=f"1.0.{number}")
            if number in traffic:
                print_row(number, "none", *call("measure").values())
                outcome = call("send_traffic", seconds=traffic[number])
                results.append(call("measure"))
                print_row(number, outcome, *results[-1].values())
    few, many = results
    if many["heap_mb"] >= MAX_HEAP_MB:
        raise SystemExit(f"A live heap has reached {MAX_HEAP_MB} MB.")
    # The JVM adds series when it first collects for one of its few causes, with or without deployments.
    if any(many[name] > few[name] for name in ("tmp_mib", "series")):
        raise SystemExit(f"{options.many} releases leave more than {options.few} do.")


if __name__ == "__main__":
    main()
