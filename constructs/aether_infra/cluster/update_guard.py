# ruff: noqa: S603, T201 - it runs system commands, and its output is the log
"""Keep a node running while another core node is not up. Where needed, it is appended to `update_machine.py`."""

import os
import subprocess
import sys
import time
from typing import Any

from aether_infra.cluster.quorum import blocking_nodes

PEER_CHECKS = 12
"""How often to check the core nodes. One that has just restarted may need a moment."""
CHECK_FAILED = "the check on this VM has failed"


def must_wait(guard: dict[str, Any]) -> bool:
    """Whether the update must wait for other core nodes.

    Args:
        guard: `command` runs `check-quorum.sh`, and `node_ids` lists the nodes that the update keeps. With `error`,
            the script exits with that advice instead of skipping the update.
    """
    if os.environ.get("ALLOW_DESTRUCTIVE") == "true":
        return False
    for _ in range(PEER_CHECKS):
        problem = find_problem(guard)
        if not problem:
            return False
        time.sleep(5)
    # If this node is down, the others wait for its update, so a failed check must not skip that.
    if "error" in guard or problem.startswith(CHECK_FAILED):
        advice = guard.get("error", "Fix the cause, and apply again.")
        sys.exit(f"This node was not restarted, because {problem}. {advice}")
    print(f"This node is updated later, because {problem}")
    return True


def find_problem(guard: dict[str, Any]) -> str:
    """Why this node may not stop; empty if it may."""
    check = subprocess.run(guard["command"], check=False, capture_output=True, text=True)
    if check.returncode:
        return f"{CHECK_FAILED} ({check.stderr.strip() or 'Docker does not respond'})"
    observed = map(str.split, check.stdout.splitlines())
    states = {node: state for node, state in observed if node in ["self", *guard["node_ids"]]}
    blocking = blocking_nodes("self", states)
    return f"{', '.join(blocking)} is down or unreachable" if blocking else ""
