"""The defaults that have changed since 0.14.0. A cluster that was deployed with one must say what it wants now."""

from collections.abc import Iterator

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.config.section import CloudSection


def explain_changed_defaults(section: CloudSection) -> Iterator[str]:
    """Yield a message for each such default on which a file relies. It names the choices."""
    if section.is_closed_by_default and not section.has_key("plain_http"):
        yield (
            "Without HTTPS, the applications no longer admit anybody by default, but this cluster was created when "
            f"they admitted everybody. To serve HTTPS, {section.https_advice}. To keep serving plain HTTP at the same "
            f"address, set plain_http = true in [cloud.{section.cloud}]. To admit nobody, set plain_http = false. "
            "If API keys have crossed the internet, then run `aether-infra key rotate` and `aether-infra key retire`."
        )
    if section.has_infrastructure and section.config.cloud.image is None:
        yield (
            f"The default image is now {DEFAULT_IMAGE}, but this cluster was created when it was REGISTRY:latest, "
            "where REGISTRY is the output registry_url. Set image in [cloud] to the one that the nodes should run."
        )
