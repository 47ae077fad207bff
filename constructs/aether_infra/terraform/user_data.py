"""The user data of a VM: values that are unknown until apply, and its size limit."""

import gzip
from typing import Any, Final

from attrs import evolve
from cdktf import TerraformLocal
from constructs import Construct

from aether_infra.bundle.selection import digest_node_bundle, node_environment
from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.cluster import AetherCluster, configured_variables
from aether_infra.cluster.machine import BundleDownload, Machine, node_machine
from aether_infra.cluster.scripts import render_template
from aether_infra.cluster.secrets_script import PRINT_VARIABLE
from aether_infra.cluster.tags import Role
from aether_infra.cluster.tokens import TOKEN
from aether_infra.errors import UsageError
from aether_infra.terraform.strings import to_token
from aether_infra.terraform.unknown_maps import UnknownMap, expand_key_names, split_map

GZIP_LEVEL: Final = 6
"""That of Terraform's `base64gzip`."""


class OversizedUserDataError(UsageError, ValueError):
    """The cloud would reject a VM's user data, but only during the apply."""


def compressed_size(text: str) -> int:
    """About the bytes that Terraform's `base64gzip` encodes."""
    return len(gzip.compress(text.encode(), GZIP_LEVEL))


def check_size(cluster: AetherCluster, user_data: str, limit: int, *, compressed: bool = True) -> None:
    """Reject user data that takes more than `limit` bytes. A reference counts as a short value."""
    size = compressed_size(user_data) if compressed else len(user_data.encode())
    if size > limit:
        raise OversizedUserDataError(
            f"the user data of {cluster.name} takes {size} bytes{' when compressed' if compressed else ''}, but the "
            f"cloud allows {limit}. Shorten the nodes' settings or environment variables, or move long values into "
            "the image"
        )


def describe_node_vm(
    scope: Construct, cluster: AetherCluster, *, peers: str, bundle_script: str, **settings: Any
) -> Machine:
    """Describe the VM of a node, like `node_machine`. Pass the result to `for_role`.

    Args:
        scope: gets local values for each token in the node's environment.
        cluster: the node's cluster.
        peers: the peer list; empty if the VM sets it.
        bundle_script: a shell script that prints the bundle from the cloud's store.
        settings: further fields of `Machine`.
    """
    environment, unknown = split_map(expand_key_names(node_environment(cluster, peers)))
    for name in environment.keys() & configured_variables(cluster).keys():
        environment[name] = _escape_tokens(scope, f"environment-{name}", environment[name])
    if unknown:
        # The output of the secrets script is the container's environment file, so it can have any names.
        loop = _loop(unknown, 'print_variable "$entry"')
        settings["secrets_script"] = f"{settings.get('secrets_script', '')}\n{loop}"
    bundle = BundleDownload(digest=digest_node_bundle(cluster), script=bundle_script)
    return node_machine(cluster, environment=environment, bundle=bundle, **settings)


def for_role(machine: Machine, cluster: AetherCluster, role: Role) -> Machine:
    """A node's VM with the start command of a role."""
    return evolve(machine, command=start_command(cluster, role))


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
