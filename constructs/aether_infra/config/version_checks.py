"""Checks that depend on the version of Aether. The loader calls each one with the `AetherConfig`.

Source, in https://github.com/pragmaticalabs/pragmatica at 1.0.0-alpha and as of 2026-11: ConfigLoader.java.
"""

from collections.abc import Iterator

from aether_infra.cluster.access_lists import ACCESS_LISTS
from aether_infra.cluster.aether_versions import (
    RC4_RELEASE,
    explain_other_version,
    explain_unsupported,
    find_release,
    official_tag,
    release_of_image,
)
from aether_infra.cluster.dialects import ALPHA
from aether_infra.config.access_checks import LACKS_REPAIRS
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.keys import for_constructs, rule, safeguard
from aether_infra.config.problems import show
from aether_infra.config.safeguards import OTHER_BUILD
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text


@rule
@for_constructs
def _check_release(config: AetherConfig) -> Iterator[Problem]:
    image = release_of_image(config.cloud.image or "")
    version = find_release(config.cluster.version or "")
    if image and version and image != version:
        message = f"is {show(config.cluster.version)}, but the image contains Aether {image.name}"
        remedy = Phrase(file="remove it", construct="give AetherCluster that version")
        yield Problem("cluster.version", message, Text(remedy))
    if config.cluster.tls:
        reason = "the nodes cannot form a cluster"
        if config.release.tls:
            reason = "the management API would require HTTPS, but the health checks and the CLI use HTTP"
        yield Problem(
            "cluster.tls", f"is not supported with Aether {config.release.name}: {reason}", "remove it"
        )


@safeguard
def _check_other_version(config: AetherConfig) -> Iterator[Problem]:
    is_reported = explain_other_version(official_tag(config.cloud.image or ""))  # by `safeguards.py`
    reason = explain_other_version(config.cluster.version or "")
    if reason and config.cloud.repairs and not is_reported:
        yield Problem("cluster.version", reason, OTHER_BUILD)


@safeguard
def _check_liveness_path(config: AetherConfig) -> Iterator[Problem]:
    release = config.release
    if release.dialect != ALPHA and release.liveness_path != RC4_RELEASE.liveness_path:
        message = (
            f"is not supported with Aether {release.name}, whose supervisor responds to the liveness probe"
        )
        yield Problem("cloud.health.liveness_path", message, "remove it")


@rule
def _check_oldest_release(config: AetherConfig) -> Iterator[Problem]:
    old_version = explain_unsupported(version=config.cluster.version or "")
    hint = "also remove cluster.version" if old_version else ""
    if reason := explain_unsupported(image=config.cloud.image or ""):
        yield Problem("cloud.image", reason, hint)
    elif old_version:
        yield Problem("cluster.version", old_version, hint)


@rule
def _check_access_lists(config: AetherConfig) -> Iterator[Problem]:
    cloud = config.cloud
    # An invalid list counts too, so that one run reports both problems.
    for path in filter(config.raw_value, (f"cloud.{each.name}" for each in ACCESS_LISTS)):
        if not cloud.repairs:
            yield Problem(path, LACKS_REPAIRS)
