"""The part of metrics-server that a HorizontalPodAutoscaler needs. The figures are the kubelets' own."""

import json
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any
from urllib.parse import parse_qs, urlsplit

from kubernetes import client
from real_pods.cluster import PodCluster

GROUP = "metrics.k8s.io"
VERSION = "v1beta1"
API = f"{GROUP}/{VERSION}"
PODS = {"name": "pods", "singularName": "", "namespaced": True, "kind": "PodMetrics", "verbs": ["list"]}


def measure_pods(core: client.CoreV1Api, selector: str) -> Iterator[dict[str, Any]]:
    """Yield the `PodMetrics` of those pods that their kubelet has measured."""
    pods = core.list_namespaced_pod("aether", label_selector=selector).items
    uids = {pod.metadata.uid for pod in pods}
    for host in {pod.spec.node_name for pod in pods} - {None}:
        summary = core.connect_get_node_proxy_with_path(host, "stats/summary", _preload_content=False)
        for pod in json.loads(summary.data)["pods"]:
            cpu = pod.get("cpu", {})
            if pod["podRef"]["uid"] in uids and "usageNanoCores" in cpu:
                yield {
                    "metadata": pod["podRef"],
                    "timestamp": cpu["time"],
                    "window": "15s",
                    "containers": [{"name": "node", "usage": {"cpu": f"{cpu['usageNanoCores']}n"}}],
                }


class MetricsApi(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        if url.path == f"/apis/{API}":
            body = {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": API, "resources": [PODS]}
        elif url.path == f"/apis/{API}/namespaces/aether/pods":
            (selector,) = parse_qs(url.query).get("labelSelector", [""])
            items = list(measure_pods(self.server.core, selector))
            body = {"kind": "PodMetricsList", "apiVersion": API, "items": items}
        else:
            self.send_error(HTTPStatus.NOT_FOUND)
            return
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_: object) -> None:
        """Suppress the access log."""


@contextmanager
def serve_metrics(cluster: PodCluster) -> Iterator[None]:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(
        cluster.kubeconfig.with_name("server.crt"), cluster.kubeconfig.with_name("server.key")
    )
    with ThreadingHTTPServer(("127.0.0.1", 0), MetricsApi) as server:
        server.core = cluster.core
        server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            _register(cluster.core, server.server_port)
            yield
        finally:
            server.shutdown()


def _register(core: client.CoreV1Api, port: int) -> None:
    name = {"name": "metrics", "namespace": "kube-system"}
    service = {"metadata": name, "spec": {"type": "ExternalName", "externalName": "localhost"}}
    core.create_namespaced_service("kube-system", service)
    spec = {
        "group": GROUP,
        "version": VERSION,
        "groupPriorityMinimum": 100,
        "versionPriority": 100,
        "insecureSkipTLSVerify": True,
        "service": name | {"port": port},
    }
    registry = client.ApiregistrationV1Api(core.api_client)
    registry.create_api_service({"metadata": {"name": f"{VERSION}.{GROUP}"}, "spec": spec})
