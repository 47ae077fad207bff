"""What a cloud provides beside the cluster: a PostgreSQL with a standby.

It runs in the namespaces of `local_cluster.py`, and ends with them.
"""

import shutil
import subprocess
from pathlib import Path

from local_cluster import WORK, run
from local_database import HOST, create_certificate

PASSWORD = 'a "quoted" \\ pa$$word'  # noqa: S105 - test data
ADDRESSES = {"primary": "10.77.254.1", "standby": "10.77.254.2"}


class Database:
    """Accepts only TLS from the network. `hosts` is the nodes' `/etc/hosts`, which has its current address.

    `ca` signs its certificate. By default, that is a new CA.
    """

    def __init__(self, hosts: Path, ca: Path | None = None) -> None:
        self.hosts = hosts
        self.directory = WORK / "postgres"
        self.directory.mkdir()
        self.ca = ca or create_certificate(WORK, "provider")
        certificate = create_certificate(WORK, HOST, self.ca)
        run(f"chown postgres {self.directory} {certificate}.key")
        self.run("initdb", "--no-sync", "--auth=trust", "primary")
        rules = "local all all trust\nlocal replication all trust\nhostssl all all all scram-sha-256\n"
        (self.directory / "primary/pg_hba.conf").write_text(rules, "utf-8")
        settings = f"ssl = on\nssl_cert_file = '{certificate}'\nssl_key_file = '{certificate}.key'\n"
        (self.directory / "primary/postgresql.conf").write_text(f"{settings}shared_buffers = 8MB\n", "utf-8")
        for address in ADDRESSES.values():
            run(f"ip address add {address}/16 dev cluster")
        self.active = "primary"
        self.start("primary")
        self.publish_address()
        self.query(f"CREATE USER shop PASSWORD '{PASSWORD}'")
        self.query(f"CREATE USER aether PASSWORD '{PASSWORD}' IN ROLE shop")  # The user of a `Database`.
        self.query("CREATE DATABASE shop OWNER shop")

    def run(self, program: str, *arguments: str) -> str:
        command = [max(Path("/usr/lib/postgresql").glob(f"*/bin/{program}")), *arguments]
        return subprocess.check_output(command, cwd=self.directory, user="postgres", text=True, timeout=300)

    def start(self, name: str) -> None:
        options = f"-h {ADDRESSES[name]} -k {self.directory / name}"
        self.run("pg_ctl", "start", "-D", name, "-l", f"{name}.log", "-o", options)

    def stop(self) -> None:
        self.run("pg_ctl", "stop", "-D", self.active, "--mode=immediate")

    def query(self, statement: str, database: str = "postgres") -> str:
        return self.run("psql", f"--host={self.directory / self.active}", "-Atc", statement, database).strip()

    def publish_address(self) -> None:
        self.hosts.write_text(f"127.0.0.1 localhost\n{ADDRESSES[self.active]} {HOST}\n", "utf-8")

    def fail_over(self) -> None:
        """Promote a standby. The old address drops every packet, so no client sees its connection close."""
        old = self.active
        [new] = ADDRESSES.keys() - {old}
        shutil.rmtree(self.directory / new, ignore_errors=True)
        self.run("pg_basebackup", f"--host={self.directory / old}", "--checkpoint=fast", "-R", "-D", new)
        (self.directory / new / ".s.PGSQL.5432.lock").unlink()
        self.start(new)
        run("iptables --wait --flush")
        run(f"iptables --wait --append INPUT --destination {ADDRESSES[old]} --jump DROP")
        run(f"iptables --wait --append OUTPUT --source {ADDRESSES[old]} --jump DROP")
        self.stop()
        self.run("pg_ctl", "promote", "-D", new)
        self.active = new
        self.publish_address()
