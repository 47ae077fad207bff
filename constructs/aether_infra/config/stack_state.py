"""Derives a separate state location for each stack from `[cloud.state]`."""

import json
import re
from collections.abc import Mapping
from posixpath import normpath
from typing import Any

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.state import LOCATION, STORE
from aether_infra.config.state_locks import derive_locks


def state_settings(config: AetherConfig, cloud: str, part: str = "") -> dict[str, Any]:
    """The backend settings for one stack of a cloud. `part` is the suffix of its name: `-workload`, or empty.

    An explicit state name applies to the infrastructure stack of the active cloud. Other stacks add a suffix to it.
    """
    backend = config.cloud.state.backend
    cluster = config.cluster.name
    given = dict(config.cloud.state.settings)
    is_main_stack = not part and cloud == config.cloud.provider
    is_only_stack = config.stack_names == [f"{cloud}{part}"]
    if not is_main_stack and not (is_only_stack and _is_fixed_route(given)):
        given |= _rename(backend, given, f"-{cloud}{part}")
    name = f"{cluster}-{cloud}{part}"
    if needs_workspace_names(config):
        given["workspaces"] = {key: value for key, value in given["workspaces"].items() if key != "tags"}
        given["workspaces"]["name"] = name
    path = f"aether/{cluster}/{cloud}{part}"
    lock = "dynamodb_table" not in given
    defaults: dict[str, dict[str, Any]] = {
        "azurerm": {"key": f"{path}.tfstate"},
        "cloud": {"workspaces": {"name": name}},
        "cos": {"prefix": f"aether/{cluster}", "key": f"{cloud}{part}.tfstate"},
        "gcs": {"prefix": path},
        "local": {"path": f"../../../terraform.{name}.tfstate"},  # Relative to cdktf.out/stacks/<stack>.
        "pg": {"schema_name": name},
        "s3": {"key": f"{path}.tfstate", "encrypt": True, "use_lockfile": lock},
    }
    defaults |= {"oss": defaults["cos"], "remote": defaults["cloud"]}
    settings = defaults.get(backend, {})
    for section in config.sections.values():
        settings |= section.backend_defaults.get(backend, {})
    own = dict(config.cloud.state.stacks.get(f"{cloud}{part}", {}))
    if backend == "http" and "address" in given:
        locks = derive_locks(config.cloud.state.settings, str((given | own)["address"]))
        given |= {setting: address for setting, address in locks.items() if address}
    return settings | given | own


def needs_workspace_names(config: AetherConfig) -> bool:
    """Whether several stacks have a `cloud` block without a workspace name.

    `TF_WORKSPACE` would select the same workspace for all of them, and a stack can only read another's by its name.
    """
    state = config.cloud.state
    workspaces = state.settings.get("workspaces")
    is_unnamed = state.backend == "cloud" and isinstance(workspaces, dict) and "name" not in workspaces
    return is_unnamed and len(config.stack_names) > 1


def _is_fixed_route(settings: Mapping[str, Any]) -> bool:
    """Whether an HTTP address ends in a fixed route, like `…/state` next to `…/lock`, which cannot take a suffix.

    Other addresses keep their suffix even for a file's only stack, because existing states are stored there.
    """
    parent, _, route = str(settings.get("address", "")).rpartition("/")
    return route == "state" and str(settings.get("lock_address", "")).rpartition("/")[0] == parent


def _rename(backend: str, settings: Mapping[str, Any], suffix: str) -> dict[str, Any]:
    """Add a suffix to the settings that name a state. Consul's `address` is that of its agent."""
    others = {"workspaces"} if backend == "http" else {"workspaces", "address"}
    renamed: dict[str, Any] = {
        key: re.sub(r"(\.tfstate)?\Z", rf"{suffix}\1", settings[key], count=1)
        for key in settings.keys() & LOCATION - others
    }
    if workspaces := settings.get("workspaces"):
        suffixes = {"name": suffix, "prefix": f"{suffix[1:]}-"}
        renamed["workspaces"] = workspaces | {
            key: f"{workspaces[key]}{end}" for key, end in suffixes.items() if key in workspaces
        }
    return renamed


def state_locations(config: AetherConfig) -> set[str]:
    """A string that identifies the state of each stack of a configuration."""
    locations = set()
    for cloud, section in config.sections.items():
        for part in {"", *section.stack_suffixes}:
            settings = state_settings(config, cloud, part)
            named = {name: settings[name] for name in settings.keys() & (LOCATION | STORE)}
            if "path" in named:
                named["path"] = normpath(str(named["path"]))
            locations.add(json.dumps([config.cloud.state.backend, named], sort_keys=True))
    return locations
