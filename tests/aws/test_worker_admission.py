"""A new standalone worker on EC2 takes its predecessor's place only once it serves."""

import os
import subprocess
from math import inf

import pytest

from aether_infra.aws.constructs.ec2_admission import WARM_UP_SECONDS, admission_script
from aether_infra.cluster.cluster import AetherCluster

INSTANCE = """
PATH='' clock=0
date() { echo "$clock"; }
sleep() { clock=$((clock + $1)); }
curl() {
    case $* in
    *:8071/serving) [ "$serves_at" != inf ] && [ "$clock" -ge "$serves_at" ] ;;
    */api/token) echo token ;;
    */instance-id) echo i-1 ;;
    */aws:autoscaling:groupName) [ -n "$own_group" ] && echo "$own_group" || return 22 ;;
    esac
}
timeout() {
    [ "$api" = works ] || { sleep "$1" && return 124; }
    for last; do :; done
    case $* in *"--instance-id i-1 "*) echo "$last at $clock" ;; esac
}
systemctl() { [ "$clock" -lt "$warm_up_seconds" ] && echo "$1"; }
"""


@pytest.mark.parametrize(
    ("serves_at", "group", "api", "expected"),
    [
        pytest.param(300, "workers", "works", "", id="serves"),
        pytest.param(inf, "workers", "works", "Unhealthy at 600", id="never serves"),
        pytest.param(inf, "workers", "hangs", "poweroff", id="neither serves nor reports"),
        pytest.param(inf, "", "works", "", id="belongs to the manager"),
    ],
)
@pytest.mark.linux
def test_the_outcome_of_a_launch(serves_at: float, group: str, api: str, expected: str) -> None:
    script = admission_script(AetherCluster(name="shop"), "us-west-2")
    variables = {
        "serves_at": str(serves_at),
        "own_group": group,
        "api": api,
        "warm_up_seconds": str(WARM_UP_SECONDS),
    }
    result = subprocess.run(
        ["sh", "-c", INSTANCE + script],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    assert (result.stdout.strip(), result.stderr) == (expected, "")
