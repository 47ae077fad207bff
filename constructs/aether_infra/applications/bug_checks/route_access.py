"""Work out who can call a route, from the route's policy and a running node's security mode and public routes.

Source: AppHttpServer.java, SecurityValidator.java and ConfigLoader.java in https://github.com/pragmaticalabs/pragmatica
(1.0.0-alpha).
"""

from collections.abc import Collection, Mapping, Sequence
from enum import Enum, StrEnum, auto
from typing import Final

from attrs import frozen

from aether_infra.applications.declared_routes import PUBLIC, UNSPECIFIED, DeclaredRoute
from aether_infra.applications.responses import read_settings
from aether_infra.cluster.dialects import Bug
from aether_infra.cluster.public_routes import ANY, VARIABLE, PublicRoute, parse_entries
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ManagementApi

MODE_KEY: Final = "app-http.security_mode"
JWKS_KEY: Final = "app-http.jwks_url"
LIST_KEY: Final = VARIABLE.removeprefix("AETHER_").lower().replace("_", ".")
"""A node lists its environment variables among its settings (EnvironmentConfigSource.java)."""
ENFORCED_KEY: Final = "infra.public.enforced"
"""Set by `runtime/node/web/PublicRoutes.java`."""


class Callers(StrEnum):
    """Who can call a route."""

    ANYONE = "anyone"
    AUTHENTICATED = "authenticated"
    ROLE = "role"
    NOBODY = "nobody"
    UNKNOWN = "unknown"


class Mode(Enum):
    """How a node checks credentials."""

    API_KEY = auto()
    TOKEN = auto()
    NONE = auto()


@frozen
class Access:
    """The callers of a route."""

    callers: Callers
    description: str
    """The callers as the subject of a sentence."""


UNKNOWN_ACCESS: Final = Access(Callers.UNKNOWN, "")


@frozen
class AccessRules:
    """What decides the access to routes in a cluster."""

    mode: Mode
    public_routes: Sequence[PublicRoute]

    @property
    def credential(self) -> str:
        """What a caller authenticates with."""
        return "a token" if self.mode is Mode.TOKEN else "an API key"

    @property
    def _any_credential(self) -> str:
        return "any token" if self.mode is Mode.TOKEN else "any API key"

    def find_access(self, route: DeclaredRoute) -> Access:
        """Who can call a route."""
        if not route.policy:
            return UNKNOWN_ACCESS
        if self.mode is Mode.NONE:
            return _find_unchecked_access(route)
        if route.role:
            return Access(Callers.ROLE, f"{self._any_credential} with the role {route.role}")
        if route.policy == PUBLIC and any(
            each.covers(route.method, route.template) for each in self.public_routes
        ):
            return Access(Callers.ANYONE, "anyone")
        return Access(Callers.AUTHENTICATED, self._any_credential)

    def is_listed_in_vain(self, route: DeclaredRoute) -> bool:
        """Whether `public_routes` means a route that stays closed. A prefix may cover closed routes on purpose."""
        entries = [each for each in self.public_routes if each.covers(route.method, route.template)]
        if route.policy == UNSPECIFIED:
            return bool(entries)
        return route.policy not in {"", PUBLIC} and any(ANY not in each.segments for each in entries)


def _find_unchecked_access(route: DeclaredRoute) -> Access:
    if route.policy == PUBLIC:
        return Access(Callers.ANYONE, "anyone, because the nodes check no credentials")
    return Access(Callers.NOBODY, "nobody, because the nodes accept no credentials")


def read_access_rules(api: ManagementApi) -> AccessRules:
    """Read the settings with which the connected node has started. Raises an AetherInfraError if they are unknown."""
    settings = read_settings(api)
    if not api.dialect.has(Bug.PROTECTS_PUBLIC_ROUTES) and ENFORCED_KEY not in settings:
        raise CommandError(
            "the nodes lack the repairs, so anyone can call each route that is declared `public`"
        )
    with api.expecting("dynamic configuration"):
        _check_not_overridden(api.fetch(api.routes.config_overrides).keys())
    try:
        public_routes = parse_entries(settings.get(LIST_KEY, ""))
    except ValueError as error:
        raise CommandError(f"the node's {VARIABLE} is invalid: {error}") from None
    return AccessRules(_find_mode(settings), public_routes)


def _check_not_overridden(keys: Collection[str]) -> None:
    """Fail if the dynamic configuration overrides a key. The node lists that value, but its HTTP server ignores it."""
    if hidden := [key for key in (MODE_KEY, JWKS_KEY, LIST_KEY) if key in keys]:
        raise CommandError(f"the dynamic configuration hides the node's own value of {', '.join(hidden)}")


def _find_mode(settings: Mapping[str, str]) -> Mode:
    mode = settings.get(MODE_KEY, "").strip().lower()
    if mode == "jwt" and JWKS_KEY not in settings:
        raise CommandError(
            f"the node lacks {JWKS_KEY}, so it accepts no token, or admits everybody if its repairs are outdated or off"
        )
    if mode == "jwt":
        return Mode.TOKEN
    return Mode.NONE if mode == "none" else Mode.API_KEY
