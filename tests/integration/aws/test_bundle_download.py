"""The command of a Fargate task downloads its bundle, under dash. Each test has its own network namespace."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import quote

import boto3
import pytest
from attrs import define, field
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import BotoCoreError, ClientError
from control_plane import wait_until
from real_pods.isolation import private_network

from aether_infra.aws.constructs.task_definitions import ARCHIVE, DOWNLOAD
from aether_infra.bundle.archive import pack_bundle
from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.cluster import AetherCluster
from configs import ROOT

pytestmark = [pytest.mark.timeout(300), pytest.mark.needs("dash", "ip", "openssl", "wget")]
CREDENTIALS_ADDRESS = "169.254.170.2"
REGION = "cn-north-1"
KEYS = {"AccessKeyId": "ASIAEXAMPLE", "SecretAccessKey": "wJalr/K7MDENG+bPxRfi", "Token": "IQoJ+b3/Jp//Z2=="}
S3 = "http://127.0.0.1:8000"
PATH = "/aether-bundles/shop/1.tar"
CANNOT_START = "aether-infra: the node cannot start: "


@define
class Task:
    """A task's container, and the mocks of its credentials and of S3."""

    directory: Path
    keys: dict[str, str] = field(factory=KEYS.copy)
    denials: int = 0
    """How many more requests S3 denies."""
    requests: list[Any] = field(factory=list)

    def start(self, url: str = f"{S3}{PATH}?versionId=null", /, **variables: str) -> subprocess.Popen[str]:
        """Start the command. In place of the supervisor, it prints the environment."""
        script = start_command(AetherCluster(name="shop"), "core", archive=ARCHIVE, download=DOWNLOAD)[2]
        script = script[: script.rindex("exec sh ")].replace("/tmp/", f"{self.directory}/") + "exec env"  # noqa: S108
        environment = {
            "PATH": f"{self.directory}/bin:{os.environ['PATH']}",
            "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/v2/credentials/task",
            "AETHER_INFRA_BUNDLE_REGION": REGION,
            "AETHER_INFRA_BUNDLE_URL": url,
        }
        command = [str(shutil.which("dash")), "-c", script]
        return subprocess.Popen(
            command, env=environment | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def run(self, *url: str, **variables: str) -> tuple[int, str]:
        """Run the command without its pauses, and return its exit status and its log."""
        sleep = self.directory / "bin/sleep"
        sleep.parent.mkdir(exist_ok=True)
        sleep.write_text("#!/bin/sh\n", "utf-8")
        sleep.chmod(0o755)
        with self.start(*url, **variables) as process:
            log = process.communicate(timeout=200)[0]
        assert not [each for each in self.keys.values() if each and each in log]
        return process.returncode, log

    def respond(self, request: BaseHTTPRequestHandler) -> tuple[int, bytes]:
        if request.headers["Host"] == CREDENTIALS_ADDRESS:
            return 200, json.dumps(self.keys).replace("/", "\\/").encode()
        self.requests.append(request)
        if not self.denials:
            return 200, pack_bundle()
        self.denials -= 1
        return (
            403,
            f"<Error><Code>AccessDenied</Code><Token-0>{self.keys['Token']}</Token-0></Error>".encode(),
        )


@contextmanager
def serve(task: Task, address: tuple[str, int]) -> Iterator[None]:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, body = task.respond(self)
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer(address, Handler) as server:
        Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        yield
        server.shutdown()


@pytest.fixture
def task(tmp_path: Path) -> Iterator[Task]:
    if os.geteuid():
        pytest.skip("needs root")
    task = Task(tmp_path)
    with private_network():
        for command in ("link set lo up", f"address add {CREDENTIALS_ADDRESS}/32 dev lo"):
            subprocess.run(["ip", *command.split()], check=True, timeout=60)
        with serve(task, (CREDENTIALS_ADDRESS, 80)), serve(task, ("127.0.0.1", 8000)):
            yield task


@pytest.mark.parametrize(
    "version", ["null", "3sL4kqtJlcpXroDTDmJ_rmSpXd3dIbrHY.-", "3/L4kqtJl+rmSpXd3dIbrHY="]
)
def test_the_signature_is_that_of_botocore(version: str, task: Task) -> None:
    target = f"{PATH}?versionId={quote(version, safe='')}"
    assert task.run(S3 + target)[0] == 0
    [sent] = task.requests
    assert (sent.path, sent.headers["x-amz-security-token"]) == (target, KEYS["Token"])

    names = ("x-amz-content-sha256", "x-amz-date", "x-amz-security-token")
    headers = {name: sent.headers[name] for name in names}
    request = AWSRequest("GET", S3 + PATH, headers, params={"versionId": version})
    request.context["timestamp"] = sent.headers["x-amz-date"]
    signer = S3SigV4Auth(Credentials(*KEYS.values()), "s3", REGION)
    signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
    signer._inject_signature_to_request(request, signature)  # noqa: SLF001 - `add_auth` would use another time
    assert sent.headers["Authorization"] == request.headers["Authorization"]


def test_the_node_gets_the_users_variables_and_no_others(task: Task) -> None:
    given = dict.fromkeys(("url", "key", "token", "role", "file", "pause"), "of the user")
    given["http_proxy"] = "http://127.0.0.1:9"
    status, log = task.run(**given)
    variables = dict(line.split("=", 1) for line in log.splitlines())
    assert status == 0
    assert variables.items() >= given.items()
    assert variables.keys() - given.keys() == {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "PATH", "PWD"}


def test_a_new_permission_is_awaited(task: Task) -> None:
    task.denials = 7
    assert task.run()[0] == 0


@pytest.mark.parametrize(
    ("server", "cause"), [(S3, ": AccessDenied"), ("http://127.0.0.1:9", "Connection refused")]
)
def test_a_failure_ends_with_one_line_that_names_its_cause(server: str, cause: str, task: Task) -> None:
    task.denials = 100
    status, log = task.run(f"{server}{PATH}?versionId=1")
    [line] = log.splitlines()
    assert status == 1
    assert line.startswith(f"{CANNOT_START}cannot download its bundle from {server}")
    assert cause in line


def test_an_image_without_openssl_is_named(task: Task, tmp_path: Path) -> None:
    (tmp_path / "image").mkdir()
    for name in ("sha256sum", "tar", "wget"):
        (tmp_path / "image" / name).symlink_to(str(shutil.which(name)))
    assert task.run(PATH=str(tmp_path / "image")) == (1, f"{CANNOT_START}the image needs wget and openssl\n")


def test_sigterm_ends_the_wait(task: Task) -> None:
    task.denials = 100
    with task.start() as process:
        wait_until(lambda: task.requests)
        process.terminate()
        assert process.wait(timeout=60) == 143


@pytest.fixture
def seaweedfs(task: Task, tmp_path: Path) -> Iterator[Any]:
    """A client of SeaweedFS, which checks signatures, with the bucket `acme`. It has no temporary credentials."""
    weed = shutil.which("weed") or shutil.which("weed", path=ROOT / ".venv/seaweedfs/bin")
    if not weed:
        pytest.skip("needs seaweedfs")
    task.keys["Token"] = ""
    keys = {"accessKey": KEYS["AccessKeyId"], "secretKey": KEYS["SecretAccessKey"]}
    identity = {"name": "task", "credentials": [keys], "actions": ["Admin", "Read", "Write"]}
    (tmp_path / "s3.json").write_text(json.dumps({"identities": [identity]}), "utf-8")
    options = ["-ip=127.0.0.1", f"-dir={tmp_path}", "-master.volumeSizeLimitMB=8", "-volume.max=100"]
    session = boto3.Session(*keys.values(), region_name=REGION)
    client = session.client(
        "s3", endpoint_url="http://127.0.0.1:8333", config=Config(retries={"max_attempts": 0})
    )

    def create_bucket() -> object:
        with suppress(BotoCoreError, ClientError):
            return client.create_bucket(Bucket="acme")
        return None

    with subprocess.Popen([weed, "server", *options, "-s3", "-s3.config=s3.json"], cwd=tmp_path) as server:
        try:
            wait_until(create_bucket, 200)
            yield client
        finally:
            server.kill()


def test_another_implementation_of_s3_serves_each_version(task: Task, seaweedfs: Any) -> None:
    def upload(content: bytes) -> str:
        version = seaweedfs.put_object(Bucket="acme", Key=PATH[1:], Body=content).get("VersionId", "null")
        return f"{seaweedfs.meta.endpoint_url}/acme{PATH}?versionId={version}"

    first = upload(pack_bundle())
    seaweedfs.put_bucket_versioning(Bucket="acme", VersioningConfiguration={"Status": "Enabled"})
    second, damaged = upload(pack_bundle()), upload(b"damaged")
    assert [task.run(first)[0], task.run(second)[0]] == [0, 0]
    assert task.run(damaged) == (1, f"{CANNOT_START}its bundle is missing or damaged\n")
    task.keys["SecretAccessKey"] = "another"
    assert task.run(second)[1].endswith(": SignatureDoesNotMatch\n")
