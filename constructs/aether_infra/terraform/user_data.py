"""The user data of a VM: values that are unknown until apply, and its size limit."""

from __future__ import annotations

import gzip
import json
from collections.abc import Callable, Mapping
from math import ceil
from pathlib import PurePosixPath
from typing import Any, Final

from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import SUPERVISOR, Machine, list_programs, node_machine
from aether_infra.cluster.node_settings import configured_variables
from aether_infra.cluster.repairs import ARCHIVES
from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.secrets_script import PRINT_VARIABLE
from aether_infra.cluster.start_command import vm_start_command
from aether_infra.cluster.supervisor.launcher import GZIP_LEVEL
from aether_infra.cluster.tags import Role
from aether_infra.cluster.tokens import TOKEN, contains_unknown
from aether_infra.errors import UsageError
from aether_infra.terraform.scripts import add_gzipped_script
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.unknown_maps import UnknownMap, expand_key_names, split_map

HOST_FILES_BYTES: Final = 9000
"""An upper bound for the compressed size of a VM's files, without the supervisor and the settings."""
SECRET_REFERENCE_BYTES: Final = 100
"""An upper bound for the compressed size of a secret's id that is unknown until apply."""
SECRET_BYTES: Final = 25_000
"""The size of a secret on Azure and Oracle Cloud."""
SOURCE_BYTES_PER_SECRET: Final = 56_000
"""So much of a script takes less than a secret, when gzipped and in base64."""
REPAIRS_GROWTH: Final = 1.06
"""The repairs are already compressed. Inside a script, gzip and base64 enlarge them by less than this factor."""


class OversizedUserDataError(UsageError, ValueError):
    """The cloud would reject a VM's user data, but only during the apply."""


def compressed_size(text: str) -> int:
    """About the bytes that Terraform's `base64gzip` encodes."""
    return len(gzip.compress(text.encode(), GZIP_LEVEL))


def check_size(cluster: AetherCluster, user_data: str, limit: int) -> None:
    """Reject user data that takes more than `limit` bytes when compressed. A reference counts as a short value."""
    if (size := compressed_size(user_data)) > limit:
        raise OversizedUserDataError(
            f"the user data of {cluster.name} takes {size} bytes when compressed, but the cloud allows {limit}. "
            "Shorten the nodes' settings or environment variables, or move long values into the image"
        )


def has_unknown_size(cluster: AetherCluster, secrets: Mapping[str, str]) -> bool:
    """Whether the nodes' settings can have any size, because a part is unknown until apply. A secret's id cannot."""
    return contains_unknown(
        configured_variables(cluster), cluster.settings, cluster.java_options, cluster.command, [*secrets]
    )


def needs_room(cluster: AetherCluster, secrets: Mapping[str, str], limit: int) -> bool:
    """Whether a VM's programs and its settings may exceed `limit` bytes of compressed user data together."""
    settings = [cluster.environment(""), dict(secrets)]
    # The user data repeats the names of variables, and escapes their values.
    size = 2 * _measure(settings) + SECRET_REFERENCE_BYTES * len(secrets)
    return (
        has_unknown_size(cluster, secrets)
        or size + _measure(vm_start_command(cluster)) + HOST_FILES_BYTES > limit
    )


def _measure(value: object) -> int:
    return compressed_size(json.dumps(value, default=str))


def store_programs(
    scope: Construct, cluster: AetherCluster, role: Role, store: Callable[[str, str], str]
) -> dict[str, str]:
    """Keep the programs of a node's VM outside its user data, and return its `Machine.downloads`.

    `store` gets a program's name and its encoded content, and returns the command with which a VM prints that.
    """
    downloads = {}
    for path, content in list_programs(vm_start_command(cluster, role)).items():
        name = PurePosixPath(path).stem
        downloads[path] = store(name, add_gzipped_script(scope, f"{role}-{name}", content))
    return downloads


def store_in_secrets(
    scope: Construct, cluster: AetherCluster, store: Callable[[str, str], str]
) -> dict[str, str]:
    """Like `store_programs`, but in parts that fit into a secret: `supervisor`, `supervisor-2` and so on."""
    return {
        path: _store_parts(scope, PurePosixPath(path).stem, content, store)
        for path, content in list_programs(vm_start_command(cluster, "core")).items()
    }


def store_worker_supervisor(
    scope: Construct, cluster: AetherCluster, store: Callable[[str, str], str]
) -> dict[str, str]:
    """Return the downloads in which a worker differs from `store_in_secrets`: its supervisor."""
    if not cluster.has_workers:
        return {}
    content = list_programs(vm_start_command(cluster, "worker"))[SUPERVISOR]
    return {SUPERVISOR: _store_parts(scope, "worker-supervisor", content, store)}


def _store_parts(scope: Construct, name: str, content: str, store: Callable[[str, str], str]) -> str:
    first, *others = split_program(scope, f"{name}-encoded", content, SECRET_BYTES)
    reads = [store(name, first), *(store(f"{name}-{number}", part) for number, part in enumerate(others, 2))]
    return "; ".join(reads)


def split_program(scope: Construct, id_: str, content: str, limit: int) -> list[str]:
    """Gzip and base64-encode a program, in parts of at most `limit` bytes. Their number must not depend on zlib."""
    incompressible = sum(len(each.encode()) for each in ARCHIVES if each.encode() in content)
    script_bytes = len(content) - incompressible
    size = script_bytes * SECRET_BYTES / SOURCE_BYTES_PER_SECRET + incompressible * REPAIRS_GROWTH
    encoded = TerraformLocal(scope, id_, add_gzipped_script(scope, id_, content)).as_string
    return [encoded] if size <= limit else _split_base64(encoded, ceil(size / limit))


def _split_base64(encoded: str, parts: int) -> list[str]:
    """Split a token into equal parts, each of which is valid base64."""
    whole = to_expression(encoded)
    size = f"4 * ceil(length({whole}) / {4 * parts})"
    return [to_token(f"substr({whole}, {index} * {size}, {size})") for index in range(parts)]


def describe_node_vm(scope: Construct, cluster: AetherCluster, *, peers: str, **settings: Any) -> Machine:
    """Describe the VM of a node, like `node_machine`. Each token in `environment=` adds local values to `scope`."""
    environment, unknown = split_map(expand_key_names(cluster.environment(peers)))
    for name in environment.keys() & configured_variables(cluster).keys():
        environment[name] = _escape_tokens(scope, f"environment-{name}", environment[name])
    if unknown:
        # The output of the secrets script is the container's environment file, so it can have any names.
        loop = _loop(unknown, 'print_variable "$entry"')
        settings["secrets_script"] = f"{settings.get('secrets_script', '')}\n{loop}"
    return node_machine(cluster, environment=environment, **settings)


def read_unknown_secrets(secrets: UnknownMap | None, read: str) -> str:
    """A shell snippet to append to a secrets script, which prints `NAME=value` for each entry of an unknown map.

    Args:
        secrets: secret references by environment variable. For None, the snippet is empty.
        read: a command that prints the value of the reference `{}`.
    """
    if not secrets:
        return ""
    command = read.format('"${entry#*=}"')
    body = (
        f"value=$({command}; echo .)\n    value=${{value%.}}\n"
        '    print_variable "${entry%%=*}=${value:?${entry%%=*} cannot be read}"'
    )
    return f"\n{_loop(secrets, body)}"


def _loop(entries: UnknownMap, body: str) -> str:
    """A shell loop that sets `$entry` to each `key=value`. Base64 needs no escaping in shell, JSON or YAML."""
    words = entries.each('base64encode("${k}=${v}")')
    joined = to_token(f'join(" ", {words})')
    loop = render_template("cluster/deployed/for-each-entry.sh.in", entries=joined, body=body).rstrip()
    return f"{PRINT_VARIABLE}\n{loop}"


def _escape_tokens(scope: Construct, id_: str, value: str) -> str:
    """Make Terraform escape the tokens in a value, which ends up single-quoted in a script inside a JSON string."""
    parts = TOKEN.split(value)
    for index in range(1, len(parts), 2):
        local = TerraformLocal(scope, f"{id_}-{index}", parts[index]).fqn
        encoded = rf"""jsonencode(replace({local}, "'", "'\\''"))"""
        unquoted = rf'${{trimsuffix(trimprefix({encoded}, "\""), "\"")}}'
        parts[index] = TerraformLocal(scope, f"{id_}-{index}-escaped", unquoted).as_string
    return "".join(parts)
