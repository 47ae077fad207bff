"""Finds the blocks of a stack that start a node, and the scripts that they read."""

import json
import re
from typing import Any

CARRIERS = (
    "aws_ecs_task_definition",
    "aws_launch_template.nodes_launch",
    "aws_ssm_document.nodes_update",
    "azurerm_linux_virtual_machine",
    "digitalocean_droplet",
    "google_compute_instance_template",
    "kubernetes_deployment_v1.aether_workers",
    "kubernetes_stateful_set_v1",
    "oci_core_instance.",
    "oci_core_instance_configuration",
)
"""How the addresses of the resources that start a node begin."""
STORES = re.compile(r"(?:local|aws_ssm_document|terraform_data)\.[\w-]+")
"""Matches a reference that can lead to a start command."""


def list_blocks(stacks: dict[str, Any]) -> dict[str, Any]:
    """The resources and local values of the stack that runs the nodes, by address."""
    stack = stacks[max(stacks)]
    types = {**stack["resource"], "local": stack.get("locals", {})}
    return {f"{type_}.{id_}": block for type_, ids in types.items() for id_, block in ids.items()}


def list_nodes(stacks: dict[str, Any]) -> dict[str, str]:
    """The text of each block that starts a node, with the values that it reads, by address."""
    blocks = list_blocks(stacks)
    nodes = (each for each in blocks if each.startswith(CARRIERS) and "manager" not in each)
    return {address: read_with_references(blocks, address) for address in nodes}


def read_with_references(blocks: dict[str, Any], address: str) -> str:
    """The text of a block, and of all stored values that it reads."""
    texts: dict[str, str] = {}
    unread = {address}
    while unread:
        block = blocks[each := unread.pop()]
        texts[each] = json.dumps({**block, "depends_on": None} if isinstance(block, dict) else block)
        unread |= set(STORES.findall(texts[each])) & blocks.keys() - texts.keys()
    return "".join(texts.values())
