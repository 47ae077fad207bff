"""A cluster of real nodes with the files of "Connect a database", and the clients that its steps use."""

import argparse
import http.client
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing
from pathlib import Path

import stacks
from identity_provider import IdentityProvider
from local_cluster import GATEWAY, OPERATOR_KEY, WORK, Cluster, Node, log
from local_database import create_certificate
from providers import PASSWORD, Database
from real_cluster import url_of

from aether_infra.applications.jars import Blueprint

NO_RESPONSE = 0
BACKOFFICE_KEY = "backoffice-key"
SECRETS = {
    "DB_PASSWORD": PASSWORD,
    "AETHER_API_KEYS": f"{stacks.SECRETS['AETHER_API_KEYS']};{BACKOFFICE_KEY}:backoffice:admin:VIEWER",
}


class ServiceCluster(Cluster):
    """Beside the logs, `manual/` has the manual's project, and `features/` the same with the slices of the tests."""

    def __init__(self, definitions: Sequence[stacks.NodeDefinition], options: argparse.Namespace) -> None:
        super().__init__(definitions, options)
        self.manual = options.logs / "manual"
        ca = options.logs / "provider.pem"  # A test creates it if the stack must contain it.
        self.database = Database(WORK / "hosts", ca if ca.exists() else None)
        self.identity = IdentityProvider(GATEWAY, 443, WORK / "login.p12")
        self.trusted = self.manual / "database-ca.pem"
        self.trusted.write_bytes(create_certificate(WORK, "stranger").read_bytes())
        self.token = ""
        for node in self.nodes:
            self.connect(node)

    def connect(self, node: Node) -> None:
        """Let a node find the database and the identity provider."""
        node.volumes.append(f"{self.trusted}:/app/{self.trusted.name}")
        node.volumes.append(f"{self.database.hosts}:/etc/hosts")
        self.identity.connect(node.volumes, node.image_environment)

    def send(
        self,
        request: str,
        body: str | None = None,
        *,
        node: Node | None = None,
        headers: Mapping[str, str] | None = None,
        port: int = 0,
    ) -> tuple[int, str]:
        """Send a request such as `GET /` to an application, by default as a client. Returns the status and the body."""
        node = node or self.nodes[0]
        if headers is None:
            key = stacks.SECRETS["AETHER_CLIENT_KEY"]
            headers = {"Authorization": f"Bearer {self.token}"} if self.token else {"X-API-Key": key}
        connection = http.client.HTTPConnection(node.address, port or node.application_port, timeout=20)
        with closing(connection):
            try:
                connection.request(*request.split(), body, headers)
                response = connection.getresponse()
                return response.status, response.read().decode(errors="replace")
            except (OSError, http.client.HTTPException) as error:
                return NO_RESPONSE, repr(error)

    def run_app(self, *arguments: str | Path) -> tuple[int, str]:
        """Run `aether-infra app`, and return its exit code and output."""
        done = subprocess.run(
            [sys.executable, "-m", "aether_infra.cli", "app", *arguments, "--timeout", "180"],
            env=os.environ | {"AETHER_API_KEY": OPERATOR_KEY, "AETHER_URL": url_of(self.nodes[0])},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
            timeout=700,
        )
        log(done.stdout)
        return done.returncode, done.stdout

    def find_jar(self, name: str) -> Path:
        return self.options.logs / f"features/demo/target/demo-{name}-1.0.0.jar"

    def deploy_slices(self, application: str, *names: str) -> tuple[int, str]:
        """Deploy some slices of the tests as one application."""
        instances = {f"com.example:demo-{name}:1.0.0": len(self.nodes) for name in names}
        blueprint = self.options.logs / "blueprint.jar"
        blueprint.write_bytes(
            Blueprint(f"com.example:{application}:1.0.0", {}, {}).with_slices(instances).jar
        )
        return self.run_app("deploy", blueprint, *map(self.find_jar, names))

    def read_logs(self) -> str:
        return "".join(node.log.read_text("utf-8", "replace") for node in self.nodes)


def expect(outcome: tuple[int, str], code: int, text: str = "") -> None:
    """Assert the status or exit code of an outcome, and a part of its text."""
    assert outcome[0] == code, outcome
    assert text in outcome[1], outcome
