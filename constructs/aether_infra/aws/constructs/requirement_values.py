"""Turns the references in policies and rules into values that an administrator can use before the first deployment."""

import re
from collections.abc import Callable, Mapping
from functools import cached_property
from itertools import chain
from typing import Any, Final

from cdktf import TerraformDataSource, TerraformProvider, TerraformResource
from constructs import Construct

from aether_infra.aws.regions import partition
from aether_infra.cluster.tokens import as_reference, contains_token, is_unknown
from aether_infra.terraform.builtin import read_block
from aether_infra.terraform.component import Component, provider_of
from aether_infra.terraform.providers import compare_providers
from aether_infra.terraform.strings import resolve
from aether_infra.terraform.tree import scopes_of, stack_of

GENERATED: Final = "?" * 26
"""Matches what the provider appends to a `name_prefix`. `*` would also match another cluster that has a longer
name. Source: `UniqueIDSuffixLength` in https://github.com/hashicorp/terraform-plugin-sdk (as of 2027-01)."""
ARNS: Final = {
    "aws_cloudwatch_log_group.arn": "logs:{region}:{account}:log-group:{name}",
    "aws_dynamodb_table.arn": "dynamodb:{region}:{account}:table/{name}",
    "aws_ecs_cluster.arn": "ecs:{region}:{account}:cluster/{name}",
    "aws_ecs_cluster.id": "ecs:{region}:{account}:cluster/{name}",
    "aws_ecs_service.id": "ecs:{region}:{account}:service/{cluster}/{name}",
    "aws_efs_file_system.arn": "elasticfilesystem:{region}:{account}:file-system/*",
    "aws_iam_role.arn": "iam::{account}:role{path}{name}",
    "aws_lb_target_group.arn": "elasticloadbalancing:{region}:{account}:targetgroup/{name}/*",
    "aws_s3_bucket.arn": "s3:::{name}",
    "aws_secretsmanager_secret.arn": "secretsmanager:{region}:{account}:secret:{name}-??????",
    "aws_secretsmanager_secret.id": "secretsmanager:{region}:{account}:secret:{name}-??????",
    "aws_sns_topic.arn": "sns:{region}:{account}:{name}",
    "aws_sqs_queue.arn": "sqs:{region}:{account}:{name}",
}
"""The attributes whose ARN follows from the arguments of their resource. Source:
https://docs.aws.amazon.com/service-authorization/latest/reference/ (as of 2027-01)."""
LOOKUPS: Final = ("aws_ecs_cluster", "aws_s3_bucket")
"""The data sources to which the patterns in `ARNS` also apply."""
PLACEHOLDERS: Final = {
    "aws_route53_zone.id": ("HOSTED_ZONE_ID", "the ID of the domain's Route 53 hosted zone"),
    "aws_vpc.cidr_block": ("VPC_CIDR", "the primary CIDR range of the VPC"),
}
"""Attributes that most clusters look up, each with a name and a description. A team's own lookups get other names."""
ATTRIBUTE: Final = re.compile(r"(data\.)?(\w+)\.([\w-]+)\.(\w+)")
REFERENCE: Final = re.compile(r"\b(?:data\.\w+|var|local|module|[a-z0-9]+_\w+)\.([\w-]+)((?:\.\w+)?)")
HASH: Final = re.compile(r"_[0-9A-F]{8}$")
"""Matches what cdktf appends to the name of a nested element."""
Block = TerraformResource | TerraformDataSource


class Values:
    """Describes the values of one stack with patterns for generated names, and placeholders for what is unknown.

    Args:
        scope: a construct in the stack.
        roles: the ARN of each role. An existing role reveals the account: AWS passes no role across accounts.

    Attributes:
        placeholders: the meaning of each placeholder that was returned, such as `<ACCOUNT_ID>`.
    """

    def __init__(self, scope: Construct, roles: Mapping[Construct, str]) -> None:
        self._scope = scope
        self._roles = roles
        self._named: dict[str, str] = {}
        """For each name in `PLACEHOLDERS`, the first expression that has used it."""
        self.placeholders: dict[str, str] = {}

    def describe(self, value: str | float) -> str:
        """Describe a string that may contain tokens, or the item of a list that is unknown until apply."""
        return self._substitute(self.resolve(value))

    def resolve(self, value: str | float) -> str:
        """Return a value as it appears in the Terraform JSON."""
        is_list = isinstance(value, str) and is_unknown([value])
        return str(resolve(self._scope, as_reference([str(value)]) if is_list else value))

    def placeholder(self, name: str, meaning: str) -> str:
        """Record a placeholder, and return it. If the name already has another meaning, a number is appended."""
        name = re.sub(r"[^A-Z0-9]+", "_", name.upper()).strip("_")
        text = f"<{name}>"
        number = 1
        while self.placeholders.setdefault(text, meaning) != meaning:
            number += 1
            text = f"<{name}_{number}>"
        return text

    def _substitute(self, template: str) -> str:
        text = ""
        while found := re.search(r"(?<!\$)\$\{", template):
            end = _find_closing_brace(template, found.end())
            text += template[: found.start()] + self._describe_expression(template[found.end() : end])
            template = template[end + 1 :]
        return (text + template).replace("$${", "${")  # IAM's own variables, such as ${aws:username}

    def _describe_expression(self, expression: str) -> str:
        if found := ATTRIBUTE.fullmatch(expression):
            data, type_, name, attribute = found.groups()
            block = self._find_block(type_, name, is_data=bool(data))
            if block and (known := self._describe_attribute(block, attribute)):
                return known
            named = PLACEHOLDERS.get(f"{type_}.{attribute}")
            is_ours = block and any(isinstance(each, Component) for each in scopes_of(block))
            if named and is_ours and self._named.setdefault(named[0], expression) == expression:
                return self.placeholder(*named)
        reference = REFERENCE.search(expression)
        name = HASH.sub("", reference[1]) + reference[2] if reference else "value"
        return self.placeholder(name, f"the value of {expression} in the Terraform stack")

    def _describe_attribute(self, block: Block, attribute: str) -> str | None:
        key = f"{block.terraform_resource_type}.{attribute}"
        if key == "aws_partition.partition":
            return self._partition(block)
        if key == "aws_region.id":
            return self._region(block)
        if key == "aws_caller_identity.account_id":
            return self._account_id(block)
        arguments = read_block(block)
        if "for_each" in arguments or "count" in arguments:
            return None
        if isinstance(arguments.get(attribute), str):
            return self._substitute(arguments[attribute])
        return self._describe_arn(ARNS[key], block, arguments) if key in ARNS else None

    def _describe_arn(self, template: str, block: Block, arguments: Mapping[str, Any]) -> str | None:
        name = self._describe_name(arguments)
        if name.startswith("arn:"):  # The lookup of an ECS cluster also accepts its ARN.
            return name
        clusters = (arguments.get(key) for key in ("cluster", "cluster_name") if "ecs:" in template)
        if any(self._substitute(each).startswith("<") for each in clusters if each):
            return None  # The ECS cluster's placeholder can stand for a name or an ARN.
        is_lookup = isinstance(block, TerraformDataSource)
        # A lookup does not tell a role's path, and may find a resource of another account.
        if ("{name}" in template and not name) or (
            is_lookup and block.terraform_resource_type not in LOOKUPS
        ):
            return None
        parts: dict[str, Callable[[], str]] = {
            "name": lambda: name,
            "account": lambda: self._account_id(block),
            "region": lambda: self._region(block),
            "path": lambda: self._substitute(arguments.get("path") or "/"),
            "cluster": lambda: self._substitute(arguments.get("cluster") or "default").rpartition("/")[2],
        }
        return f"arn:{self._partition(block)}:" + re.sub(r"\{(\w+)}", lambda part: parts[part[1]](), template)

    def _describe_name(self, arguments: Mapping[str, Any]) -> str:
        """The name of a resource, or a pattern for it; empty if neither is certain."""
        for key in ("name", "cluster_name", "bucket"):
            if arguments.get(key):
                return self._substitute(arguments[key])
        prefix = arguments.get("name_prefix") or arguments.get("bucket_prefix")
        is_fifo = arguments.get("fifo_queue") or arguments.get("fifo_topic") or False
        if not prefix or not isinstance(is_fifo, bool):
            return ""
        return self._substitute(prefix) + GENERATED + (".fifo" if is_fifo else "")

    def _account_id(self, block: Block) -> str:
        provider = _find_provider(block)
        accounts = _list_accounts(provider) or {
            arn.split(":")[4]
            for role, arn in self._roles.items()
            if not contains_token(arn) and _is_same_account(provider, _find_provider(role))
        }
        if len(accounts) == 1:
            return accounts.pop()
        if provider and not _is_same_account(provider, self._own_provider):
            return self._name_setting(provider, "ACCOUNT_ID", "the ID of the AWS account")
        return self.placeholder("ACCOUNT_ID", "the ID of the AWS account of the cluster")

    def _region(self, block: Block) -> str:
        if own := read_block(block).get("region"):
            return self._substitute(own)
        provider = _find_provider(block)
        if region := _read_region(provider):
            return region
        if provider and self._own_provider and compare_providers(provider, self._own_provider, ignore=()):
            return self._name_setting(provider, "REGION", "the region")
        return self.placeholder("REGION", "the region of the cluster")

    def _name_setting(self, provider: TerraformProvider, name: str, meaning: str) -> str:
        """A placeholder for a setting of another provider configuration than the cluster's."""
        prefix = provider.alias or stack_of(provider).node.id
        return self.placeholder(f"{prefix}_{name}", f"{meaning} of the provider {provider.node.path}")

    @cached_property
    def _own_provider(self) -> TerraformProvider | None:
        return _find_provider(next(iter(self._roles), self._scope))

    def _partition(self, block: Block) -> str:
        region = _read_region(_find_provider(block))
        return partition(region) if region else self.placeholder("PARTITION", "the partition, such as aws")

    def _find_block(self, type_: str, name: str, *, is_data: bool) -> Block | None:
        """The resource or data source with an address, preferably in this stack."""
        class_ = TerraformDataSource if is_data else TerraformResource
        same_type = [
            each
            for each in self._blocks
            if isinstance(each, class_) and each.terraform_resource_type == type_
        ]
        # Reading `friendly_unique_id` keeps an Aspect from renaming an element, so try the default names first.
        by_default = (each for each in same_type if stack_of(each).get_logical_id(each) == name)
        renamed = (each for each in same_type if each.friendly_unique_id == name)
        return next(chain(by_default, renamed), None)

    @cached_property
    def _blocks(self) -> list[Block]:
        own = stack_of(self._scope)
        others = [each for each in scopes_of(own)[0].node.children if each is not own]
        return [each for stack in (own, *others) for each in stack.node.find_all() if isinstance(each, Block)]


def _find_provider(scope: Construct) -> TerraformProvider | None:
    """The provider configuration of a block or a construct."""
    providers = {
        f"aws.{each.alias}" if each.alias else "aws": each
        for each in stack_of(scope).all_providers()
        if each.terraform_resource_type == "aws"
    }
    if len(providers) == 1:
        return next(iter(providers.values()))
    assigned = read_block(scope).get("provider") if isinstance(scope, Block) else None
    return providers.get(assigned or "") or provider_of(scope) or providers.get("aws")


def _is_same_account(first: TerraformProvider | None, second: TerraformProvider | None) -> bool:
    if first is None or second is None:
        return first is second
    return not compare_providers(first, second, ignore=["region"])


def _list_accounts(provider: TerraformProvider | None) -> set[str]:
    """The account that a provider's settings name, if they name exactly one."""
    if not provider:
        return set()
    [settings] = resolve(provider, provider.to_terraform()["provider"]["aws"])
    roles = settings.get("assume_role")
    if isinstance(roles, list) and (found := re.search(r":iam::(\d{12}):role/", str(roles[-1:]))):
        return {found[1]}
    allowed = settings.get("allowed_account_ids")
    is_single = isinstance(allowed, list) and len(allowed) == 1 and str(allowed[0]).isdigit()
    return set(allowed) if is_single else set()


def _read_region(provider: TerraformProvider | None) -> str | None:
    """The region of a provider, unless the environment or a variable supplies it."""
    region = getattr(provider, "region_input", None)
    return region if region and not contains_token(region) else None


def _find_closing_brace(template: str, start: int) -> int:
    """The end of the interpolation whose expression begins at `start`."""
    depth = 1
    for brace in re.finditer(r"[{}]", template[start:]):
        depth += {"{": 1, "}": -1}.get(brace[0], 0)
        if not depth:
            return start + brace.start()
    return len(template)
