"""The two releases of Aether that the nodes can run, and how an image or a version selects one."""

import re
from collections.abc import Mapping
from math import inf
from typing import Final

from attrs import field, frozen

from aether_infra.cluster.dialects import ALPHA, Dialect


@frozen(kw_only=True)
class Release:
    """The endpoints, requirements and features of one release of Aether.

    The class is unrelated to the release of an application.
    """

    name: str
    """The version without its patch number: `1.0-alpha` or `1.0-rc4`."""
    dialect: Dialect | None = ALPHA
    """The management API of 1.0.0-alpha; None if the package `runtime` describes the release."""
    liveness_path: str = "/health/live"
    """Path on the management port that returns 200 while the process is running."""
    readiness_path: str = "/health/ready"
    """Path on the management port that returns 200 once a core node has a quorum."""
    traffic_path: str = "/health"
    """Path on the application port that returns 200 while the node serves requests. Other paths
    return 404 and log a warning."""
    node_port_path: str = ""
    """Path on the application port that returns 503 while the node drains: see `drain-node.sh`. Aether itself reads it
    as `traffic_path`. Empty if that is unverified."""
    rejoin_seconds: int = 0
    """How long a restarted core node must wait, for the others to drop its previous process. If 0, core nodes
    can also start simultaneously."""
    has_forward_timeout: bool = False
    """Whether a node is known to send a forwarded request to another node after `app-http.forward_timeout`."""
    draining: bool = True
    """Whether a core node can be drained and then reactivated."""
    tls: bool = True
    """Whether nodes can use TLS (`cluster.tls`)."""
    environment: Mapping[str, str] = field(factory=dict)
    """Additional environment variables that the node reads."""


DEFAULT_RELEASE: Final = Release(
    name="1.0-alpha",
    rejoin_seconds=25,  # the others need 18 to 20 s
    has_forward_timeout=True,
    node_port_path="/health/",
    tls=False,
    # By default, a new node retries its state sync every 5 s. The first two core nodes then start voting seconds apart,
    # and often deadlock without a leader. A node that receives a change before it has synced never becomes active.
    environment={"SYNC_RETRY_INTERVAL_MS": "50"},
)
"""Assumed if neither the image tag nor `cluster.version` specifies the version."""
RC4_RELEASE: Final = Release(
    name="1.0-rc4",
    dialect=None,
    node_port_path="/health/",
    draining=False,  # a drain terminates the process, and cannot be undone
)
"""The `Release` of Aether 1.0.0-rc4, for an image whose tag does not name its version."""
RELEASES: Final = (DEFAULT_RELEASE, RC4_RELEASE)
RC4_VERSION: Final = "1.0.0-rc4"
DEFAULT_VERSION: Final = "1.0.0-alpha"
"""The version in the default image."""
DEFAULT_IMAGE: Final = f"ghcr.io/pragmaticalabs/aether-node:{DEFAULT_VERSION}"
"""The image that this project is tested with."""
OFFICIAL_IMAGE: Final = re.compile(r"(?:^|/)pragmaticalabs/aether-node[:@]")
"""An image of upstream, or its copy in a mirror."""
MOVING_TAG: Final = re.compile(r"(?:^|/)pragmaticalabs/aether-node(?::(latest|[^@]+-candidate))?$")
"""An image whose tag upstream moves to newer builds. No tag means `latest`; a digest pins the build."""


def find_release(version: str) -> Release | None:
    """The release as which a version, or a release's name, is run; None if it is too old.

    Any version after 1.0.0-alpha is run as 1.0.0-rc4. `explain_other_version` says whether that is supported.
    """
    order = _order(version)
    first = _order(DEFAULT_VERSION)
    if order < first:
        return None
    return DEFAULT_RELEASE if order == first else RC4_RELEASE


def explain_other_version(version: str) -> str:
    """Why the repairs do not fit a version, as the end of a sentence; empty if they do, or if it is too old."""
    # Upstream first published 1.0.0-alpha under the tag 1.0.0-rc1-candidate.
    if not find_release(version) or re.fullmatch(r"v?1\.0(?:\.0)?-(?:alpha|rc1-candidate|rc4)", version):
        return ""
    return f"selects Aether {version}, but the supported versions are {RC4_VERSION} and {DEFAULT_VERSION}"


def is_version(text: str) -> bool:
    """Whether a string is a version of Aether, supported or not."""
    return bool(_order(text))


def explain_unsupported(image: str = "", version: str = "") -> str:
    """Why an image or a version is too old, and the upgrade step, as the end of a sentence; empty if it is not."""
    version = (
        "0.8" if re.search(r"(?:^|/)siy/aether-node(?:[:@]|$)", image) else official_tag(image) or version
    )
    if not is_version(version) or find_release(version):
        return ""
    if _order(version) >= _order("0.25"):
        step = f"use {DEFAULT_IMAGE}, which runs the same slices"
    else:
        step = f"destroy the cluster with Aether Infra 0.14.0, and create a new one with {DEFAULT_IMAGE}"
    return f"selects Aether {version}, but the oldest supported version is {DEFAULT_VERSION}: {step}"


def _order(version: str) -> tuple[float, ...]:
    """The sort key of a version: its major, minor, patch and release candidate numbers. Empty if it is invalid."""
    match = re.fullmatch(r"v?(\d+)\.(\d+)(?:\.(\d+))?(?:-(alpha|beta|rc(\d+))(-candidate)?)?", version)
    if match is None:
        return ()
    major, minor, patch, stage, number, candidate = match.groups()
    # A candidate precedes the version that it names, so rc1-candidate sorts with the alpha and beta versions.
    rank = int(number or 0) - bool(candidate) if stage else inf
    return int(major), int(minor), int(patch or 0), rank


def release_of_image(image: str) -> Release | None:
    """The release that the tag of an official Aether image names; None for any other image."""
    return find_release(official_tag(image))


def official_tag(image: str) -> str:
    """The tag of an official Aether image; empty for any other image."""
    match = re.search(r"(?:^|/)pragmaticalabs/aether-node:([^@]+)", image)
    return match[1] if match else ""
