"""The CPU usage per worker that a HorizontalPodAutoscaler aims for."""

from typing import Final

from attrs import frozen

TOLERANCE: Final = 1.1
"""By default, Kubernetes adds a pod only above this multiple of the target."""
MIN_TARGET_MILLICORES: Final = 250
"""An idle worker can use 110m, and two workers become one only below half of the target."""
SMALL_VM_MILLICORES: Final = 2000
"""Assumed for a VM of unknown size."""


@frozen(kw_only=True)
class WorkerCpu:
    """The CPU of a worker's pod, in millicores."""

    request: int
    limit: int
    own_vm: int = 0
    """What its VM can give it; 0 if it shares a host with other workloads."""

    @property
    def assured(self) -> int:
        """What it gets on a busy host."""
        return min(self.limit, max(self.request, self.own_vm))

    def find_target(self, percent: int) -> int:
        """Return a share of the assured CPU, or more if idle workers would reach that."""
        floor = min(MIN_TARGET_MILLICORES, self.limit * percent // 100)
        return max(self.assured * percent // 100, floor)

    def can_exceed(self, target: int) -> bool:
        """Whether saturated workers are sure to make the autoscaler add one."""
        return target * TOLERANCE < self.assured
