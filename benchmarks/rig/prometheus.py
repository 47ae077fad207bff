"""A Prometheus server that scrapes the nodes and evaluates our alert rules."""

import json
import subprocess
import tempfile
import urllib.request
from collections.abc import Sequence
from typing import Any

from local_cluster import WORK, Node

from rig import ROOT

ADDRESS = "127.0.0.1:9090"
TARGETS = WORK / "targets.json"
CONFIGURATION = {
    "global": {"scrape_interval": "5s", "evaluation_interval": "5s"},
    "rule_files": [str(ROOT / "constructs/aether_infra/cluster/alerts.yml")],
    "scrape_configs": [
        {"job_name": "aether", "metrics_path": "/metrics.txt", "file_sd_configs": [{"files": [str(TARGETS)]}]}
    ],
}


class Prometheus:
    """A running server without history, so that no alert stems from an earlier fault."""

    def __init__(self, nodes: Sequence[Node]) -> None:
        self.nodes = nodes
        self.discover()
        file = WORK / "prometheus.yml"
        file.write_text(json.dumps(CONFIGURATION), "utf-8")
        command = ["prometheus", f"--config.file={file}", f"--web.listen-address={ADDRESS}"]
        command += [f"--storage.tsdb.path={tempfile.mkdtemp(dir=WORK)}", "--log.level=error"]
        self.process = subprocess.Popen(command)

    def close(self) -> None:
        """Stop the server."""
        self.process.kill()
        self.process.wait()

    def discover(self) -> None:
        """Update the addresses of the targets."""
        targets = [
            {
                "targets": [f"{address}:{node.settings['HEALTH_PORT']}"],
                "labels": {"aether_cluster": "test", "instance": node.id},
            }
            for node in self.nodes
            if (address := node.address)
        ]
        draft = TARGETS.with_suffix(".new")
        draft.write_text(json.dumps(targets), "utf-8")
        draft.replace(TARGETS)

    def is_ready(self) -> bool:
        """Whether the rules have seen every node."""
        try:
            return len(_get("query?query=aether_infra:core_node_joined")["result"]) == len(self.nodes)
        except OSError:
            return False

    def alerts(self) -> set[tuple[str, str]]:
        """The name of each active alert, with `pending` or `firing`."""
        return {(alert["labels"]["alertname"], alert["state"]) for alert in _get("alerts")["alerts"]}


def _get(path: str) -> Any:
    with urllib.request.urlopen(f"http://{ADDRESS}/api/v1/{path}", timeout=60) as response:
        return json.load(response)["data"]
