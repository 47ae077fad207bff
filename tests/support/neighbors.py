"""Finds what the stacks of two clusters in one account both own, and what one of them can reach of the other."""

import hashlib
import json
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from typing import Any

import iam
from stack_order import REFERENCE

from aether_infra.review.synthesized_stack import Stack, list_arguments

NAMES = (
    "name",
    "account_id",
    "alarm_name",
    "bucket_id",
    "display_name",
    "family",
    "function_name",
    "role_id",
)
PARENTS = """
bucket cluster cluster_id cluster_name dns_config instance_group_manager key_vault_id kubernetes_cluster_id
load_balancer_id loadbalancer_id log_group_id namespace resource_group_name resource_id role scope tag_namespace_id
target_resource_id vcn_id virtual_machine_id
"""
"""The arguments that say where a name must be unique."""
LABELS = ("description", "freeform_tags", "labels", "tags")
UNNAMED = ("aws_efs_file_system", "aws_eip", "aws_vpc", "terraform_data")
"""Types of which each creation yields a new object, whatever its arguments."""
WORKERS = ("{}-worker-0123456789", "inst-abcde-{}-workers")
"""The names of VMs that the runtime manager and the clouds create."""


class Neighbor:
    """The stack of one cluster."""

    def __init__(self, name: str, document: dict[str, Any]) -> None:
        self.name = name
        self.document = document
        self.stack = Stack(document)
        self._identities: dict[str, str] = {}

    def list_owned(self) -> set[tuple[str, str]]:
        """The type and the identity of each object that destroying the stack deletes."""
        return {
            (address.partition(".")[0], self._identify(address))
            for address, block in self.stack.blocks.items()
            if not address.startswith("data.")
            and block.get("count") != 0
            and block.get("disable_on_destroy") is not False
        }

    def _identify(self, address: str) -> str:
        """A digest of what the cloud identifies a resource by. A reference stands for the identity of its target."""
        if address not in self._identities:
            self._identities[address] = address
            block = self.stack.blocks.get(address, {})
            is_generated = "name_prefix" in block or "${uuid()}" in str(block.get("name"))
            if address.partition(".")[0] in UNNAMED or is_generated:
                self._identities[address] = f"{address} of {self.name}"
            elif (value := self._read_identity(address)) is not None:
                text = json.dumps(value, sort_keys=True)
                # These attributes of a cluster's resources have the same value in the whole project.
                text = re.sub(r"google_\w+\.[\w-]+\.(?=project\b|workload_identity_config)", "", text)
                text = REFERENCE.sub(lambda found: self._identify(found[0]), text)
                self._identities[address] = hashlib.sha256(text.encode()).hexdigest()
        return self._identities[address]

    def _read_identity(self, address: str) -> Any:
        if address not in self.stack.blocks:
            return self.stack.locals.get(address.removeprefix("local."))
        arguments = list_arguments(self.stack.blocks[address])
        if address.startswith("kubernetes_"):
            arguments = arguments.get("manifest", arguments)["metadata"]
        if arguments.keys() & NAMES:
            return {key: arguments.get(key) for key in (*NAMES, *PARENTS.split())}
        return {key: value for key, value in arguments.items() if key not in LABELS}

    def list_names(self) -> set[str]:
        """The names of the cluster's resources, with an example for each part that is unknown until apply."""
        names = {str(block.get(key)) for block in self.stack.resources.values() for key in NAMES}
        names |= {each.format(self.name) for each in WORKERS}
        return {iam.REFERENCE.sub("0123abcd", each) for each in names if self.name in each}

    def find_reach(self, other: Neighbor) -> Iterator[str]:
        """Yield the patterns, actions and roles that extend to another cluster."""
        names = other.list_names()
        for pattern in self._list_patterns():
            if any(re.match(pattern, name) for name in names):
                yield pattern
        for statements in iam.policies(self.document).values():
            yield from self._find_aws_actions(statements, names)
        yield from self._find_wide_roles()

    def _list_patterns(self) -> Iterator[str]:
        """Yield the patterns of conditions, queries and filters, as regular expressions."""
        text = json.dumps(self.stack.blocks).replace('\\"', '"')
        yield from map(re.escape, re.findall(r'startsWith\("(.*?)"\)', text))
        yield from re.findall(rf'"(\^[^"]*{self.name}[^"]*)"', text)
        for globs in re.findall(r'resourceDisplayName =~ "(.*?)"', text):
            yield f"({globs.replace('*', '.*')})$"

    def _find_aws_actions(self, statements: list[Any], names: set[str]) -> Iterator[str]:
        denied = {
            action
            for each in statements
            if each["effect"] == "Deny" and self._names_cluster(each, "StringNotEquals")
            for action in each["actions"]
        }
        for each in statements:
            is_limited = self._names_cluster(each, "StringEquals") or self._names_cluster(each, "ArnEquals")
            if (
                each["effect"] == "Allow"
                and not is_limited
                and any(_covers(arn, names) for arn in each.get("resources", ["*"]))
            ):
                yield from filter(_takes_resources, set(each["actions"]) - denied)

    def _names_cluster(self, statement: dict[str, Any], test: str) -> bool:
        """Whether a condition names the cluster, its launch template or a new resource. ECS clusters are shared."""
        conditions = [each for each in statement.get("condition", ()) if each["test"] == test]
        return bool(re.search(rf'["/]{self.name}"|aws_launch_template|CreateAction', json.dumps(conditions)))

    def _find_wide_roles(self) -> Iterator[str]:
        for address, block in self.stack.resources.items():
            if address.startswith("google_project_iam_member.") and "condition" not in block:
                yield block["role"]
            if address.startswith("azurerm_role_assignment.") and "${" not in block["scope"]:
                yield block["scope"].split("/")[-2]
            if address.startswith("oci_identity_"):
                yield from re.findall(r"compartment(?=[ .]id)", json.dumps(block))


def _covers(arn: str, names: set[str]) -> bool:
    """Whether the last part of an ARN matches one of the names, with a path or a revision where ARNs have one."""
    pattern = re.sub(r"^arn:(?:[^:]*:){4}(?:[\w-]+[:/])?", "", iam.REFERENCE.sub("x", arn))
    return any(
        fnmatchcase(form.format(name), pattern) for name in names for form in ("{}", "shared/{}", "{}:1")
    )


def _takes_resources(action: str) -> bool:
    service, _, name = action.partition(":")
    return any(iam.services()[service]["privileges"][name]["resource_types"])
