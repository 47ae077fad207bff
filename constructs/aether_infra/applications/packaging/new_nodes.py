"""Wait until new nodes have reported their repairs, so that a large JAR can be deployed right after the cluster."""

import time
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from aether_infra.applications.ledger import KEEPER_SETTING
from aether_infra.applications.packaging.uploads import UploadRules
from aether_infra.applications.responses import read_settings
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ApiError, ManagementApi

REPORT_SECONDS: Final = 45
"""Three rounds of the supervisor's reporter."""
POLL_SECONDS: Final = 1


def wait_for_new_nodes(api: ManagementApi, jars: Iterable[bytes], timeout_seconds: float) -> None:
    """Wait for the reports. Call this without the lock, which keeps workers from reporting. `build` checks again."""
    largest = max(jars, key=len, default=b"")
    api = api.within(min(REPORT_SECONDS, timeout_seconds / 2))
    with suppress(ApiError):
        nodes = UploadRules(api).list_missing_reports(largest)
        if not nodes or KEEPER_SETTING not in read_settings(api):
            return
        report(f"Waiting for {', '.join(nodes)} to report the repairs, which a large JAR needs")
        while time.monotonic() < api.deadline and UploadRules(api).list_missing_reports(largest):
            time.sleep(POLL_SECONDS)
