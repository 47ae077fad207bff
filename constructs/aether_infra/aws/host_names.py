"""The rules of ACM and Route 53 for host names, which `aether.toml`, the constructs and `doctor` share."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from aether_infra.cluster.tokens import contains_token
from aether_infra.config.checks import string
from aether_infra.config.cloud import HOST_LABELS
from aether_infra.config.problems import show

MAX_CERTIFICATE_NAME: Final = 64
"""Maximum length of a certificate's first name. Source:
https://docs.aws.amazon.com/acm/latest/APIReference/API_RequestCertificate.html (DomainName)."""
ADDITIONAL_NAME: Final = string(
    rf"(?=.{{4,253}}$)(?:\*\.)?{HOST_LABELS}",
    "a lowercase host name, or one that starts with *.",
    "*.example.com",
)
ZONE_ID: Final = string(r"Z[A-Z0-9]{1,31}", "a hosted zone ID", "Z0123456789ABCDEFGHIJ")


def validated_name(host_name: str) -> str:
    """The name whose DNS record validates a certificate for a host name.

    A name and its wildcard have the same record, for all certificates of an account in all regions. Source:
    https://docs.aws.amazon.com/acm/latest/userguide/dns-validation.html (as of 2026-12).
    """
    return host_name.lower().removeprefix("*.")


def zone_contains(zone_name: str, host_name: str) -> bool:
    """Whether a host name is in a zone, or is its apex."""
    return f".{host_name}".endswith(f".{zone_name.removesuffix('.')}")


def find_long_names(host_names: Iterable[str]) -> Iterator[str]:
    """Yield a message for each name that is too long for a new certificate."""
    for name in host_names:
        if len(name) > MAX_CERTIFICATE_NAME and not contains_token(name):
            yield (
                f"has {len(name)} characters, but ACM allows {MAX_CERTIFICATE_NAME} in the name of a certificate: "
                f"{show(name)}"
            )


def find_unlisted_names(zones_of: Iterable[str], additional_names: Sequence[str]) -> Iterator[str]:
    """Yield a message for each name that has a zone, but is not an additional name."""
    for name in zones_of:
        if name not in additional_names:
            yield f"has a zone for {show(name)}, which is not one of the additional names"


def private_domain_name(cluster_name: str) -> str:
    """The name of the private zone in which the core nodes find each other."""
    return f"{cluster_name}.internal"
