"""What runs beside a test: the provisioner of volumes, and clients."""

import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from itertools import cycle
from pathlib import Path
from threading import Event, Thread

import urllib3
from kept_connections import KeptConnections

from kubernetes import client

CLIENTS = 20
"""Enough for a Service to give each pod a connection."""
PROVISIONER = "example.com/local"
STORAGE_CLASS = {
    "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": PROVISIONER,
    "volumeBindingMode": "WaitForFirstConsumer",
}


@contextmanager
def repeating(step: Callable[[], None], seconds: float) -> Iterator[None]:
    """Call a function in a thread, with pauses."""
    stop = Event()

    def run() -> None:
        while not stop.wait(seconds):
            step()

    thread = Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def provide_local_volumes(core: client.CoreV1Api, directory: Path) -> None:
    """Give each claim a directory on the host that the scheduler has chosen, and delete released volumes."""
    with suppress(client.ApiException, urllib3.exceptions.HTTPError):
        for volume in core.list_persistent_volume().items:
            if volume.status.phase in {"Released", "Failed"}:
                core.delete_persistent_volume(volume.metadata.name)
        for claim in core.list_persistent_volume_claim_for_all_namespaces().items:
            metadata = claim.metadata
            host = (metadata.annotations or {}).get("volume.kubernetes.io/selected-node")
            if not host or claim.spec.volume_name:
                continue
            path = directory / host / f"pvc-{metadata.uid}"
            path.mkdir(exist_ok=True)
            on_host = {"key": "kubernetes.io/hostname", "operator": "In", "values": [host]}
            spec = {
                "accessModes": claim.spec.access_modes,
                "capacity": claim.spec.resources.requests,
                "claimRef": {"namespace": metadata.namespace, "name": metadata.name, "uid": metadata.uid},
                "local": {"path": str(path)},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_host]}]}},
                "persistentVolumeReclaimPolicy": "Delete",
                "storageClassName": claim.spec.storage_class_name,
            }
            annotations = {"pv.kubernetes.io/provisioned-by": PROVISIONER}
            core.create_persistent_volume(
                {"metadata": {"name": path.name, "annotations": annotations}, "spec": spec}
            )


def greet(host: str, key: str) -> int | str:
    """Call the demo on a new connection, and return the status or the name of the error."""
    try:
        with closing(HTTPConnection(host, 8070, timeout=5)) as connection:
            connection.request("GET", "/hello/you", headers={"X-API-Key": key})
            return connection.getresponse().status
    except (HTTPException, OSError) as error:
        return type(error).__name__


@contextmanager
def traffic(
    host: str, key: str, *, port: int = 8070, path: str = "/hello/you"
) -> Iterator[Counter[int | str]]:
    """Send ten requests a second on kept connections, even if earlier ones hang, and count the results."""
    results: Counter[int | str] = Counter()
    failed_at: list[str] = []
    pools = cycle([KeptConnections(key, 5) for _ in range(CLIENTS)])

    def call(pool: KeptConnections) -> None:
        sent_at = time.strftime("%T")
        result = pool.get(f"http://{host}:{port}{path}")
        results.update([result])
        if result != HTTPStatus.OK:
            failed_at.append(sent_at)

    try:
        with ThreadPoolExecutor(200) as calls, repeating(lambda: calls.submit(call, next(pools)), 0.1):
            yield results
    finally:
        print("requests:", dict(results), "first failures:", failed_at[:20])  # noqa: T201 - for `pytest -s`
