"""Records the public API of this version, so that the tests can compare the next version with it.

Run `make record` when you publish a version. It replaces the records of names and keys, and adds the stacks of the
examples to those of earlier versions, whose states must still upgrade. `public_api.py` describes the files.
"""

# ruff: noqa: INP001 - a script, not a package

import json
import lzma
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import public_api
from previous_release import COMMITS

from aether_infra import __version__
from aether_infra.clouds import load_config_text
from aether_infra.synth import render_stacks

ROOT = Path(__file__).parents[1]


def describe_names() -> dict[str, set[str]]:
    """The public names of this version, each with its parameters or documented attributes."""
    return {name: public_api.find_parameters(name, only_documented=True) for name in public_api.list_names()}


def format_record(names: Mapping[str, set[str]]) -> str:
    """The text that `read_record` reads."""
    return "".join(" ".join([f"{name}:", *sorted(names[name])]) + "\n" for name in sorted(names))


def describe_keys() -> dict[str, Any]:
    """The keys of this version, each with its default and some accepted values."""
    keys = {}
    for path, key in public_api.KEYS.items():
        if key.table:
            continue
        default = public_api.find_default(path)
        example = default if key.check.example is None else key.check.example
        accepts = [] if example is None or list(key.check.problems(example, path)) else [example]
        accepts += [each for each in key.check.choices if each not in accepts]
        keys[path] = {
            "default": "required" if path in public_api.REQUIRED_KEYS else default,
            "accepts": accepts,
        }
    return keys


def render_examples() -> dict[str, Any]:
    """The TOML and the stacks of each example."""
    texts = {path.stem: path.read_text("utf-8") for path in sorted(ROOT.glob("apps/examples/*.toml"))}
    return {
        name: {"config": text, "stacks": render_stacks([load_config_text(text)])}
        for name, text in texts.items()
    }


def main() -> None:
    """Update the records. Nothing is written until everything has been computed."""
    if __version__ in COMMITS:
        raise SystemExit(f"{__version__} is published, so its records are final. Raise __version__ first.")
    names, keys = describe_names(), describe_keys()
    versions = json.loads(lzma.decompress(public_api.STACKS_FILE.read_bytes())) | {
        __version__: render_examples()
    }

    public_api.NAMES_FILE.write_text(format_record(names), "utf-8")
    lines = [f"  {json.dumps(path)}: {json.dumps(keys[path])}" for path in sorted(keys)]
    public_api.KEYS_FILE.write_text("{\n" + ",\n".join(lines) + "\n}\n", "utf-8")
    public_api.STACKS_FILE.write_bytes(lzma.compress(json.dumps(versions).encode(), preset=9))


if __name__ == "__main__":
    main()
