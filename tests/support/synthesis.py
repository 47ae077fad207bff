"""Synthesizes each configuration once per test run, for all pytest-xdist workers."""

import fcntl
import hashlib
import json
import os
import shutil
import tomllib
from importlib import import_module
from pathlib import Path
from typing import Any

from aether_infra.clouds import CLOUDS, load_config_text
from aether_infra.stacks.cdktf_app import write_stacks

CACHE_VARIABLE = "AETHER_TEST_SYNTHESES"
"""Names the cache directory. `conftest.py` creates it for the run."""

import_module("cdktf")  # This starts Node.js before a test changes the directory or the environment.


def synthesized_directories(config: str | Path) -> dict[str, Path]:
    """The directory of each stack of a configuration (a path, or TOML), in deployment order.

    The directories are shared, so copy one before you run Terraform in it.
    """
    text = config.read_text("utf-8") if isinstance(config, Path) else config
    environment = {name: value for name, value in os.environ.items() if name == "KUBECONFIG" or name in text}
    key = hashlib.sha256(repr((tomllib.loads(text), sorted(environment.items()))).encode()).hexdigest()
    directory = Path(os.environ[CACHE_VARIABLE], key)
    names = directory / "names.json"
    with directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not names.exists():
            shutil.rmtree(directory, ignore_errors=True)
            names.write_text(json.dumps(write_stacks([load_config_text(text)], directory, CLOUDS)))
    return {name: directory / "stacks" / name for name in json.loads(names.read_text())}


def synthesized_stacks(config: str | Path, **json_options: Any) -> dict[str, Any]:
    """A fresh copy of the Terraform JSON of each stack, as `render_stacks` returns it."""
    return {
        name: json.loads((directory / "cdk.tf.json").read_bytes(), **json_options)
        for name, directory in synthesized_directories(config).items()
    }
