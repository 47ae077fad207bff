"""The user data of a VM: values that are unknown until apply, and its size limit."""

from __future__ import annotations

import gzip
import json
from collections.abc import Mapping
from typing import Any, Final

from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import Machine, node_machine
from aether_infra.cluster.secrets_script import PRINT_VARIABLE
from aether_infra.errors import UsageError
from aether_infra.terraform.strings import TOKEN, encode_base64, to_token
from aether_infra.terraform.unknown_maps import UnknownMap, expand_key_names, split_map

HOST_FILES_BYTES: Final = 5000
"""An upper bound for the compressed size of a VM's files, without the supervisor and the settings."""


class OversizedUserDataError(UsageError, ValueError):
    """The cloud would reject a VM's user data, but only during the apply."""


def check_size(cluster: AetherCluster, user_data: str, limit: int) -> None:
    """Reject user data that takes more than `limit` bytes when compressed. A reference counts as a short value."""
    if (size := len(gzip.compress(user_data.encode(), 6))) > limit:  # the level of Terraform's `base64gzip`
        raise OversizedUserDataError(
            f"the user data of {cluster.name} takes {size} bytes when compressed, but the cloud allows {limit}. "
            "Shorten the nodes' settings or environment variables, or move long values into the image"
        )


def displaced_supervisor(cluster: AetherCluster, secrets: Mapping[str, str], limit: int) -> str | None:
    """The supervisor, gzipped and base64-encoded, if it may not fit into `limit` bytes of user data with the settings.

    The caller stores it in a secret, and passes the machine to `fetch_supervisor`.
    """
    text = json.dumps([cluster.start_command, cluster.environment(""), dict(secrets)], default=str)
    fits = len(gzip.compress(text.encode(), 6)) + HOST_FILES_BYTES <= limit
    has_unknown_size = TOKEN.search(json.dumps(dict(cluster.variables), default=str))
    return None if fits and not has_unknown_size else encode_base64(cluster.start_command[2], gzip=True)


def describe_node_vm(scope: Construct, cluster: AetherCluster, *, peers: str, **settings: Any) -> Machine:
    """Describe the VM of a node, like `node_machine`. Each token in `environment=` adds local values to `scope`."""
    environment, unknown = split_map(expand_key_names(cluster.environment(peers)))
    for name in environment.keys() & cluster.variables.keys():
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
    # The dot keeps the shell from removing trailing newlines.
    decode = 'entry=$(echo "$entry" | base64 -d; echo .)\n    entry=${entry%.}'
    return f"{PRINT_VARIABLE}\nfor entry in {joined}; do\n    {decode}\n    {body}\ndone"


def _escape_tokens(scope: Construct, id_: str, value: str) -> str:
    """Make Terraform escape the tokens in a value, which ends up single-quoted in a script inside a JSON string."""
    parts = TOKEN.split(value)
    for index in range(1, len(parts), 2):
        local = TerraformLocal(scope, f"{id_}-{index}", parts[index]).fqn
        encoded = rf"""jsonencode(replace({local}, "'", "'\\''"))"""
        unquoted = rf'${{trimsuffix(trimprefix({encoded}, "\""), "\"")}}'
        parts[index] = TerraformLocal(scope, f"{id_}-{index}-escaped", unquoted).as_string
    return "".join(parts)
