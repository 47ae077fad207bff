"""Memory of a node: the Java heap and the JVM's overhead."""

from math import ceil
from typing import Final

MIN_HEAP_MIB: Final = 64
OVERHEAD_SHARE: Final = 0.25
"""The JVM's off-heap memory, as a fraction of the heap."""
OVERHEAD_MIB: Final = 512
"""Memory beside a small heap: the JVM's code, threads and buffers, the supervisor and its health server."""
MIN_OVERHEAD_MIB: Final = 256
"""With this little, a node runs only while it leaves part of its heap unused."""
SMALL_HEAP_MIB: Final = 256
"""A default heap does not shrink below this to make room for `OVERHEAD_MIB`."""
SYSTEM_MEMORY_MIB: Final = 512
"""Memory reserved for the operating system of a VM."""


def memory_for_heap(heap_mib: int) -> int:
    """Memory in MiB that a node needs when this heap is full."""
    return max(least_memory_for_heap(heap_mib), heap_mib + OVERHEAD_MIB)


def least_memory_for_heap(heap_mib: int) -> int:
    """Memory in MiB below which this heap is rejected."""
    return heap_mib + max(ceil(heap_mib * OVERHEAD_SHARE), MIN_OVERHEAD_MIB)


def heap_for_memory(memory_mib: int) -> int:
    """Heap in MiB for a node with this memory: three quarters of it, or less if that leaves too little beside it."""
    smallest = min(SMALL_HEAP_MIB, memory_mib - MIN_OVERHEAD_MIB)
    return max(min(memory_mib * 3 // 4, memory_mib - OVERHEAD_MIB), smallest)
