"""Runs the real `check-quorum.sh` on a VM whose Docker and network are shell functions."""

import subprocess
from collections.abc import Mapping

COMMANDS = """
timeout() { shift && "$@"; }
docker() {
    case "$DOCKER $*" in
    'running ps '*) echo 0123456789ab ;;
    'empty ps '*) ;;
    'running exec --interactive aether sh') eval "$(cat)" ;;
    *) echo 'Cannot connect to the Docker daemon' >&2 && return 1 ;;
    esac
}
wget() {
    host=${3#http://}
    if [ "${host%%:*}" = 127.0.0.1 ]; then host=$NODE_ID; fi
    case " $STATES " in
    *" ${host%%[.:]*}=up "*) ;;
    *" ${host%%[.:]*}=down "*) echo 'wget: server returned error: HTTP/1.1 404 Not Found' >&2 && return 1 ;;
    *) return 143 ;;
    esac
}
"""


def run_check(
    script: str, states: Mapping[str, str], environment: Mapping[str, str], docker: str = "running"
) -> subprocess.CompletedProcess[str]:
    """Run the script. A node that is down responds with 404, and an unknown one does not respond."""
    variables = {"STATES": " ".join(map("=".join, states.items())), "DOCKER": docker, **environment}
    command = ["sh", "-c", COMMANDS + script]
    return subprocess.run(command, env=variables, capture_output=True, text=True, check=False, timeout=60)
