"""Support windows on Oracle Cloud."""

from datetime import date
from typing import Final

from aether_infra.config.lifecycle import kubernetes_versions

LIFECYCLE: Final = (
    *kubernetes_versions(
        [
            ("1.31", date(2025, 11, 25)),
            ("1.32", date(2026, 5, 28)),
            ("1.33", date(2026, 8, 10)),
        ],
        source="https://endoflife.date/oracle-kubernetes-engine",
    ),
    # Oracle announces no dates: support ends about 30 days after OKE adds the third later minor version.
    *kubernetes_versions(
        [
            ("1.34", date(2026, 10, 27)),
            ("1.35", date(2027, 2, 28)),
            ("1.36", date(2027, 6, 28)),
            ("1.37", date(2027, 10, 28)),
        ],
        source="https://endoflife.date/kubernetes",
        event="upstream end of life",
    ),
)
