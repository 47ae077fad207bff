"""Lets `public_routes` and `cors_origins` contain references, such as the domain of a CDN in the same stack."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve
from cdktf import Precondition

from aether_infra.cluster.access_lists import ACCESS_LISTS
from aether_infra.cluster.cluster import AetherCluster, read_access_lists
from aether_infra.cluster.tokens import contains_token, is_unknown
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.unknown_maps import matches


def find_list_problems(arguments: Mapping[str, Sequence[str] | None]) -> Iterator[str]:
    """Yield the problems with the two arguments."""
    for each in ACCESS_LISTS:
        yield from each.find_problems(arguments[each.name] or ())


def set_access_lists(cluster: AetherCluster, arguments: Mapping[str, Sequence[str] | None]) -> AetherCluster:
    """Return the cluster with the lists that are not None, and with a string for each reference to a whole list."""
    changes: dict[str, Any] = {}
    for name, given in arguments.items():
        entries = getattr(cluster, name) if given is None else given
        if given is not None or is_unknown(entries):
            changes[name] = tuple(map(_join_unknown_list, entries))
    return evolve(cluster, **changes) if changes else cluster


def _join_unknown_list(entry: str) -> str:
    return to_token(f'join(",", {to_expression([entry])})') if is_unknown([entry]) else entry


def check_unknown_entries(cluster: AetherCluster, path: str) -> Iterator[Precondition]:
    """Make Terraform reject a reference that a node could never match, because Python cannot normalize it."""
    for each, entries in read_access_lists(cluster).items():
        if any(map(contains_token, entries)):
            value = to_expression(each.join(entries))
            message = (
                f"{path}: a reference in {each.name} is not {each.noun} in the exact form of '{each.example}'. "
                "Correct its value, for example with lower() or trimsuffix()."
            )
            yield Precondition(condition=to_token(matches(value, each.pattern)), error_message=message)
