"""Finds the builds that Aether cannot load.

Source: SliceManifest.java and SliceSpec.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-rc4).
"""

from collections.abc import Iterator
from typing import Final

from aether_infra.errors import Problem

SDK_VERSION: Final = "1.0.0-rc4"
MIN_INSTANCES: Final = 3
"""What a blueprint must ask for, even on a lone node."""
ENVELOPE_VERSIONS: Final = range(1000, 1008)
"""The values of `Envelope-Version` in a slice's manifest that a node loads. It also loads a JAR without a number."""


def check_envelope(name: str, envelope: int | None) -> Iterator[Problem]:
    """Yield a problem if a slice was built with the SDK of another release."""
    if envelope is not None and envelope not in ENVELOPE_VERSIONS:
        age = "old" if envelope < ENVELOPE_VERSIONS.start else "new"
        message = f"is too {age} for Aether {SDK_VERSION}: it has envelope version {envelope}"
        yield Problem(
            name, message, f"set <aether.version>{SDK_VERSION}</aether.version> in pom.xml, and rebuild it"
        )
