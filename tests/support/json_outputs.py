"""Prints the `--json` output of every command, by its command line. It writes files in the current directory.

`make test-previous` runs it with the package of the previous release and with this one, so it uses only the CLI.
"""

import io
import json
import os
import shutil
import sys
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any

import application_api
from servers import run_demo_manager, wait_for

from aether_infra.cli.main import run

KEY = "admin-0123456789abcdef"
DEFAULT = 'cluster.name = "shop"\n[cloud.aws]\navailability_zones = 2\n'
"""Two zones cause a warning, so that its fields are compared."""
WORKLOAD = 'cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"\n[cloud.kubernetes]\n'
FILES = {
    "default.toml": DEFAULT,
    "invalid.toml": f"{DEFAULT}regoin = 1",
    "old.toml": WORKLOAD,
    "new.toml": f'node.heap = "768m"\n{WORKLOAD}namespace = "other"',
}
COMMANDS = (
    "validate default.toml",
    "validate invalid.toml",
    "validate --show default.toml",
    "diff old.toml new.toml",
    "app deploy demo/demo-hello-1.0.0.jar demo/blueprint.toml",
    "app list",
    "node list",
)


def read_output(command: str) -> Any:
    with redirect_stdout(io.StringIO()) as output:
        run([*command.split(), "--json"])
    return json.loads(output.getvalue() or "null")


def has_worker() -> bool:
    """Until a node serves, some of its fields are null."""
    with redirect_stderr(io.StringIO()):
        nodes = read_output("node list") or []
    return any(each["role"] == "worker" and each["status"] == "serving" for each in nodes)


def read_outputs(release: Path) -> dict[str, Any]:
    """Run the commands on the examples and the demo in the tree of a release."""
    shutil.copytree(release / "apps/examples", "examples")
    shutil.copytree(release / "apps/demo", "demo")
    for name, text in FILES.items():
        Path(name).write_text(text, "utf-8")
    examples = [f"validate --show {path}" for path in sorted(Path("examples").glob("*.toml"))]
    with (
        application_api.serve(application_api.Cluster({KEY: "ADMIN"}, storage="ok")) as url,
        run_demo_manager(f"{KEY}:admin::ADMIN") as (port, _),
    ):
        os.environ.update(AETHER_API_KEY=KEY, AETHER_URL=url, AETHER_MANAGER_URL=f"http://127.0.0.1:{port}")
        wait_for(has_worker, "the demo's worker")
        return {command: read_output(command) for command in (*COMMANDS, *examples)}


if __name__ == "__main__":
    json.dump(read_outputs(Path(sys.argv[1])), sys.stdout)
