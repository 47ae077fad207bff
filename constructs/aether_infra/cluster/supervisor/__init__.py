"""Assemble the node supervisor, a POSIX shell program, from its scripts.

common/    what all parts use: the log, requests to nodes, JSON and timeouts
main/      the main process, which starts and stops Java and the other parts
watcher/   observes the node. `decide-node.awk` decides whether it gets traffic or restarts
keeper/    saves and restores the applications
reporter/  finds problems, and publishes them with the metrics
slots/     replaces the main program and the watcher for releases in which every process needs a new id
standalone/  replaces the main program, the watcher and the keeper on a standalone worker
"""

from __future__ import annotations

import re
import shlex
from functools import cache
from pathlib import Path
from typing import Final

from aether_infra.cluster.api_keys import JOIN_SCRIPT
from aether_infra.cluster.dialects import ALPHA, Dialect
from aether_infra.cluster.java import build_agent, print_command
from aether_infra.cluster.scripts import strip_comments
from aether_infra.cluster.supervisor import api_variables, protocol_variables

PROCESS_SCRIPTS: Final = (
    "timeouts.sh",
    "basics.sh",
    "json.sh",
    "query-nodes.sh",
    "supervise-parts.sh",
    "keep-notes.sh",
    "record-restarts.sh",
    "prepare-node.sh",
    "load-agent.sh",
    "drain-node.sh",
    "load-repairs.sh",
    "run-process.sh",
    "explain-failure.sh",
)
"""The scripts with which every supervisor runs its node."""
SHARED_SCRIPTS: Final = (
    *PROCESS_SCRIPTS,
    "gate-rollout.sh",
    "store-applications.sh",
    "overrides.sh",
    "observe-applications.sh",
    "blueprints.sh",
    "change-applications.sh",
    "track-plan.sh",
    "converge-applications.sh",
    "share-record.sh",
    "keep-applications.sh",
    "measure-cpu.sh",
    "probe-writes.sh",
    "report-jvm.sh",
    "find-problems.sh",
    "clean-tmp.sh",
    "publish-metrics.sh",
    "report-node.sh",
)
"""The scripts of both supervisors of core nodes."""
POD_SCRIPT: Final = "gate-pod.sh"
"""The script that only Kubernetes needs."""
FIXED_ID_SCRIPTS: Final = (
    *SHARED_SCRIPTS,
    POD_SCRIPT,
    "resize-cluster.sh",
    "observe-node.sh",
    "observe-peers.sh",
    "classify-node.sh",
    "verify-instances.sh",
    "repair-writes.sh",
    "repair-node.sh",
    "compare-state.sh",
    "track-start.sh",
    "decide-node.sh",
    "forget-workers.sh",
    "watch-node.sh",
    "wait-for-turn.sh",
    "start-node.sh",
)
"""The supervisor for releases in which a core node keeps its id. The last script is the main program."""
SLOT_SCRIPTS: Final = (
    *SHARED_SCRIPTS,
    "slot-timeouts.sh",
    "slot-protocol.sh",
    "observe-slot.sh",
    "decide-slot.sh",
    "slot-applications.sh",
    "wait-for-roster.sh",
    "slot-process.sh",
    "start-slot.sh",
)
"""The supervisor for releases in which every process needs a new id."""
STANDALONE_SCRIPTS: Final = (
    *PROCESS_SCRIPTS,
    "worker-timeouts.sh",
    "store-applications.sh",
    "blueprints.sh",
    "measure-cpu.sh",
    "find-problems.sh",
    "clean-tmp.sh",
    "publish-metrics.sh",
    "report-node.sh",
    "isolate-node.sh",
    "read-record.sh",
    "download-version.sh",
    "run-version.sh",
    "switch-version.sh",
    "take-turns.sh",
    "follow-record.sh",
    "report-worker.sh",
    "watch-worker.sh",
    "start-worker.sh",
)
"""The supervisor of a standalone worker. No other one contains the agent that lets a node vote alone."""
PROXY_SCRIPTS: Final = ("proxy-timeouts.sh", "run-proxy.sh")
"""The scripts that only a cluster with `max_concurrent_requests` needs."""
INCLUDES_COMMAND: Final = re.compile(r"\bincludes ([\w-]+\.sh)")
"""How a script asks whether its supervisor has another one."""
AWK_COMMAND: Final = re.compile(r"\bawk(?P<variables>(?: -v .*?)?)(?P<files>(?: -f [\w-]+\.awk)+)")
"""How a script runs awk files as one program."""
AGENT_COMMAND: Final = re.compile(r"\bprint_agent (\w+)")
"""How a script prints the JAR of a class in `cluster/java/`."""


@cache
def list_sources() -> dict[str, Path]:
    """The scripts and awk programs by their names, which are unique."""
    return {path.name: path for path in Path(__file__).parent.glob("*/*") if path.suffix in {".sh", ".awk"}}


def read_source(name: str) -> str:
    """Read a script or an awk program."""
    return list_sources()[name].read_text(encoding="utf-8")


def add_proxy_script(names: tuple[str, ...]) -> tuple[str, ...]:
    """The scripts of a supervisor that also runs the proxy."""
    *functions, main = names
    return (*functions, *PROXY_SCRIPTS, main)


def join_scripts(names: tuple[str, ...], dialect: Dialect = ALPHA) -> str:
    """The scripts with their comments and the generated variables that they read, for linters. No node gets this."""
    return "\n".join([_write_preamble(names, dialect), *map(read_source, names)])


def _write_preamble(names: tuple[str, ...], dialect: Dialect) -> str:
    code = "".join(map(_read_code, names))
    optional = " ".join(sorted({*INCLUDES_COMMAND.findall(code)}.intersection(names)))
    variables = [
        f"OPTIONAL_SCRIPTS={shlex.quote(optional)}",
        api_variables.render_shell(code, dialect),
        protocol_variables.render_shell(code, dialect),
    ]
    environment = read_source("environment.sh")  # before any other variable is assigned
    return "\n".join([JOIN_SCRIPT, environment, *variables])


@cache
def _read_code(name: str) -> str:
    return strip_comments(read_source(name))


def _inline_awk_files(command: re.Match[str]) -> str:
    """A node has no files of the supervisor, so awk gets its program as an argument."""
    source = "".join(read_source(name) for name in command["files"].split()[1::2])
    code = strip_comments(source).strip()
    program = protocol_variables.render_awk(code) + code
    return f"awk{command['variables']} {shlex.quote(program)}"


def _inline_programs(code: str) -> str:
    code = AGENT_COMMAND.sub(lambda found: print_command(build_agent(found[1])), code)
    return AWK_COMMAND.sub(_inline_awk_files, code)


@cache
def render_script(name: str) -> str:
    """Render one script as nodes run it: without comments and indentation, and with the programs that it calls."""
    return _inline_programs(_read_code(name))


def render_scripts() -> dict[str, str]:
    """Every script that a supervisor can contain, by its name."""
    return {name: render_script(name) for name in list_sources() if name.endswith(".sh")}


@cache
def render_supervisor(names: tuple[str, ...], dialect: Dialect = ALPHA) -> str:
    """Render the supervisor as nodes run it."""
    preamble = _inline_programs(strip_comments(_write_preamble(names, dialect)))
    return "".join([preamble, *map(render_script, names)])
