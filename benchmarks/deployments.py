"""Checks that many deployments leave `/tmp` and the metrics no larger than a few do. See README.md."""

from __future__ import annotations

import time

from rig.cluster import Setup
from rig.launch import create_parser, launch, print_header, print_row


def main() -> None:
    """Print both measurements. The exit code is 1 if the second is larger."""
    parser = create_parser(__doc__, vcpus=1)
    add = parser.add_argument
    add("--few", type=int, default=10, help="deployments before the first row (default: %(default)s)")
    add("--many", type=int, default=100, help="deployments in all (default: %(default)s)")
    add("--settle-seconds", type=int, default=420, help="wait before each row (default: %(default)s)")
    add("--java-options", default="", help="additional options of the nodes, as in --java-options=-Xmx1g")
    options = parser.parse_args()
    if not 0 < options.few < options.many:
        parser.error("--few must be positive, and less than --many")
    results = []
    with launch("deployments_cluster", options, Setup("ours", options.vcpus, options.java_options)) as call:
        print_header(
            "deployments",
            "`/tmp`, MiB",
            "time series of Aether and the supervisor",
            "of the garbage collector",
        )
        for number in range(1, options.many + 1):
            call("deploy_version", version=f"1.0.{number}")
            if number in {options.few, options.many}:
                time.sleep(options.settle_seconds)
                results.append(call("measure"))
                print_row(number, *results[-1].values())
    few, many = results
    # The JVM adds series when it first collects for one of its few causes, with or without deployments.
    if any(many[name] > few[name] for name in ("tmp_mib", "series")):
        raise SystemExit(f"{options.many} deployments leave more than {options.few} do.")


if __name__ == "__main__":
    main()
