"""The CPU and memory of Fargate tasks and EC2 instance types."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Self

from attrs import evolve, frozen

from aether_infra.cluster.memory import heap_for_memory, least_memory_for_heap, memory_for_heap
from aether_infra.cluster.tokens import is_unknown_number

FARGATE_SIZES: Final[Mapping[int, range | tuple[int, ...]]] = {
    256: (512, 1024, 2048),
    512: range(1024, 4096 + 1, 1024),
    1024: range(2048, 8192 + 1, 1024),
    2048: range(4096, 16384 + 1, 1024),
    4096: range(8192, 30720 + 1, 1024),
    8192: range(16384, 61440 + 1, 4096),
    16384: range(32768, 122880 + 1, 8192),
    32768: (61440, 122880, 249856),
}
"""Memory in MiB that Fargate allows for each number of CPU units. Source:
https://docs.aws.amazon.com/AmazonECS/latest/developerguide/fargate-tasks-services.html (as of 2026-11), and
for 32 vCPUs `fargate_cpu_memory.json` in cfn-lint."""
MAX_TASK_CPU: Final = max(FARGATE_SIZES)
MAX_TASK_MIB: Final = FARGATE_SIZES[MAX_TASK_CPU][-1]

ARM_FAMILIES: Final = r"a1|g5g|[a-z]+\d+g[a-z]*(?:-[a-z0-9]+)*"
"""Instance families with Graviton CPUs. Source:
https://docs.aws.amazon.com/ec2/latest/instancetypes/instance-type-names.html (as of 2026-11)."""
GIB_PER_VCPU: Final = {"c": 2, "m": 4, "r": 8}
"""Memory per vCPU, by the first letter of an instance type. Source: same as above."""
T_FAMILIES: Final = r"t[2-9][a-z]*"
T_SIZES: Final = ("nano", "micro", "small", "medium", "large", "xlarge", "2xlarge")
"""Sizes of T instances. Memory starts at 512 MiB and doubles with each size."""


def smallest_task(millicores: int, memory_mib: int) -> tuple[int, int] | None:
    """CPU units and MiB of the smallest Fargate task with at least this CPU and memory; None if there is none."""
    sizes = ((units, mib) for units, each in FARGATE_SIZES.items() for mib in each)
    return next(
        ((units, mib) for units, mib in sizes if units * 1000 >= millicores * 1024 and mib >= memory_mib),
        None,
    )


def find_memory_problems(cpu_units: int, memory_mib: int) -> Iterator[str]:
    """Yield a problem if Fargate does not offer this memory with this CPU."""
    if memory_mib not in FARGATE_SIZES[cpu_units]:
        nearest = nearest_task_memory(cpu_units, memory_mib)
        yield f"Fargate has no task with cpu={cpu_units} and memory_mib={memory_mib}: use {nearest}"


def nearest_task_memory(cpu_units: int, memory_mib: int) -> int:
    """The memory of a Fargate task with this CPU that is closest to `memory_mib`."""
    return min(FARGATE_SIZES[cpu_units], key=lambda size: abs(size - memory_mib))


def is_arm(instance_type: str) -> bool:
    """Whether an instance type has Graviton CPUs."""
    return re.fullmatch(ARM_FAMILIES, instance_type.partition(".")[0]) is not None


def default_system_type(instance_type: str) -> str:
    """A small instance type with the same CPU architecture, for the system node group of EKS."""
    return "t4g.medium" if is_arm(instance_type) else "t3.medium"


def instance_memory_mib(instance_type: str) -> int | None:
    """Total memory of an instance; None for an unknown instance type."""
    family, _, size = instance_type.partition(".")
    if re.fullmatch(T_FAMILIES, family):
        return 512 << T_SIZES.index(size) if size in T_SIZES else None
    vcpus = instance_vcpus(instance_type)
    return vcpus and GIB_PER_VCPU[family[0]] * vcpus * 1024


def instance_vcpus(instance_type: str) -> int | None:
    """Number of vCPUs of an instance; None for an unknown instance type."""
    family, _, size = instance_type.partition(".")
    if re.fullmatch(T_FAMILIES, family):
        if size in {"nano", "micro", "small", "medium"}:
            return 1 if family == "t2" and size != "medium" else 2
    elif not re.fullmatch(r"[cmr][5-9][a-z-]*", family):
        return None
    if multiple := re.search(r"\d+", size):  # such as `2xlarge` or `metal-24xl`
        return 4 * int(multiple[0])
    return {"medium": 1, "large": 2, "xlarge": 4}.get(size)


@frozen(kw_only=True)
class TaskSize:
    """The size of a node's Fargate task, and what needs its memory."""

    cpu_units: int
    memory_mib: int
    heap_mib: int | str
    can_grow: bool
    """False if the team has chosen the memory."""
    sidecars_mib: int = 0

    @classmethod
    def choose(cls, cpu_units: int, memory_mib: int | None, heap_mib: int | str) -> Self:
        """The given size or, without `memory_mib`, the smallest one that fits the heap."""
        return cls(
            cpu_units=cpu_units,
            memory_mib=memory_mib or _find_default_memory(cpu_units, heap_mib),
            heap_mib=heap_mib,
            can_grow=not memory_mib,
        )

    @property
    def is_known(self) -> bool:
        """Whether the memory is known at synthesis."""
        return not is_unknown_number(self.memory_mib)

    @property
    def least_mib(self) -> int:
        """The memory below which the node and its sidecars cannot run."""
        return least_memory_for_heap(int(self.heap_mib)) + self.sidecars_mib

    def with_sidecar(self, memory_mib: int) -> Self:
        """The size with room for one more sidecar. Raises a ValueError if there is none."""
        heap_mib = int(self.heap_mib)
        sidecars_mib = self.sidecars_mib + memory_mib
        sizes = FARGATE_SIZES[self.cpu_units] if self.can_grow else [self.memory_mib]
        if not (chosen := _choose_memory(sizes, heap_mib, sidecars_mib)):
            needed = memory_for_heap(heap_mib) + sidecars_mib
            raise ValueError(f"node and sidecars need {needed} MiB: raise the cluster's memory_mib or cpu")
        return evolve(self, memory_mib=chosen, sidecars_mib=sidecars_mib)


def find_size_problems(cpu_units: int | float, memory_mib: int | float | None) -> Iterator[str]:  # noqa: PYI041 - they differ
    """Yield a problem if Fargate has no such task size. A reference is a float, and passes."""
    if not isinstance(cpu_units, int):
        return
    if cpu_units not in FARGATE_SIZES:
        yield f"cpu must be one of {list(FARGATE_SIZES)}; got {cpu_units}"
    elif isinstance(memory_mib, int):
        yield from find_memory_problems(cpu_units, memory_mib)


def _choose_memory(sizes: Sequence[int], heap_mib: int, sidecars_mib: int = 0) -> int | None:
    """The smallest size with room for a full heap, or else the largest; None if a node cannot run even in that."""
    if sizes[-1] < least_memory_for_heap(heap_mib) + sidecars_mib:
        return None
    return next((size for size in sizes if size >= memory_for_heap(heap_mib) + sidecars_mib), sizes[-1])


def _find_default_memory(cpu_units: int, heap_mib: int | str) -> int:
    """The memory of the smallest Fargate task that fits a Java heap."""
    if cpu_units not in FARGATE_SIZES:
        raise ValueError("cpu must be known at synthesis, unless you pass memory_mib")
    if not isinstance(heap_mib, int):
        raise ValueError(f"heap_mib must be a number of MiB on Fargate; got {heap_mib!r}")  # noqa: TRY004
    sizes = FARGATE_SIZES[cpu_units]
    if memory_mib := _choose_memory(sizes, heap_mib):
        return memory_mib
    raise ValueError(
        f"heap_mib must be at most {heap_for_memory(sizes[-1])} with cpu={cpu_units}; got {heap_mib}"
    )
