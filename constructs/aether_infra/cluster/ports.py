"""The ports of a node, and the health checks that load balancers run against them."""

from typing import Final

from attrs import frozen

MAX_PORT: Final = 65535
FAILURE_DETECTION_OFFSET: Final = 100
"""Offset from the cluster port to the UDP port for failure detection."""


@frozen(kw_only=True)
class Ports:
    """Ports of a node."""

    management: int = 8080
    """TCP port of the management API and the health checks. Never open it to the internet."""
    cluster: int = 8090
    """Port for traffic between nodes: TCP (0.8) or UDP (1.0)."""
    application: int = 8070
    """TCP port of the deployed applications."""

    @property
    def failure_detection(self) -> int:
        """UDP port on which nodes detect failures of other nodes."""
        return self.cluster + FAILURE_DETECTION_OFFSET

    @property
    def health(self) -> int:
        """TCP port for load balancer health checks: the first free port after `application`, or before 65535."""
        step = 1 if self.application < MAX_PORT else -1
        port = self.application + step
        while port in {self.management, self.cluster, self.failure_detection}:
            port += step
        return port


@frozen(kw_only=True)
class HealthCheck:
    """Intervals and thresholds of the load balancer's health checks."""

    interval_seconds: int = 10
    """Time between two checks."""
    timeout_seconds: int = 5
    """Timeout of a check. Must be less than the interval."""
    healthy_threshold: int = 2
    """Consecutive successful checks before a node receives traffic."""
    unhealthy_threshold: int = 2
    """Consecutive failed checks before a node stops receiving traffic."""
    start_seconds: int = 180
    """Grace period for startup. In a new cluster, each node also waits for the previous one."""

    @property
    def drain_seconds(self) -> int:
        """Time for every load balancer to detect that a node is unhealthy."""
        return self.interval_seconds * self.unhealthy_threshold + self.timeout_seconds


@frozen(kw_only=True)
class TrafficCheck:
    """The target of a load balancer's HTTP health check. Status 200 means that the node can receive traffic."""

    port: int
    """TCP port of the node."""
    path: str = "/serving"
    """Path of the request."""
