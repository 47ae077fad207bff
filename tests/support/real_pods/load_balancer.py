"""HAProxy in place of an Application Load Balancer whose targets are node ports."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from tempfile import NamedTemporaryFile
from typing import Any
from urllib.request import urlopen

from control_plane import wait_until
from servers import reserve_port, run_server

CONFIGURATION = """
global
    maxconn 500
listen applications
    bind 127.0.0.1:{listener}
    mode http
    balance roundrobin
    retries 0
    http-reuse always
    timeout client 60s
    timeout server 60s
    timeout connect {timeout}s
    timeout check {timeout}s
    option httpchk GET {path}
    http-check expect status {matcher}
    default-server check inter {interval}s rise {healthy_threshold} fall {unhealthy_threshold}
    http-request return content-type text/plain lf-string %[nbsrv(applications)] if {{ path /healthy-targets }}
"""


@contextmanager
def run_load_balancer(targets: Sequence[str], check: Mapping[str, Any], *, healthy: int) -> Iterator[int]:
    """Check targets as the `health_check` of a target group says. Yields the port once this many are healthy."""
    assert check.get("port") is None, "only the traffic port is checked"
    port = reserve_port()

    def count_healthy() -> int:
        with urlopen(f"http://127.0.0.1:{port}/healthy-targets", timeout=60) as response:
            return int(response.read())

    with NamedTemporaryFile("w") as file:
        file.write(CONFIGURATION.format(listener=port, **check))
        file.writelines(f"    server {target} {target}\n" for target in targets)
        file.flush()
        with run_server(["haproxy", "-db", "-f", file.name], port):
            wait_until(lambda: count_healthy() == healthy)
            yield port
