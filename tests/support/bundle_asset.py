"""The bundle's file, for a stack that a test writes from its JSON."""

import bz2
import json
import re
from pathlib import Path
from typing import Any

from aether_infra.bundle.archive import pack_bundle
from aether_infra.runtime import bundle as runtime_bundle


def write_bundle(directory: Path, document: dict[str, Any]) -> None:
    """Write the bundle where the stack in a directory reads it, as a synthesis does."""
    for path in set(re.findall(r"assets/[\w./-]+/bundle\.tar(?:\.bz2)?", json.dumps(document))):
        bundle = runtime_bundle.pack_bundle() if "bundle-rc4" in path else pack_bundle()
        content = bz2.compress(bundle) if path.endswith(".bz2") else bundle
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_bytes(content)
