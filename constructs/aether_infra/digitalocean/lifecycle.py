"""Support windows on DigitalOcean."""

from datetime import date
from typing import Final

from aether_infra.config.lifecycle import kubernetes_versions

END_OF_SUPPORT: Final = {
    "1.32": date(2026, 2, 28),
    "1.33": date(2026, 6, 28),
    "1.34": date(2026, 10, 27),
    "1.35": date(2027, 2, 28),
    "1.36": date(2027, 6, 28),
    "1.37": date(2027, 10, 28),
}
"""Upstream end of life (as of 2026-12). `doctl kubernetes options versions` lists what DOKS offers today."""
NEWEST_VERSION: Final = max(END_OF_SUPPORT)
LIFECYCLE: Final = kubernetes_versions(
    END_OF_SUPPORT.items(), source="https://kubernetes.io/releases/", event="upstream end of life"
)
