"""Rejects the settings in `[app-http]` with which the nodes would admit the wrong callers.

Sources, in https://github.com/pragmaticalabs/pragmatica at 1.0.0-alpha and as of 2026-11: ConfigLoader.java,
SecurityMode.java, JwksUrl.java, JwtKeyMode.java and AppHttpServer.java.
"""

import re
from collections.abc import Iterator
from typing import Final

from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.tokens import contains_token
from aether_infra.config.access_checks import LACKS_REPAIRS
from aether_infra.config.cluster_facts import (
    APPLICATION_MODE,
    ClusterFacts,
    read_mode,
    read_setting,
)
from aether_infra.config.keys import keys_of
from aether_infra.config.node_tables import AppHttpConfig
from aether_infra.config.problems import join_path, suggest
from aether_infra.config.unknown_keys import MAX_SUGGESTIONS, aether_keys
from aether_infra.errors import Problem
from aether_infra.messages.wording import KeyName, Text
from aether_infra.runtime.settings import APP_HTTP_KEYS

TABLE: Final = "app-http"
JWKS_URL: Final = re.compile(
    r"https://[^/\s].*|http://(?:localhost|127\.0\.0\.1|\[::1])(?::\d+)?(?:/.*)?", re.IGNORECASE
)
COGNITO_ADVICE: Final = (
    "For Cognito's access tokens, use the app client's id, with audience_claim = \"client_id\""
)
PUBLIC_ADVICE: Final = Text(
    "for public applications, remove security_mode, and list the routes in ", KeyName("cloud.public_routes")
)
TOKEN_KEYS: Final = ("jwks_url", "issuer", "audience", "audience_claim", "role_claim")
"""The keys that only the mode `jwt` reads."""


def find_authentication_errors(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield the problems with the security modes and the settings for tokens."""
    yield from _check_keys(facts)
    yield from _check_mode(facts)
    if read_mode(facts.cluster.settings, APPLICATION_MODE) == "jwt":
        yield from _check_signing_keys(facts)
        yield from _check_claims(facts)


def _check_keys(facts: ClusterFacts) -> Iterator[Problem]:
    """A node ignores an unknown key, so a typo would turn off a check."""
    table = facts.cluster.settings.get(TABLE, {})
    known = [*keys_of(AppHttpConfig), *aether_keys([TABLE])]
    if facts.cluster.release.dialect != ALPHA:
        known += APP_HTTP_KEYS
    for name in table.keys() - known:
        hint = suggest(name, known) if len(table) <= MAX_SUGGESTIONS else ""
        yield Problem(
            join_path(TABLE, name), "unknown key", hint or f"valid keys: {', '.join(sorted(known))}"
        )


def _check_mode(facts: ClusterFacts) -> Iterator[Problem]:
    mode = read_mode(facts.cluster.settings, APPLICATION_MODE)
    if mode == "variable":
        message = "must not be a variable or a reference, whose value could turn off authentication"
        yield Problem(APPLICATION_MODE, message, 'write "api-key" or "jwt"')
    elif mode == "none":
        yield Problem(APPLICATION_MODE, "also disables authentication for the management API", PUBLIC_ADVICE)
    elif mode not in {"", "api-key", "jwt"}:
        yield Problem(APPLICATION_MODE, "is not a known mode", 'use "api-key" or "jwt"')


def _check_signing_keys(facts: ClusterFacts) -> Iterator[Problem]:
    settings = facts.cluster.settings
    path = f"{TABLE}.jwks_url"
    url = str(read_setting(settings, path) or "").strip()
    is_unknown = url.startswith("${") and (
        url.startswith("${env:") or contains_token(url)
    )  # The node checks it.
    if not url:
        hint = Text("set it to the URL of your identity provider's signing keys. Or, ", PUBLIC_ADVICE)
        yield Problem(path, 'is required with security_mode = "jwt"', hint)
    elif url and not is_unknown and not JWKS_URL.fullmatch(url):
        message = "must start with https://, because whoever replaces the signing keys can forge any token"
        yield Problem(path, message)


def _check_claims(facts: ClusterFacts) -> Iterator[Problem]:
    cluster = facts.cluster
    for name, tokens, hint in (
        (
            "issuer",
            "of every tenant that shares these signing keys",
            'set it to the claim "iss" of your tokens',
        ),
        (
            "audience",
            "that your identity provider has issued for other applications",
            f'set it to the claim "aud" of your tokens. {COGNITO_ADVICE}',
        ),
    ):
        if not str(read_setting(cluster.settings, f"{TABLE}.{name}") or "").strip():
            message = f'is required with security_mode = "jwt", or the nodes would accept the tokens {tokens}'
            yield Problem(f"{TABLE}.{name}", message, hint)
    if (claim := read_setting(cluster.settings, f"{TABLE}.audience_claim")) is not None:
        if not (isinstance(claim, str) and claim.strip()):
            yield Problem(f"{TABLE}.audience_claim", 'must be the name of a claim, such as "client_id"')
        elif not cluster.repairs:
            yield Problem(f"{TABLE}.audience_claim", LACKS_REPAIRS)


def find_unused_token_keys(facts: ClusterFacts) -> Iterator[Problem]:
    """Yield a warning for each setting for tokens on a cluster that accepts none."""
    settings = facts.cluster.settings
    if read_mode(settings, APPLICATION_MODE) != "jwt":
        for name in TOKEN_KEYS:
            if read_setting(settings, f"{TABLE}.{name}") is not None:
                yield Problem(
                    f"{TABLE}.{name}", 'has no effect without security_mode = "jwt"', "set that, or remove it"
                )
