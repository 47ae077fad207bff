"""The stack of a later release, which differs only in its bundle."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from edited_supervisor import change_bundle

from aether_infra.clouds import CLOUDS, load_config_text
from aether_infra.stacks.cdktf_app import write_stacks


@contextmanager
def next_release(config: str) -> Iterator[tuple[dict[str, Any], bytes]]:
    """Yield a configuration's only stack, and its bundle. Apply the stack within the context."""
    with change_bundle() as bundle, TemporaryDirectory() as directory:
        (name,) = write_stacks([load_config_text(config)], Path(directory), CLOUDS)
        yield json.loads(Path(directory, "stacks", name, "cdk.tf.json").read_bytes()), bundle
