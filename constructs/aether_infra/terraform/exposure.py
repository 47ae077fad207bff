"""Makes Terraform reject a public range for a port without TLS, if the range is unknown until apply."""

from collections.abc import Iterator

from cdktf import Precondition

from aether_infra.cluster.tokens import contains_token
from aether_infra.config.cluster_facts import RANGES_KEYS, Exposure
from aether_infra.terraform.private_ranges import are_private, explain_public_range
from aether_infra.terraform.strings import to_expression, to_token


def check_unknown_ranges(exposure: Exposure, path: str) -> Iterator[Precondition]:
    """Yield a precondition for each list that must be private, and has a reference."""
    for key in RANGES_KEYS:
        cidrs = list(getattr(exposure, key))
        if exposure.must_be_private(key) and any(map(contains_token, cidrs)):
            condition = to_token(are_private(to_expression(cidrs)))
            yield Precondition(condition=condition, error_message=f"{path}: {explain_public_range(key)}")
