"""The roles and security groups that a team's administrators must create, as documents for AWS's APIs."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from attrs import evolve
from cdktf import TerraformResource, Token
from constructs import Construct

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.bundle import StoredBundle
from aether_infra.aws.constructs.dns_role import list_trust_statements, list_zone_statements
from aether_infra.aws.constructs.identity import RoleNeeds, ServiceRole, Statement
from aether_infra.aws.constructs.requirement_values import Values
from aether_infra.aws.constructs.security_group import Rule, SecurityGroup
from aether_infra.cluster.requirement_format import DEPLOYER, Part, Requirement
from aether_infra.cluster.tokens import LIST_TOKEN, TOKEN
from aether_infra.terraform.signature import validated
from aether_infra.terraform.tree import stack_of

type Document = dict[str, Any]
VERSION: Final = "2012-10-17"
NOTES: Final = {
    ":file-system/*": (
        "AWS generates the IDs of file systems. After the first deployment, you can narrow file-system/* to them."
    ),
    "ecr:CreateRepository": (
        "Only the first pull through a cache rule needs ecr:CreateRepository. Leave it out if the repository exists."
    ),
}
"""The notes on the roles. Each key is the string in a policy that the note explains."""
EGRESS_NOTE: Final = (
    "AWS gives a new security group a rule that allows all egress. The cluster does not need it."
)
LINKED_ROLE_NOTE: Final = (
    "Each service in service_linked_roles needs its role once per account. Create the missing ones with `aws iam "
    "create-service-linked-role --aws-service-name`, or allow the deploying principal iam:CreateServiceLinkedRole."
)
SERVICE_LINKED_ROLES: Final = {
    "aws_appautoscaling_target": "ecs.application-autoscaling.amazonaws.com",
    "aws_autoscaling_group": "autoscaling.amazonaws.com",
    "aws_db_instance": "rds.amazonaws.com",
    "aws_ecs_cluster": "ecs.amazonaws.com",
    "aws_ecs_service": "ecs.amazonaws.com",
    "aws_efs_backup_policy": "backup.amazonaws.com",
    "aws_efs_file_system": "elasticfilesystem.amazonaws.com",
    "aws_eks_cluster": "eks.amazonaws.com",
    "aws_eks_node_group": "eks-nodegroup.amazonaws.com",
    "aws_lb": "elasticloadbalancing.amazonaws.com",
}
"""The service whose role AWS creates with an account's first resource of a type. Source (as of 2027-01):
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_aws-services-that-work-with-iam.html"""


@validated()
def describe_requirements(scope: Construct) -> dict[str, Any]:
    """Describe the IAM roles and security groups that a stack needs, for those who create them instead of the stack.

    Call it last, after every `grant`, `allow_to` and `add_sidecar`. It needs neither credentials nor a deployment.

    Args:
        scope: the stack, or a construct in it.

    Returns:
        A JSON document with the keys `roles`, `service_linked_roles`, `deployer_policy`, `security_groups`,
        `placeholders` and `notes`.
    """
    return describe_parts(scope, _find_parts(scope))


def describe_parts(
    scope: Construct, parts: Mapping[str, ServiceRole | SecurityGroup], aws: AwsConfig | None = None
) -> Document:
    """Describe roles and groups. `parts` has the names that the user knows: configuration keys, or construct paths."""
    writer = _Writer(scope, parts)
    dns_role = aws.hosted_zone_role_arn if aws and aws.host_names else None
    document: Document = {
        "roles": writer.describe_roles(),
        "service_linked_roles": _list_linked_roles(scope),
        "deployer_policy": writer.describe_deployer(dns_role),
        "security_groups": writer.describe_groups(),
    }
    if aws and dns_role:
        document["hosted_zone_role"] = {
            "for": [aws.path("hosted_zone_role_arn")],
            "arn": dns_role,
            "trust_policy": _policy(list_trust_statements(aws, writer.values)),
            "permissions_policy": _policy(list_zone_statements(aws, writer.values)),
        }
    placeholders = dict(sorted(writer.values.placeholders.items()))
    return document | {"placeholders": placeholders, "notes": list(_list_notes(document))}


def list_requirements(scope: Construct, names: Mapping[str, str]) -> list[Requirement]:
    """List the requirements that the stack does not create itself. `names` maps some construct paths to keys."""
    parts = {names.get(path, path): each for path, each in _find_parts(scope).items()}
    return _Writer(scope, parts).list_requirements()


def _find_parts(scope: Construct) -> dict[str, ServiceRole | SecurityGroup]:
    found = scope.node.find_all()
    return {
        each.node.path: each
        for each in found
        if isinstance(each, SecurityGroup) or (isinstance(each, ServiceRole) and each._is_needed)  # noqa: SLF001
    }


def _list_linked_roles(scope: Construct) -> list[str]:
    resources = (each for each in scope.node.find_all() if isinstance(each, TerraformResource))
    types = {each.terraform_resource_type for each in resources}
    return sorted({service for type_, service in SERVICE_LINKED_ROLES.items() if type_ in types})


def _list_notes(document: Document) -> Iterator[str]:
    yield from (note for text, note in NOTES.items() if text in str(document["roles"]))
    if document["security_groups"]:
        yield EGRESS_NOTE
    if document["service_linked_roles"]:
        yield LINKED_ROLE_NOTE


class _Writer:
    """Writes one entry for each role and group. Parts that use the same existing role or group share an entry."""

    def __init__(self, scope: Construct, parts: Mapping[str, ServiceRole | SecurityGroup]) -> None:
        self._scope = scope
        self._roles = {name: each for name, each in parts.items() if isinstance(each, ServiceRole)}
        self._groups = {name: each for name, each in parts.items() if isinstance(each, SecurityGroup)}
        self._needs = {name: role._list_needs() for name, role in self._roles.items()}  # noqa: SLF001
        self.values = Values(scope, {role: role.arn for role in self._roles.values()})

    def list_requirements(self) -> list[Requirement]:
        """Each statement of an existing role for each of its resources, and each rule that the stack leaves out."""
        existing = [name for name, needs in self._needs.items() if needs.is_existing]
        found = [each for entry in self._describe_roles(existing) for each in _split_role(entry)]
        for rule in self._list_rules():
            if not rule.is_created:
                names = [name for name, group in self._groups.items() if group is rule.group]
                target = self._name_group(rule.group.id)
                item = self._describe_rule(rule)
                found.append(Requirement(target=target, part=rule.direction, item=item, names=names))
        return list(map(self._add_placeholders, found))

    def _add_placeholders(self, requirement: Requirement) -> Requirement:
        text = requirement.target + json.dumps(requirement.item)
        used = {name: meaning for name, meaning in self.values.placeholders.items() if name in text}
        return evolve(requirement, placeholders=used)

    def describe_roles(self) -> list[Document]:
        """The entries of the roles."""
        return self._describe_roles(self._roles)

    def _describe_roles(self, selected: Iterable[str]) -> list[Document]:
        users: dict[str, list[str]] = {}
        for name in selected:
            users.setdefault(self._name_role(name), []).append(name)
        return [self._describe_role(arn, names) for arn, names in users.items()]

    def _describe_role(self, arn: str, names: Sequence[str]) -> Document:
        needs = [self._needs[name] for name in names]
        statements = [self._describe_statement(each, need) for need in needs for each in need.statements]
        managed = [self.values.describe(each) for need in needs for each in need.managed_policy_arns]
        return {
            "for": names,
            "arn": arn,
            "trust_policy": _policy(self._describe_statement(each.trust, each) for each in needs),
            "permissions_policy": _policy(statements) if statements else None,
            **({"managed_policy_arns": managed} if managed else {}),
        }

    def describe_deployer(self, dns_role: str | None) -> Document | None:
        """The policy with which the deploying principal passes the roles, and uses a DNS role or existing bucket."""
        arns = list(dict.fromkeys(map(self._name_role, self._roles)))
        statements = [{"Sid": "PassRoles", **_allow("iam:PassRole", arns)}] if arns else []
        if dns_role:
            statements.append({"Sid": "AssumeDnsRole", **_allow("sts:AssumeRole", [dns_role])})
        for bundle in (each for each in self._scope.node.find_all() if isinstance(each, StoredBundle)):
            for each in bundle.deployer_statements:
                resources = list(map(self.values.describe, each.resources))
                statements.append(
                    {"Sid": each.sid, "Effect": "Allow", "Action": list(each.actions), "Resource": resources}
                )
        return _policy(statements) if statements else None

    def _name_role(self, name: str) -> str:
        if self._needs[name].is_existing:
            return self.values.describe(self._roles[name].arn)
        return self.values.placeholder(f"{_drop_table(name)}_arn", f"the ARN of the role for {name}")

    def _describe_resource(self, resource: str, user: RoleNeeds) -> str:
        """Describe a statement's resource. If both `user` and the role that it names are new, use a placeholder."""
        if not user.is_existing:
            expression = self.values.resolve(resource)
            for name, role in self._roles.items():
                if self.values.resolve(role.arn) == expression:
                    return self._name_role(name)
        return self.values.describe(resource)

    def _describe_statement(self, statement: Statement, user: RoleNeeds) -> Document:
        describe = self.values.describe
        fields: Document = {"Sid": statement.sid, "Effect": statement.effect}
        if statement.services:
            fields["Principal"] = {"Service": list(map(describe, statement.services))}
        fields["Action"] = list(map(describe, statement.actions))
        for key, resources in (("Resource", statement.resources), ("NotResource", statement.not_resources)):
            if resources:
                fields[key] = sorted({self._describe_resource(each, user) for each in resources})
        for each in statement.conditions:
            tests = fields.setdefault("Condition", {}).setdefault(each.test, {})
            tests[each.variable] = list(map(describe, each.values))
        return fields

    def describe_groups(self) -> list[Document]:
        """The entries of the groups, and of other groups that need a rule for them, such as a database's."""
        entries: dict[str, Document] = {}
        for name, group in self._groups.items():
            entries.setdefault(self._name_group(group.id), _group_entry())["for"].append(name)
        for rule in self._list_rules():
            id_ = self._name_group(rule.group.id)
            entry = entries.setdefault(id_, _group_entry() | {"for": [rule.group.name]})
            permission = self._describe_rule(rule)
            # AWS rejects a second rule for the same traffic, even with another description.
            if _without_description(permission) not in map(_without_description, entry[rule.direction]):
                entry[rule.direction].append(permission)
        return [{"for": entry.pop("for"), "id": id_, **entry} for id_, entry in entries.items()]

    def _list_rules(self) -> list[Rule]:
        """List the rules of these groups. Search the whole app, because the peer group may have recorded a rule."""
        own = list(self._groups.values())
        everywhere = stack_of(self._scope).node.root.node.find_all()
        return [
            rule
            for group in everywhere
            if isinstance(group, SecurityGroup)
            for rule in group._list_needs()  # noqa: SLF001
            if group in own or rule.group in own
        ]

    def _name_group(self, group_id: str) -> str:
        expression = self.values.resolve(group_id)
        for name, group in self._groups.items():
            if not group.is_existing and self.values.resolve(group.id) == expression:
                meaning = f"the ID of the security group for {name}"
                return self.values.placeholder(f"{_drop_table(name)}_id", meaning)
        return self.values.describe(group_id)

    def _describe_rule(self, rule: Rule) -> Document:
        """A rule as an `IpPermission` of the EC2 API."""
        peer = rule.peer
        if peer.group_id:
            key, source = "UserIdGroupPairs", {"GroupId": self._name_group(peer.group_id)}
        elif peer.prefix_list_id:
            key, source = "PrefixListIds", {"PrefixListId": self.values.describe(peer.prefix_list_id)}
        elif peer.is_ipv6:
            key, source = "Ipv6Ranges", {"CidrIpv6": self.values.describe(peer.cidr or "")}
        else:
            key, source = "IpRanges", {"CidrIp": self.values.describe(peer.cidr or "")}
        description = TOKEN.sub("reference", LIST_TOKEN.sub("list", rule.description))
        traffic: Document = {"IpProtocol": "-1"}
        if rule.port:
            port = self.values.describe(rule.port) if Token.is_unresolved(rule.port) else int(rule.port)
            traffic = {"IpProtocol": rule.protocol, "FromPort": port, "ToPort": port}
        return {**traffic, key: [{**source, "Description": description}]}


def _allow(action: str, resources: list[str]) -> Document:
    return {"Effect": "Allow", "Action": [action], "Resource": resources}


def _split_role(entry: Document) -> Iterator[Requirement]:
    """The requirements in the entry of a role."""
    arn = entry["arn"]
    yield Requirement(target=DEPLOYER, part="deployer_policy", item=_allow("iam:PassRole", [arn]))
    policies: tuple[Part, ...] = ("trust_policy", "permissions_policy")
    for part in policies:
        for statement in entry[part]["Statement"] if entry[part] else ():
            for item in _split_statement(statement):
                yield Requirement(target=arn, part=part, item=item, names=entry["for"])
    for each in entry.get("managed_policy_arns", ()):
        yield Requirement(target=arn, part="managed_policy_arns", item=each, names=entry["for"])


def _split_statement(statement: Document) -> list[Document]:
    """Split a statement into one for each resource. The parts have no `Sid`, so that any policy can include them."""
    fields = {name: value for name, value in statement.items() if name != "Sid"}
    return [fields | {"Resource": [each]} for each in fields.get("Resource", ())] or [fields]


def _drop_table(name: str) -> str:
    return name.removeprefix("cloud.aws.")


def _group_entry() -> Document:
    return {"for": [], "ingress": [], "egress": []}


def _without_description(permission: Document) -> Document:
    return {
        key: [source | {"Description": ""} for source in value] if isinstance(value, list) else value
        for key, value in permission.items()
    }


def _policy(statements: Iterable[Document]) -> Document:
    """Join the statements of several policies. A repeated `Sid` gets a number, because IAM rejects duplicates."""
    unique: dict[str, Document] = {}
    for statement in statements:
        sid = statement["Sid"]
        number = 1
        while unique.setdefault(sid, statement | {"Sid": sid}) != statement | {"Sid": sid}:
            number += 1
            sid = f"{statement['Sid']}{number}"
    return {"Version": VERSION, "Statement": list(unique.values())}
