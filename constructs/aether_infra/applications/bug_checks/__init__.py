"""Checks that exist only for the bugs of Aether 1.0.0-alpha, which `Bug` in `cluster/dialects.py` lists.

They read JARs and the cluster, and then warn or reject. None of them changes the cluster.

This module is the only entry point, and `.importlinter` rejects any other import from outside. To add a check, write a
pure function in a module of its own, and call it from one of these:

- `check_slice`, `check_unseen_slice`, `check_resources` and `check_events` find what cannot run at all. They apply
  whenever a version is packaged, so they can also reject a rollback or a restore.
- `ReleaseReview` finds what would run, but wrongly: routes, missing classes, migrations and tables that workers lack.
  Only a new release can be rejected for that. A recovery gets `warn_before_rollback` or `warn_before_restore` instead.
"""

from aether_infra.applications.bug_checks.event_checks import check_events
from aether_infra.applications.bug_checks.release_checks import (
    ALLOW_DEFECTS,
    warn_before_restore,
    warn_before_rollback,
)
from aether_infra.applications.bug_checks.resources import check_resources
from aether_infra.applications.bug_checks.route_access import Callers
from aether_infra.applications.bug_checks.route_listing import ListedRoute, format_routes
from aether_infra.applications.bug_checks.running_checks import ReleaseReview
from aether_infra.applications.bug_checks.slice_checks import check_slice, check_unseen_slice

__all__ = [
    "ALLOW_DEFECTS",
    "Callers",
    "ListedRoute",
    "ReleaseReview",
    "check_events",
    "check_resources",
    "check_slice",
    "check_unseen_slice",
    "format_routes",
    "warn_before_restore",
    "warn_before_rollback",
]
