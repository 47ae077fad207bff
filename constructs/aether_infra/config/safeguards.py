"""Rejects the settings of a file or a construct that would leak a key, or start nodes that cannot work.

These errors stop a synthesis. They do not stop the commands that operate or destroy a deployed cluster, because its
owner needs those most when the cluster is unsafe.
"""

import re
import sys
from collections.abc import Iterator
from typing import Final

from aether_infra.cluster.aether_versions import explain_other_version, official_tag
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.networks import NOBODY
from aether_infra.cluster.request_limit import TIMEOUT_VARIABLE
from aether_infra.cluster.tokens import contains_token
from aether_infra.config.access_checks import LACKS_REPAIRS
from aether_infra.config.authentication import find_authentication_errors
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.database_checks import find_database_errors, find_missing_jdbc_modes
from aether_infra.config.keys import rules_of, safeguard
from aether_infra.config.problems import find_secrets, join_words
from aether_infra.config.reachability import ACCEPT_PLAIN_HTTP, advise_tunnel
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text
from aether_infra.runtime.settings import find_setting_errors

OTHER_BUILD: Final = Text(
    "use one of those. To try another build without the repairs, ",
    Phrase(file="set repairs = false in [cloud]", construct="pass repairs=False"),
)


def find_unsafe_settings(facts: ClusterFacts) -> Iterator[Problem]:
    """Run every safeguard."""
    for rule in rules_of(sys.modules[__name__], "safeguard"):
        yield from rule(facts)
    yield from find_authentication_errors(facts)
    yield from find_database_errors(facts)
    if facts.cluster.release.dialect != ALPHA:
        yield from find_setting_errors(facts.cluster)
        yield from find_missing_jdbc_modes(facts)


@safeguard
def _check_version(facts: ClusterFacts) -> Iterator[Problem]:
    if facts.cluster.repairs and (reason := explain_other_version(official_tag(facts.image))):
        yield Problem("cloud.image", reason, OTHER_BUILD)


@safeguard
def _check_public_applications(facts: ClusterFacts) -> Iterator[Problem]:
    if public := facts.exposure.list_unencrypted_clients("allowed_cidrs"):
        message = (
            f"admits {join_words(public, 'and')} over plain HTTP, so API keys and tokens can be intercepted"
        )
        hint = Text(
            facts.exposure.https_advice,
            ". Or list only private ranges, or ",
            ACCEPT_PLAIN_HTTP,
            " to accept that",
        )
        yield Problem(facts.path("allowed_cidrs"), message, hint)


@safeguard
def _check_public_management(facts: ClusterFacts) -> Iterator[Problem]:
    exposure = facts.exposure
    if public := exposure.list_unencrypted_clients("management_cidrs"):
        message = f"admits {join_words(public, 'and')} over plain HTTP, so a key that deploys code can be intercepted"
        choices: list[str] = [advise_tunnel(facts)]
        if not exposure.has_public_neighbor("management_cidrs"):
            choices.append(". Or list only private ranges")
        if exposure.can_encrypt_management:
            choices.append(Text(". Or ", exposure.https_advice))
        if not exposure.is_public and NOBODY not in exposure.allowed_cidrs:
            choices.append(
                f'. Or keep the public address of a deployed cluster with ["{NOBODY}"], which admits nobody'
            )
        rotate = (
            ". If the cluster is deployed, then run `aether-infra key rotate` and `aether-infra key retire`"
        )
        yield Problem(facts.path("management_cidrs"), message, Text(*choices, rotate))


@safeguard
def _check_variables(facts: ClusterFacts) -> Iterator[Problem]:
    """The values are stored in the stacks and the state, wherever they come from."""
    variables = facts.cluster.variables
    known = {name: value for name, value in variables.items() if not contains_token(f"{name}{value}")}
    hint = Text("reference it in ", Phrase(file="[cloud.secrets]", construct="secrets="))
    return find_secrets(known, "cloud.environment", hint)


@safeguard
def _check_request_limit(facts: ClusterFacts) -> Iterator[Problem]:
    cluster = facts.cluster
    if cluster.max_concurrent_requests and not cluster.repairs:
        yield Problem("cloud.max_concurrent_requests", LACKS_REPAIRS)
    if (seconds := cluster.variables.get(TIMEOUT_VARIABLE)) is None:
        return
    path = f"cloud.environment.{TIMEOUT_VARIABLE}"
    if not cluster.repairs:
        yield Problem(path, LACKS_REPAIRS)
    # Java would ignore any other value, or read it as an octal number.
    elif not contains_token(seconds) and not re.fullmatch(r"[1-9][0-9]{0,7}", seconds):
        yield Problem(path, 'must be a whole number of seconds, such as "125"')
