"""Decide whether a cluster can take the JAR of a slice, and in which layout. That depends on the nodes' repairs."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from math import ceil
from typing import Final

from aether_infra.applications import repository
from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import Slice
from aether_infra.applications.node_jvms import NodeJvms, read_jvms
from aether_infra.applications.packaging import layout
from aether_infra.cluster.dialects import Bug
from aether_infra.cluster.jvm_report import Repairs
from aether_infra.errors import Problem
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

MIB: Final = 2**20
LARGE_JAR_MIB: Final = 4
MAX_JAR_MIB: Final = 7
"""At this size, two of three instances never loaded on 1.0.0-alpha without the repairs. 6 MiB worked."""
MAX_REPAIRED_JAR_MIB: Final = 32
MAVEN_HINT: Final = "publish it to a Maven repository, and list that first in [slice] repositories"
FREE_HEAP_HINT: Final = "free the heaps with aether-infra restart --all, or give the nodes more memory"
MAX_STORED_BYTES: Final = 40 * MIB
"""The limit for a JAR together with its gaps."""
BASE_HEAP_MIB: Final = 128
HEAP_COPIES: Final = 6
"""The number of copies of a JAR that a heap must be able to hold: two stored versions, and `WORKING_COPIES`."""
WORKING_COPIES: Final = 4
"""The copies of a JAR that a node holds while it stores and loads it. The largest JAR needs as many again for the
downloads of other nodes, or one for each core node that gets the upload, whichever is more (ArtifactStore.java)."""
USABLE_HEAP_PERCENT: Final = 90
"""The garbage collector needs the rest."""


class UploadRules:
    """The limits of one cluster for uploaded JARs."""

    def __init__(self, api: ManagementApi) -> None:
        self._api = api
        self._is_limited = api.dialect.has(Bug.LOSES_LARGE_JARS)

    @cached_property
    def _state(self) -> SharedState:
        return SharedState.read(self._api)

    @cached_property
    def _jvms(self) -> NodeJvms:
        return read_jvms(self._api, self._state, read_membership(self._api))

    def can_exchange(self, content: bytes) -> bool:
        """Whether a JAR needs no repairs, or every node has them."""
        return not self._needs_repairs(content) or self._jvms.have_repairs

    def list_missing_reports(self, content: bytes) -> list[str]:
        """The nodes that have yet to report their heap size; empty if the JAR is too small to need the repairs."""
        if not self._needs_repairs(content):
            return []
        silent = {node for node, each in self._jvms.by_node.items() if not each.heap_mib}
        return sorted(silent.difference(self._jvms.list_confirmed(Repairs.OUTDATED)))

    def lay_out(self, jar: Slice) -> bytes:
        """The bytes to store. A JAR from a repository or a backup keeps its bytes, and so its checksum."""
        if not (jar.is_file and self._may_repack(jar) and self._jvms.have_repairs):
            return jar.content
        # The gaps must not make a JAR depend on the repairs, because that would prevent a revert.
        max_bytes = MAX_STORED_BYTES if self._needs_repairs(jar.content) else MAX_JAR_MIB * MIB - 1
        return layout.repack(jar.content, max_bytes)

    def may_have_other_layout(self, jar: Slice) -> bool:
        """Whether the record may have this JAR in another layout, whose checksum an upload would invalidate."""
        return self._may_repack(jar) and any(
            entry.stored == jar.artifact
            for version in self._state.record.versions
            for entry in version.entries
        )

    def check_size(self, jar: Slice) -> Iterator[Problem]:
        """Yield the problem with the size of a JAR."""
        size = f"has {len(jar.content) / MIB:.1f} MiB"
        is_risky = self._is_limited and len(jar.content) > LARGE_JAR_MIB * MIB
        if _size_as_given(jar) > MAX_REPAIRED_JAR_MIB * MIB:
            yield Problem(jar.name, f"{size}, which is more than {MAX_REPAIRED_JAR_MIB} MiB", MAVEN_HINT)
        elif is_risky and not (self._jvms.have_repairs or self._is_recorded(jar.content)):
            nodes = ", ".join(self._jvms.without_repairs)
            message = (
                f"{size}, and the limit is {MAX_JAR_MIB} MiB while the repairs are not active on {nodes}"
            )
            hint = f"deploy the cluster with cloud.repairs and wait for all nodes, or {MAVEN_HINT}"
            if self._needs_repairs(jar.content):
                yield Problem(jar.name, message, hint)
            else:
                report(f"warning: {jar.name} {message}: {hint}")

    def check_heaps(self, application: str, slices: Sequence[Slice]) -> Iterator[Problem]:
        """Yield a problem if the heaps cannot hold a new version of an application beside the other applications."""
        problems: list[Problem] = []
        if any(self._needs_repairs(jar.content) for jar in slices) and self._jvms.have_repairs:
            problems += self._check_heap_sizes(application, slices)
        yield from problems or self._check_free_heap(application, slices)

    def _check_free_heap(self, application: str, slices: Sequence[Slice]) -> Iterator[Problem]:
        """Yield a problem if a node has too little free heap. Aether never frees the uploads of earlier releases."""
        if not (self._is_limited and slices and (self._state.used_heaps or self._state.workers)):
            return
        sizes = list(map(_size_as_given, slices))
        copies_of_largest = max(
            WORKING_COPIES, len(self._jvms.by_node.keys() - self._state.workers.keys()) - 1
        )
        needed = ceil((WORKING_COPIES * sum(sizes) + copies_of_largest * max(sizes)) / MIB)
        free = {
            node: max(jvm.heap_mib * USABLE_HEAP_PERCENT // 100 - jvm.used_mib, 0)
            for node, jvm in self._jvms.confirmed.items()
            if jvm.heap_mib and jvm.used_mib
        }
        if short := [f"{node} has {mib} MiB" for node, mib in free.items() if mib < needed]:
            message = f"needs {needed} MiB of free heap to be uploaded and loaded, but {', '.join(short)}"
            yield Problem(application, message, FREE_HEAP_HINT)

    def _check_heap_sizes(self, application: str, slices: Sequence[Slice]) -> Iterator[Problem]:
        others = [version for name, version in self._state.record.current.items() if name != application]
        sizes = list(map(_size_as_given, slices))
        sizes += [repository.read_size(self._api, name) for version in others for name in version.slices]
        needed = BASE_HEAP_MIB + HEAP_COPIES * (sum(sizes) + max(sizes)) // MIB
        smallest = self._jvms.smallest_heap_mib
        if smallest < needed:
            found = f"the smallest has {smallest} MiB" if smallest else "a node does not report its heap"
            message = f"needs heaps of {needed} MiB for {sum(sizes) / MIB:.0f} MiB of JARs in the cluster, but {found}"
            yield Problem(application, message, f"give the nodes more memory, or {MAVEN_HINT}")
        elif full := self._list_full_heaps():
            message = f"does not fit, because the heap of {', '.join(full)} is nearly full"
            yield Problem(application, message, FREE_HEAP_HINT)

    def _is_recorded(self, content: bytes) -> bool:
        """Whether the record has this JAR. The nodes then already exchange it, so a rollback needs no reports."""
        checksums = {entry.sha1 for version in self._state.record.versions for entry in version.entries}
        return repository.checksum(content) in checksums

    def _list_full_heaps(self) -> list[str]:
        problems = {
            **self._state.problems,
            **{name: each.problems for name, each in self._state.workers.items()},
        }
        return sorted(node for node in self._jvms.by_node if "heap" in problems.get(node, ()))

    def _needs_repairs(self, content: bytes) -> bool:
        return self._is_limited and len(content) >= MAX_JAR_MIB * MIB

    def _may_repack(self, jar: Slice) -> bool:
        return self._is_limited and layout.GROUP_BYTES < len(jar.content) <= MAX_STORED_BYTES


def _size_as_given(jar: Slice) -> int:
    """Return a JAR's size without the gaps that `layout.py` adds, because the limits apply to the user's file."""
    return len(jar.content) if jar.is_file else layout.size_without_gaps(jar.content)
