"""A renamed copy of the new version, which serves between the stop of the old version and the start of the new one.

A node responds from any of its own instances that has the route. To Aether, the copy is another application, so no
version is replaced in place. The supervisors know a copy by its name: see `cluster/protocol.py`.

Workers switch later, with the same copy. They find it in the key `copy.GROUP:NAME`, whose first field lists
the slices from which it was made:

    [service] ARTIFACT SHA1 ...;ID ARTIFACT STAGE SHA1;...

A worker without the repairs would deliver each event to both versions. It ignores a key with the first word.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterable, Sequence

from attrs import evolve, frozen

from aether_infra.applications.desired import UNKNOWN, SharedState, Version
from aether_infra.applications.jars import MANIFEST, ZIP_ERRORS, Slice, base_of, read_slice
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.applications.packaging.package import Package
from aether_infra.applications.packing import pack_jar
from aether_infra.applications.renaming import rename_slice
from aether_infra.applications.repository import checksum, download
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.protocol import COPY_DIGITS, COPY_PREFIX, OWN_GROUP
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.membership import read_membership


class UnsafeCopyError(Exception):
    """A version cannot have a copy. The message is the reason."""


@frozen
class Copy:
    """A copy that is ready to be uploaded."""

    package: Package
    subscribes: bool
    """Whether a slice subscribes to a topic."""


def copy_id_of(artifact: str) -> str:
    """The blueprint of the copy to which a slice belongs."""
    return f"{OWN_GROUP}{artifact.partition('.')[0]}:1.0.0"


def build_placeholder(artifact: str) -> bytes:
    """A JAR that cannot run, but lets a blueprint name a slice whose JAR is lost. See also `change-applications.sh`."""
    return pack_jar({MANIFEST: f"Slice-Artifact: {artifact}\nSlice-Class: None\n".encode()})


def check_heaps(state: SharedState, nodes: Membership) -> None:
    """Raise an UnsafeCopyError if a core node may lack the memory for a second version. Workers check their own."""
    if full := [node for node in nodes.connected_core if "heap" in state.problems.get(node, ())]:
        raise UnsafeCopyError(f"the heap of {', '.join(full)} is nearly full")


def build_copy(api: ManagementApi, new: Package, running: Package | None) -> Copy:
    """Package a copy of a version, or raise an UnsafeCopyError. `running` is None if other slices may run instead."""
    # Aether can unload an instance that starts within a minute of its predecessor's stop, so no name is used twice.
    name = COPY_PREFIX + secrets.token_hex(COPY_DIGITS // 2)
    originals = [_read_original(api, new, artifact) for artifact in new.version.slices]
    if streaming := [each.artifact for each in originals if each.reads_stream]:
        raise UnsafeCopyError(f"{streaming[0]} subscribes to a stream, and would receive each event twice")
    subscribes = any(each.subscriptions for each in originals)
    if subscribes:
        _check_nodes(api)
        _check_subscribers(api, originals, running)
    jars = {}
    entries = []
    for original in originals:
        artifact = f"{name}.{original.artifact}"
        try:
            jars[artifact] = rename_slice(original.content, name, new.version.slices)
        except ZIP_ERRORS as error:
            raise UnsafeCopyError(f"the JAR of {original.artifact} cannot be read: {error}") from None
        entry = new.version.slices[original.artifact]
        entries.append(evolve(entry, artifact=artifact, sha1=checksum(jars[artifact]), stored=artifact))
    version = Version(copy_id_of(name), tuple(entries))
    routes = [route for original in originals for route in original.routes]
    return Copy(Package(version, new.blueprint.with_id(version.id), jars, routes, new.size), subscribes)


def _check_nodes(api: ManagementApi) -> None:
    """Only the repairs deliver an event to one build of a subscriber. A node can return with `repairs = false`."""
    nodes = read_membership(api)
    if absent := [node for node in nodes.core if node not in nodes.connected]:
        raise UnsafeCopyError(f"events could arrive twice when {', '.join(absent)} returns")
    jvms = read_jvms(api, SharedState.read(api), nodes)
    if lacking := sorted({*jvms.without_repairs, *jvms.unconfirmed}):
        raise UnsafeCopyError(f"events could arrive twice without the repairs on {', '.join(lacking)}")


def _check_subscribers(api: ManagementApi, slices: Sequence[Slice], running: Package | None) -> None:
    """The nodes recognize the builds of a subscriber by its name, so a renamed one would be a second subscriber."""
    if not running:
        raise UnsafeCopyError("events could arrive twice while the recorded version is not running")
    before = _list_subscriptions(_read_original(api, running, each) for each in running.version.slices)
    if changed := sorted({name for name, _ in before ^ _list_subscriptions(slices)}):
        raise UnsafeCopyError(
            f"the subscriptions of {', '.join(changed)} change, so events could arrive twice"
        )


def _list_subscriptions(slices: Iterable[Slice]) -> set[tuple[str, str]]:
    return {(base_of(each.artifact), table) for each in slices for table in each.subscriptions}


def _read_original(api: ManagementApi, package: Package, artifact: str) -> Slice:
    sha1 = package.version.slices[artifact].sha1
    content = package.jars.get(artifact) or (download(api, artifact) if sha1 != UNKNOWN else None)
    if not content or sha1 not in {UNKNOWN, checksum(content)}:
        raise UnsafeCopyError(f"the JAR of {artifact} is not in the cluster's repository")
    return read_slice(content, artifact)


def describe_copy(original: Version, copy: Version, *, subscribes: bool = False) -> str:
    """The value of the key for the workers."""
    sources = " ".join(f"{each.artifact} {each.sha1}" for each in original.slices.values())
    if subscribes:
        sources = f"service {sources}"
    return ";".join(
        [sources, *(f"{copy.id} {each.artifact} {each.stage} {each.sha1}" for each in copy.entries)]
    )
