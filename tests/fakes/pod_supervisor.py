"""Runs functions of the real supervisor in a core node's pod. Only the responses of its peers are fake."""

import subprocess
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from supervisor_files import confine, read_source

SCRIPTS = (
    "timeouts.sh",
    "basics.sh",
    "query-nodes.sh",
    "keep-notes.sh",
    "drain-node.sh",
    "gate-pod.sh",
    "repair-node.sh",
    "watch-node.sh",
)
SOURCE = confine("".join(map(read_source, SCRIPTS))) + "includes() { false; }\n"
"""Only these scripts are loaded, because the tests run thousands of pods."""
REVISION = "own-revision"
SILENT = "silent"
UNNAMED = "unnamed"
"""A pod whose name does not resolve."""
NETWORK = """
timeout() { shift; "$@"; }
getent() { eval "paths=\\$$2"; [ "$paths" != unnamed ] || return 2; }
wget() {
    for url; do :; done
    url=${url#http://}
    eval "paths=\\$${url%%:*}"
    case " $paths " in
    " silent ") return 124 ;;
    " unnamed ") echo 'unable to resolve host address' >&2 && return 4 ;;
    "  ") echo 'failed: Connection refused.' >&2 && return 4 ;;
    *" ${url##*/} "*) return 0 ;;
    *) echo 'ERROR 404: Not Found.' >&2 && return 8 ;;
    esac
}
"""
"""The messages and exit codes are those of `timeout`, `getent` and GNU wget."""


@cache
def run_supervisor(command: str, ordinal: int, peers: tuple[str, ...], files: str = "") -> str | None:
    """Return the output of a command, or None if it fails.

    Args:
        command: shell code. The pod's `/tmp` and `/data` are the working directory.
        ordinal: which pod runs it. The hosts are `pod0`, `pod1` and so on.
        peers: for each pod, the paths that it serves, such as `live member`, or `SILENT` if requests time out.
        files: the files that exist, such as `joined health/ready`.
    """
    hosts = {f"pod{number}": paths for number, paths in enumerate(peers)}
    environment = {
        "CLUSTER_PEERS": ",".join(f"{host}:{host}:1" for host in hosts),
        "CORE_MAX": str(len(peers)),
        "LIVENESS_PATH": "/live",
        "NODE_ID": f"pod{ordinal}",
        "SANDBOX": ".",
        "SLOT_REVISION": REVISION,
    }
    with TemporaryDirectory() as directory:
        Path(directory, "health").mkdir()
        for name in files.split():
            Path(directory, name).touch()
        done = subprocess.run(
            ["sh", "-c", SOURCE + NETWORK + command],
            cwd=directory,
            env=environment | hosts,
            capture_output=True,
            text=True,
            check=False,
            timeout=120,
        )
    assert all(line.startswith("aether-infra: ") for line in done.stderr.splitlines()), done.stderr
    return None if done.returncode else done.stdout
