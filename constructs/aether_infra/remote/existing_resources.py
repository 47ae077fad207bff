"""Checks that the resources which a configuration names exist. Each cloud lists them in `remote/lookups.py`."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Final

from aether_infra.config.problems import join_path
from aether_infra.config.section import KUBERNETES_SECRET, CloudSection
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.preflight import PARALLEL_READS, CheckResult, Lookup

NOT_FOUND: Final = re.compile(
    r"\(\w*\.?(?:NotFound|NoSuch|Nonexistent)\w*\)|\(404\)"  # the error codes of aws, az and kubectl
    r"|does not exist or one of its queried"  # Microsoft Graph, through az
    r"|NOT_FOUND|' was not found|HTTPError 404|not found: 404"  # gcloud
    r"|: 404 "  # doctl
    r"|NotAuthorizedOrNotFound"  # oci
)
"""Matches the error of a cloud's CLI for a resource that does not exist."""
FIX: Final = "not found. Create it, or correct the key"


def check_lookups(lookups: Iterable[Lookup]) -> list[CheckResult]:
    """Read all resources. A deployment does not need these permissions, so any other failure is only a warning."""
    with ThreadPoolExecutor(PARALLEL_READS) as pool:
        return list(pool.map(_check, lookups))


def _check(lookup: Lookup) -> CheckResult:
    name = f"{lookup.key} {lookup.value}"
    try:
        exists = bool(lookup.read())
    except (AccessError, LookupError, TypeError) as error:
        if not (isinstance(error, ExecutableError) and NOT_FOUND.search(error.output)):
            return CheckResult(name, f"not checked: {error}", needed=False)
        exists = False
    return CheckResult(name, "" if exists else FIX, needed=lookup.needed)


def look_up_keys(section: CloudSection, readers: Mapping[str, Callable[[str], object]]) -> Iterator[Lookup]:
    """Yield a lookup for each value that a file gives to some keys of a cloud's table. A key can hold a list."""
    for name, read in readers.items():
        given = getattr(section, name) if section.has_key(name) else ()
        for value in given if isinstance(given, tuple) else [given]:
            yield Lookup(section.path(name), str(value), partial(read, str(value)))


def look_up_secrets(section: CloudSection, read: Callable[[str], object]) -> Iterator[Lookup]:
    """Yield a lookup for each secret in the cloud's store."""
    for key, reference in list_secrets(section).items():
        if not KUBERNETES_SECRET.accepts(reference):
            yield Lookup(key, reference, partial(read, reference))


def list_secrets(section: CloudSection) -> dict[str, str]:
    """The references to secrets, by the path of their key."""
    references = {join_path("cloud.secrets", name): each for name, each in section.secrets.items()}
    if section.has_manager and (keys := section.config.cloud.manager.api_keys):
        references["cloud.manager.api_keys"] = keys
    return references
