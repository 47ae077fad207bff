"""A route as `routes.toml` declares it.

Source: RouteSourceGenerator.java and ManifestGenerator.java in https://github.com/pragmaticalabs/pragmatica
(1.0.0-alpha).
"""

from functools import cached_property
from typing import Final

from attrs import frozen

PUBLIC: Final = "public"
UNSPECIFIED: Final = "unspecified"
"""The policy of a route whose `routes.toml` names none. It needs credentials."""
ROLE: Final = "role:"
PARAMETER: Final = "{}"
"""Stands for any segment that has a parameter."""


@frozen
class DeclaredRoute:
    """A route of a slice."""

    method: str
    template: str
    """The path, such as `/items/{id:Long}`."""
    policy: str
    """`public`, `authenticated`, `unspecified` or `role:NAME`; empty if the JAR does not say."""
    slice: str
    """The slice's coordinates, without the version."""
    handler: str = ""
    """The name of the slice's method."""

    def __str__(self) -> str:
        return f"{self.method} {self.template}"

    @cached_property
    def role(self) -> str:
        """The role that it requires; empty if there is none."""
        return self.policy.removeprefix(ROLE) if self.policy.startswith(ROLE) else ""

    @cached_property
    def segments(self) -> tuple[str, ...]:
        """The segments of the template, each a literal or `PARAMETER`."""
        return tuple(PARAMETER if "{" in each else each for each in split_path(self.template))

    @property
    def rank(self) -> list[bool]:
        """The route's precedence: the greatest rank wins, so from left to right a literal beats a parameter."""
        return [each != PARAMETER for each in self.segments]


def split_path(path: str) -> list[str]:
    """The segments of a path or template that are not empty."""
    return [each for each in path.split("/") if each]
