"""Debian's PostgreSQL on the loopback interface. Needs root and openssl."""

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from attrs import frozen
from servers import reserve_port

USER = "postgres"
HOST = "db.example.com"
"""The name in the server's certificate."""


def create_certificate(directory: Path, name: str, issuer: Path | None = None) -> Path:
    """Write a certificate and its key. Without an issuer, it is that of a CA."""
    path = directory / f"{name}.pem"
    command = f"openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN={name}".split()
    if issuer:
        command += ["-CA", str(issuer), "-CAkey", f"{issuer}.key", "-addext", f"subjectAltName=DNS:{name}"]
    subprocess.run(
        [*command, "-out", path, "-keyout", f"{path}.key"], check=True, capture_output=True, timeout=60
    )
    return path


def copy_jdbc_driver(directory: Path) -> Path:
    """Download the driver that the patched image gets."""
    pom = Path(__file__).parents[2] / "images/node-image/pom.xml"
    goal = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"
    options = ["-DincludeGroupIds=org.postgresql", f"-DoutputDirectory={directory}"]
    subprocess.run(["mvn", "--batch-mode", "--quiet", "--file", pom, goal, *options], check=True, timeout=500)
    return next(directory.glob("postgresql-*.jar"))


@frozen
class Database:
    """It offers TLS, and asks only a user named `with_password` for a password."""

    directory: Path
    port: int
    ca: Path

    def run(self, program: str, *arguments: str, script: bytes | None = None) -> str:
        command = [max(Path("/usr/lib/postgresql").glob(f"*/bin/{program}")), *arguments]
        environment = {"PGHOST": "127.0.0.1", "PGPORT": str(self.port), "PGCLIENTENCODING": "UTF8"}
        output = subprocess.check_output(
            command, input=script, cwd=self.directory, env=environment, user=USER, timeout=300
        )
        return output.decode().strip()

    def query(self, statement: str, database: str = "postgres") -> str:
        return self.run("psql", "--no-align", "--tuples-only", "--command", statement, database)

    def run_script(self, script: bytes, database: str) -> None:
        self.run("psql", "--set=ON_ERROR_STOP=1", "--file=-", database, script=script)

    def start(self) -> None:
        self.run("pg_ctl", "start", "-D", "data", "-l", "log", "-o", f"-F -h 127.0.0.1 -k {self.directory}")

    def stop(self) -> None:
        self.run("pg_ctl", "stop", "-D", "data", "--mode=immediate")


@contextmanager
def run_database() -> Iterator[Database]:
    # The server's user cannot enter pytest's directories.
    with TemporaryDirectory() as name:
        directory = Path(name)
        database = Database(directory, reserve_port(), create_certificate(directory, "provider"))
        certificate = create_certificate(directory, HOST, database.ca)
        for path in (directory, f"{certificate}.key"):
            shutil.chown(path, USER)
        database.run("initdb", "--no-sync", "--auth=trust", "--encoding=UTF8", "data")
        with (directory / "data/postgresql.conf").open("a", encoding="utf-8") as settings:
            settings.write(f"ssl = on\nssl_cert_file = '{certificate}'\nssl_key_file = '{certificate}.key'\n")
        rules = "host all with_password all scram-sha-256\nhost all all all trust\n"
        (directory / "data/pg_hba.conf").write_text(rules, "utf-8")
        database.start()
        try:
            yield database
        finally:
            database.stop()
