"""Support windows on Google Cloud."""

from datetime import date
from typing import Final

from aether_infra.config.lifecycle import kubernetes_versions

END_OF_SUPPORT: Final = {
    "1.32": date(2026, 4, 11),
    "1.33": date(2026, 8, 3),
    # Support lasts 14 months from the arrival in the Regular channel, here 2025-11-25. The source has a placeholder:
    # https://github.com/endoflife-date/endoflife.date/pull/8621 (as of 2027-01).
    "1.34": date(2027, 1, 25),
    "1.35": date(2027, 4, 11),
    "1.36": date(2027, 8, 9),
}
"""End of standard support on GKE (as of 2026-08). Afterwards only the Extended channel offers a version."""
NEWEST_VERSION: Final = max(END_OF_SUPPORT)
LIFECYCLE: Final = kubernetes_versions(
    END_OF_SUPPORT.items(),
    source="https://endoflife.date/google-kubernetes-engine",
    event="end of standard support",
)
