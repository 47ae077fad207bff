"""Finds the ports of a load balancer that their clients cannot reach.

A load balancer with a public address sees a private client as its NAT gateway's public address, and an internal one has
no route from the internet. These are warnings, because a fix would widen access or replace the load balancer.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from aether_infra.cluster.networks import ANYWHERE, covers_internet, is_private
from aether_infra.config.cluster_facts import RANGES_KEYS, ClusterFacts, Listener
from aether_infra.config.problems import join_words
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text

ACCEPT_PLAIN_HTTP: Final = Phrase(file="set plain_http = true", construct="pass plain_http=True")


def find_unreachable_ports(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a warning for each port that admits none of its clients, or only some."""
    exposure = facts.exposure
    listeners: dict[str, Listener] = {each.key: each for each in exposure.listeners}
    for key in RANGES_KEYS:
        listener = listeners.get(key)
        if listener and listener.admits_nobody:
            yield _explain(facts, listener)
        elif listener is None or listener.is_public:
            yield from _find_mixed_ranges(facts, key, exposure.list_known(key))


def _find_mixed_ranges(facts: ClusterFacts, key: str, cidrs: Sequence[str]) -> Iterator[Problem]:
    private = [cidr for cidr in cidrs if is_private(cidr)]
    if private and len(private) < len(cidrs) and not covers_internet(cidrs):
        message = (
            "mixes public and private ranges, but a public load balancer sees only public client addresses"
        )
        hint = f"remove {join_words(private, 'and')}"
        if not facts.exposure.has_public_neighbor(key):
            hint += ", or list only private ranges"
        yield Problem(facts.path(key), message, hint)


def advise_tunnel(facts: ClusterFacts) -> Text:
    """How to do without `management_cidrs`."""
    return Text("remove it, so that the CLI uses ", facts.exposure.tunnel)


def _advise_https(facts: ClusterFacts) -> str:
    """What else a public range for the applications needs, as the end of a hint; empty if it needs nothing."""
    exposure = facts.exposure
    if exposure.encrypts_applications or exposure.plain_http:
        return ""
    return Text(
        ". To admit the internet, also ",
        exposure.https_advice,
        ". Or ",
        ACCEPT_PLAIN_HTTP,
        " to do without HTTPS",
    )


def _explain(facts: ClusterFacts, listener: Listener) -> Problem:
    path = facts.path(listener.key)
    is_management = listener.key == "management_cidrs"
    target = "the management API" if is_management else "the applications"
    if not listener.is_public:
        message = f"lists only public ranges, but the load balancer is internal, so the internet cannot reach {target}"
        other: str = "make the load balancer public, which replaces a deployed one"
        if not is_management:
            other = Text(other, _advise_https(facts))
        elif not facts.exposure.encrypts_management:
            other = advise_tunnel(facts)
        return Problem(path, message, Text("list your clients' private ranges, or ", other))
    result = (
        f"a public load balancer sees only public client addresses, so nobody can reach {target} through it"
    )
    if listener.cidrs is None:
        hint = Text(
            f'pass your clients\' public ranges, or ["{ANYWHERE}"] to admit everyone', _advise_https(facts)
        )
        return Problem(path, f"defaults to the cluster's own network, but {result}", hint)
    message = f"lists only private ranges, but {result}"
    if is_management:
        public = "list your public addresses, or " if facts.exposure.encrypts_management else ""
        return Problem(path, message, Text(public, advise_tunnel(facts)))
    internal = Phrase(
        file="remove the public ranges from management_cidrs to make the load balancer internal",
        construct="make the load balancer internal",
    )
    advice = Text("list your clients' public addresses, or ", internal, ", which replaces a deployed one")
    return Problem(path, message, Text(advice, _advise_https(facts)))
