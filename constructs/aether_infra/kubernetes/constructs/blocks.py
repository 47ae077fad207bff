"""Merges the arguments that a user adds, such as `pod`, with our own."""

from collections.abc import Mapping
from typing import Any, Final

IDENTITIES: Final = {
    "container": "name",
    "env": "name",
    "port": "name",
    "topology_spread_constraint": "topology_key",
    "volume": "name",
    "volume_mount": "mount_path",
}
"""The argument that tells the blocks of a list apart."""
ESSENTIAL: Final = frozenset({"container", "dynamic", "env", "port", "volume", "volume_mount"})
"""A pod does not work without our blocks in these lists, so an empty list only adds nothing."""
SECURITY: Final = frozenset({"capabilities", "seccomp_profile", "security_context"})
"""A pod needs these blocks to start in a restricted namespace, so an empty one removes only `OPTIONAL_SECURITY`."""
OPTIONAL_SECURITY: Final = "read_only_root_filesystem"


def merge_blocks(defaults: Mapping[str, Any], given: Mapping[str, Any] | None) -> dict[str, Any]:
    """Add arguments to a block of ours.

    Nested blocks and maps are merged, and lists of blocks are joined. Any other value replaces the default, so None
    or an empty value removes it. An empty value keeps what a pod needs to start.
    """
    if "container" in defaults:
        defaults = {
            **defaults,
            "container": [inherit_security(each, given) for each in defaults["container"]],
        }
    added = {name: _merge(name, defaults.get(name), value) for name, value in (given or {}).items()}
    return {**defaults, **added}


def _merge(name: str, default: Any, given: Any) -> Any:
    own = _list_blocks(default)
    added = _list_blocks(given)
    if not own or added is None:
        return given
    if not any(added):
        return _merge_empty(name, default, given)
    if name == "security_context":
        default = yield_security(default, added[0])
    if isinstance(default, Mapping) and name != "dynamic":
        return merge_blocks(default, added[0])
    for block in added:
        index = next((index for index, each in enumerate(own) if _is_same(name, each, block)), None)
        if index is None:
            own.append(block)
        else:  # A variable or a volume can have only one source, so only containers are merged.
            own[index] = merge_blocks(own[index], block) if name == "container" else block
    return own


def _merge_empty(name: str, default: Any, empty: Any) -> Any:
    if name in SECURITY:
        return {key: value for key, value in default.items() if key != OPTIONAL_SECURITY}
    return default if name in ESSENTIAL else empty


def yield_security(defaults: Mapping[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    """Return our security context without the settings that Kubernetes rejects together with the user's.

    Sources: `ValidateSecurityContext` in pkg/apis/core/validation, and `verifyRunAsNonRoot` in pkg/kubelet/kuberuntime.
    """
    context = dict(defaults)
    is_admin = any("CAP_SYS_ADMIN" in str(each.get("add")) for each in find_blocks(given, "capabilities"))
    if given.get("privileged") or is_admin:
        context.pop("allow_privilege_escalation", None)
    if given.get("run_as_user") in (0, "0") or given.get("run_as_non_root") is False:
        context["run_as_non_root"] = False
    return context


def inherit_security(container: Mapping[str, Any], pod: Mapping[str, Any] | None) -> Mapping[str, Any]:
    """Let one of our containers run as root if its pod does. The container's setting would take precedence."""
    for context in find_blocks(pod, "security_context"):
        return {**container, "security_context": yield_security(container["security_context"], context)}
    return container


def find_blocks(block: Mapping[str, Any] | None, *path: str) -> list[Mapping[str, Any]]:
    """Return the nested blocks at a path."""
    blocks = [block or {}]
    for name in path:
        blocks = [inner for each in blocks for inner in _list_blocks(each.get(name)) or ()]
    return blocks


def _list_blocks(value: Any) -> list[Mapping[str, Any]] | None:
    """Terraform accepts a single block with or without a list around it. Returns None for other values."""
    items = list(value) if isinstance(value, list | tuple) else [value]
    return items if all(isinstance(each, Mapping) for each in items) else None


def _is_same(name: str, first: Mapping[str, Any], second: Mapping[str, Any]) -> bool:
    key = IDENTITIES.get(name, "")
    return first == second or (key in first and first[key] == second.get(key))
