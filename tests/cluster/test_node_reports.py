"""A node says why it cannot start, and how much of its CPU limit it uses."""

from __future__ import annotations

import os
import re
import subprocess

import pytest

from aether_infra.cluster.cluster import RESERVED_VARIABLES, AetherCluster
from aether_infra.cluster.supervisor import FIXED_ID_SCRIPTS, SLOT_SCRIPTS, render_supervisor
from aether_infra.cluster.supervisor.minify import minify_shell

LINK_ERROR = """WARNING: A restricted method in java.lang.System has been called
Exception in thread "main" java.lang.UnsatisfiedLinkError: failed to load the required native library
Caused by: java.lang.UnsatisfiedLinkError: libnetty_quiche.so: failed to map segment from shared object
\t... 12 more"""
"""Shortened from Aether 1.0.0-alpha with a `noexec` temporary directory. Its JVM then keeps running."""
BAD_OPTION = "Unrecognized VM option 'Nope'\nError: Could not create the Java Virtual Machine."
WITHOUT_PEERS = """
    prepare_node() { mkdir /tmp/health; }
    request() { false; }
    wait_for_roster() { touch /tmp/health/slot; }
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("scripts", "errors", "ending", "cause"),
    [
        (
            FIXED_ID_SCRIPTS,
            LINK_ERROR,
            "exec sleep 100",
            "Exception in .* Caused by: .* failed to map segment",
        ),
        (SLOT_SCRIPTS, LINK_ERROR, "exec sleep 100", "Exception in .* Caused by: .* failed to map segment"),
        (FIXED_ID_SCRIPTS, BAD_OPTION, "exit 1", "Unrecognized VM option 'Nope'"),
        (FIXED_ID_SCRIPTS, "100%s \\n $HOME", "exit 65", "it exited with status 65"),
    ],
    ids=["main thread dies", "main thread of a slot dies", "bad option", "other exit"],
)
def test_a_node_that_cannot_start_ends_its_container_with_the_cause(tmp_path, scripts, errors, ending, cause):
    script = render_supervisor(scripts).replace("\ntrap terminate_", f"{WITHOUT_PEERS}trap terminate_")
    script = re.sub("/(tmp|data)/", f"{tmp_path}/", minify_shell(script, RESERVED_VARIABLES))
    environment = AetherCluster(name="test").environment("a:a:1,b:b:1,c:c:1", "a")
    result = subprocess.run(
        ["sh", "-c", script, "start-node", "sh", "-c", f"printenv ERRORS >&2; {ending}"],
        env={**environment, "PATH": os.environ["PATH"], "ERRORS": errors},
        capture_output=True,
        text=True,
        timeout=90,
        check=False,
    )
    lines = result.stderr.splitlines()
    assert result.returncode != 0
    assert set(errors.splitlines()) <= set(lines)
    assert re.match(f"aether-infra: the node cannot start: {cause}", lines[-1])


@pytest.mark.parametrize(
    ("units", "cgroup_v2", "cgroup_v1", "percent"),
    [
        ("", "max 100000", "", 10),
        ("", "", "-1", 10),
        ("", "50000 100000", "", 80),
        ("", "", "200000", 20),
        ("1024", "", "", 40),
    ],
    ids=["VM", "VM with cgroup v1", "pod", "pod with cgroup v1", "Fargate"],
)
def test_cpu_use_is_relative_to_the_lowest_limit(shell, units, cgroup_v2, cgroup_v1, percent):
    """The processes use 24 s in a minute, on a host with four vCPUs."""
    commands = f"""
        now() {{ echo "$clock"; }}
        grep() {{ if [ "$3" = /proc/cpuinfo ]; then echo 4; else command grep "$@"; fi; }}
        cat() {{
            case $1 in
            /proc/*) echo "7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 $((3000000000 + used)) $used $used $used 20 0" ;;
            */cpu.max) echo '{cgroup_v2}' ;;
            *quota*) echo '{cgroup_v1}' ;;
            *) echo 100000 ;;
            esac
        }}
        can_probe_writes() {{ :; }}
        write_probe() {{ echo "$1"; }}
        request() {{ false; }}
        clock=100 used=0; measure_cpu; probe_writes
        clock=160 used=600; measure_cpu; probe_writes
        is_core=no; print_metrics | grep cpu"""
    first, second, gauge = shell(commands, environment={"AETHER_INFRA_CPU_UNITS": units}).splitlines()
    assert (first, second) == ("100", f"160 {percent}")
    assert float(gauge.removeprefix("aether_infra_cpu_utilization ")) == percent / 100
