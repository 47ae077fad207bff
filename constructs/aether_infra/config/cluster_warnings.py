"""The warnings that `validate` and the constructs share. They name the keys of `aether.toml`.

Sources, in https://github.com/pragmaticalabs/pragmatica at 1.0.0-alpha and as of 2026-11: SecurityMode.java,
AppHttpServer.java and DynamicConfigManager.java.
"""

import re
import sys
from collections.abc import Iterator, Mapping
from math import ceil
from typing import Final

from aether_infra.cluster.aether_versions import (
    DEFAULT_IMAGE,
    MOVING_TAG,
    release_of_image,
)
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.networks import covers_internet, is_private
from aether_infra.config.access_checks import find_access_warnings
from aether_infra.config.authentication import find_unused_token_keys
from aether_infra.config.cloud import MEASURED_START_SECONDS, warn_of_mutable_tag
from aether_infra.config.cluster_facts import (
    MANAGEMENT_MODE,
    ClusterFacts,
    read_setting,
)
from aether_infra.config.database_warnings import find_database_warnings
from aether_infra.config.keys import rules_of, warning
from aether_infra.config.problems import join_path, show, walk
from aether_infra.config.reachability import find_unreachable_ports
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text

REDACTED: Final = re.compile("password|secret|key|token", re.IGNORECASE)
"""The management API redacts a setting only if its path contains one of these words."""
TERRAFORM_EXPRESSION: Final = re.compile(
    r"\$\{(?:terraform\.workspace|path\.(?:module|root|cwd)|(?:var|local|module|data\.\w+_\w+)\.[\w.-]+)}"
)
"""Matches references in Terraform's syntax. Other uses of `${…}` are meant for a shell or the application."""
FIRST_UNPRIVILEGED_PORT: Final = 1024
DEFAULT_JAR_COPIES: Final = 3
"""Aether's `DhtReplicationConfig.DEFAULT_TARGET_RF`."""


def find_warnings(facts: ClusterFacts) -> Iterator[Problem]:
    """Run every rule in this module."""
    for rule in rules_of(sys.modules[__name__], "warning"):
        yield from rule(facts)


@warning
def _warn_of_image(facts: ClusterFacts) -> Iterator[Problem]:
    image = facts.image
    release = facts.cluster.release
    yield from warn_of_mutable_tag("cloud.image", image)
    if moving := MOVING_TAG.search(image):
        tag = moving[1] or "latest"
        message = (
            f"uses the floating tag {tag}: upstream moves it to newer builds with a different management API, "
            f"while the nodes are configured for Aether {release.name}"
        )
        yield Problem("cloud.image", message, f"use a version tag, such as {show(DEFAULT_IMAGE)}")
    elif image and not facts.has_version and not release_of_image(image):
        message = f"does not indicate its Aether version, so {release.name} is assumed"
        yield Problem(
            "cloud.image",
            message,
            Text(
                Phrase(file="set cluster.version", construct="pass cluster=AetherCluster(name=…, release=…)")
            ),
        )


@warning
def _warn_of_disabled_repairs(facts: ClusterFacts) -> Iterator[Problem]:
    if facts.cluster.repairs:
        return
    message = (
        "is off, so role checks can be skipped, transactions can hang, and events and requests can be lost"
    )
    if facts.cluster.release.dialect != ALPHA:
        message = "is off, so the cluster can stop accepting writes when its leader fails"
    yield Problem("cloud.repairs", message, "remove it, unless you run another build of Aether")


@warning
def _warn_of_workers(facts: ClusterFacts) -> Iterator[Problem]:
    cluster = facts.cluster
    if cluster.worker_mode and not cluster.has_workers:
        message = "allows no workers, so worker_mode has no effect"
        yield Problem(facts.path("max_nodes"), message, f"set it to more than {cluster.core_nodes}")
    elif cluster.has_workers and cluster.command:
        message = (
            "must pass its environment to Java unchanged, and name no peers or cluster port. "
            "Otherwise, workers get no traffic"
        )
        yield Problem("cloud.command", message, "see `aether-infra docs scale`")


@warning
def _warn_of_few_jar_copies(facts: ClusterFacts) -> Iterator[Problem]:
    """The table replaces the one that `set_replication_factor` of the supervisor would add."""
    cluster = facts.cluster
    table = read_setting(cluster.settings, "dht.replication")
    if cluster.release.dialect != ALPHA or not isinstance(table, Mapping):
        return
    if table.get("target_rf", DEFAULT_JAR_COPIES) in range(1, cluster.core_nodes):
        message = "keeps each JAR on only some core nodes, so an update that adds core nodes can hang"
        yield Problem("dht.replication", message, "remove the table, and deploy before you add nodes")


@warning
def _warn_of_security_modes(facts: ClusterFacts) -> Iterator[Problem]:
    settings = facts.cluster.settings
    release = facts.cluster.release
    if read_setting(settings, MANAGEMENT_MODE) is not None:
        yield Problem(MANAGEMENT_MODE, f"has no effect with Aether {release.name}", "remove it")
    yield from find_unused_token_keys(facts)


@warning
def _warn_of_unused_plain_http(facts: ClusterFacts) -> Iterator[Problem]:
    exposure = facts.exposure
    if not exposure.plain_http:
        return
    if exposure.encrypts_applications:
        yield Problem(
            facts.path("plain_http"), "has no effect, because the load balancer serves HTTPS", "remove it"
        )
    elif all(map(is_private, exposure.allowed_cidrs)):
        message = "has no effect, because no public range can reach the applications"
        yield Problem(facts.path("plain_http"), message, "remove it")


@warning
def _warn_of_access_lists(facts: ClusterFacts) -> Iterator[Problem]:
    yield from find_access_warnings(facts)


@warning
def _warn_of_databases(facts: ClusterFacts) -> Iterator[Problem]:
    yield from find_database_warnings(facts)


@warning
def _warn_of_visible_secrets(facts: ClusterFacts) -> Iterator[Problem]:
    if facts.cluster.repairs and facts.cluster.release.dialect == ALPHA:
        return
    message = "is visible to every API key, including the client key, in the management API's configuration"
    hint = 'Aether redacts only settings whose name contains "password", "secret", "key" or "token"'
    settings = [each for each in walk(facts.cluster.settings, "") if isinstance(each[1], str)]
    for name in facts.secrets:
        if name.startswith("AETHER_") and not REDACTED.search(name):  # The node reads these as settings.
            yield Problem(join_path("cloud.secrets", name), message, hint)
        for path, value in settings:
            if f"${{env:{name}}}" in value and not REDACTED.search(path):
                yield Problem(path, f"contains the secret {name}, which {message}", hint)


@warning
def _warn_of_low_ports(facts: ClusterFacts) -> Iterator[Problem]:
    ports = facts.cluster.ports
    for path, port in (
        ("app-http.port", ports.application),
        ("cluster.ports.cluster", ports.cluster),
        ("cluster.ports.management", ports.management),
    ):
        if port < FIRST_UNPRIVILEGED_PORT:
            hint = f"use {FIRST_UNPRIVILEGED_PORT} or higher"
            yield Problem(path, f"is {port}, a privileged port on some hosts", hint)


@warning
def _warn_of_short_start(facts: ClusterFacts) -> Iterator[Problem]:
    if facts.cluster.health.start_seconds < MEASURED_START_SECONDS:
        message = f"may be too short: nodes can take {MEASURED_START_SECONDS} seconds to start"
        yield Problem("cloud.health.start_seconds", message)


@warning
def _warn_of_quorum_in_one_zone(facts: ClusterFacts) -> Iterator[Problem]:
    core = facts.cluster.core_nodes
    in_zone = ceil(core / facts.zone_count) if facts.zone_count else 0
    if in_zone >= facts.cluster.quorum:
        message = (
            f"puts {in_zone} of {core} core nodes in one zone, so the cluster loses quorum if that zone fails"
        )
        yield Problem(facts.path("availability_zones"), message, "use three zones")


@warning
def _warn_of_open_ranges(facts: ClusterFacts) -> Iterator[Problem]:
    exposure = facts.exposure
    for name, cidrs, what in (
        ("management_cidrs", exposure.management_cidrs, "management API"),
        ("authorized_cidrs", exposure.authorized_cidrs, "Kubernetes API"),
    ):
        if covers_internet(cidrs):
            yield Problem(
                facts.path(name), f"exposes the {what} to the internet", "list only your CIDR ranges"
            )


@warning
def _warn_of_expressions(facts: ClusterFacts) -> Iterator[Problem]:
    cluster = facts.cluster
    values = [
        *walk(dict(cluster.variables), "cloud.environment"),
        *walk(dict(cluster.settings), ""),
        ("cloud.java_opts", cluster.java_options),
    ]
    for path, value in values:
        if isinstance(value, str) and (found := TERRAFORM_EXPRESSION.search(value)):
            hint = Phrase(
                file="to insert a value, use ${env:NAME}",
                construct=f'to evaluate it, insert Token.as_string(Token.as_any("{found[0]}"))',
            )
            yield Problem(
                path, f"contains {found[0]}, which stays text: Terraform does not evaluate it", Text(hint)
            )


@warning
def _warn_of_unreachable_ports(facts: ClusterFacts) -> Iterator[Problem]:
    yield from find_unreachable_ports(facts)
