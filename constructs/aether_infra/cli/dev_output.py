"""What `aether-infra dev` prints: the keys, the routes, and a request to try."""

import shlex
from collections.abc import Iterator, Sequence
from typing import Final

from aether_infra.applications.bug_checks import Callers, ListedRoute, format_routes
from aether_infra.applications.release import ReleaseResult
from aether_infra.cli.app import fill_parameters
from aether_infra.cli.terminal import echo
from aether_infra.dev.launch import Launch
from aether_infra.dev.local_node import LocalNode
from aether_infra.messages.progress import report
from aether_infra.remote.local_ports import LOOPBACK

METHODS_WITH_BODY: Final = frozenset({"PATCH", "POST", "PUT"})


def print_access(node: LocalNode, launch: Launch) -> None:
    """Print the addresses of the management API and for a debugger, and every generated key."""
    echo(f"Dashboard and management API: {node.api.url}/")
    if launch.debug_port:
        echo(f"A debugger can attach to {LOOPBACK}:{launch.debug_port}")
    keys = launch.keys
    by_role = {f"Key with the role {role}": key for role, key in keys.by_role.items()}
    for label, key in {"Admin key": keys.admin, "Client key": keys.client, **by_role}.items():
        echo(f"{label}: {'(your own)' if key in keys.chosen else key}")


def print_release(result: ReleaseResult, url: str, launch: Launch) -> None:
    """Print how to call the build that serves."""
    has_routes = result.routes or result.has_handwritten_router
    echo(f"{result.application.name} runs{f' at {url}' if has_routes else ', without HTTP routes'}")
    for line in format_routes(result.routes):
        echo(line)
    _note_missing_roles(result.routes, launch)
    if example := next(_list_examples(result, url, launch), None):
        echo(example)


def _note_missing_roles(routes: Sequence[ListedRoute], launch: Launch) -> None:
    roles = {each.declared.role for each in routes if each.declared and each.access.callers is Callers.ROLE}
    missing = sorted(role for role in roles if not launch.keys.find_key(role))
    if missing and not launch.settings.uses_tokens:
        options = " ".join(f"--role {shlex.quote(role)}" for role in missing)
        report(f"note: no key has the role that some routes require. To get one, restart dev with {options}")


def _list_examples(result: ReleaseResult, url: str, launch: Launch) -> Iterator[str]:
    """Yield a request to each route that a caller can open: GET first, and then by the widest access."""

    def rank(each: ListedRoute) -> tuple[bool, int]:
        return each.route.method != "GET", list(Callers).index(each.access.callers)

    for each in sorted(result.routes, key=rank):
        credential = _format_credential(each.declared.role if each.declared else "", launch)
        if each.access.callers is Callers.ANYONE:
            credential = ""
        elif not credential or each.access.callers is Callers.NOBODY:
            continue
        target = shlex.quote(url + fill_parameters(each.route.path))
        yield f"curl {_format_method(each.route.method)}{credential}{target}"
    if result.has_handwritten_router:
        yield f"curl -X METHOD {_format_credential('', launch)}{url}/PATH"


def _format_credential(role: str, launch: Launch) -> str:
    """The option of curl for a route that requires a role, or none. Empty if no key has that role."""
    if launch.settings.uses_tokens:
        return '-H "Authorization: Bearer $TOKEN" '
    key = launch.keys.find_key(role)
    if key in launch.keys.chosen:
        key = "$KEY"
    return f'-H "X-API-Key: {key}" ' if key else ""


def _format_method(method: str) -> str:
    if method == "GET":
        return ""
    body = """-H "Content-Type: application/json" -d '{}' """ if method in METHODS_WITH_BODY else ""
    return f"-X {shlex.quote(method)} {body}"
