"""IAM roles and policies."""

import json
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final, Literal

from attrs import evolve, frozen
from cdktf import Annotations, Fn, ITerraformDependable, TerraformDataSource, TerraformResource, Token
from cdktf_cdktf_provider_aws.data_aws_iam_policy_document import (
    DataAwsIamPolicyDocument,
    DataAwsIamPolicyDocumentStatement,
    DataAwsIamPolicyDocumentStatementCondition,
    DataAwsIamPolicyDocumentStatementPrincipals,
)
from cdktf_cdktf_provider_aws.iam_role import IamRole
from cdktf_cdktf_provider_aws.iam_role_policy import IamRolePolicy
from cdktf_cdktf_provider_aws.iam_role_policy_attachment import IamRolePolicyAttachment
from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition
from aether_infra.aws.formats import ROLE_ARN
from aether_infra.aws.limits import INLINE_POLICIES
from aether_infra.aws.rules.account_rules import MIXED_ROLES
from aether_infra.cluster.markers import RETAINED_POLICY
from aether_infra.cluster.names import resource_name
from aether_infra.cluster.tokens import TOKEN, contains_token, is_unknown
from aether_infra.config.problems import join_words
from aether_infra.terraform.argument_checks import find_references, find_value_problems, reject
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.component import warn_in_team_stack
from aether_infra.terraform.stable_id import stable_id
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.tree import once_per_construct

TYPICAL_ARN_LENGTH: Final = 50
LONG_ARN_LENGTH: Final = 130
NO_RESOURCE: Final = "arn:*:ssm:*:*:parameter/aether-infra/none"
"""A resource that does not exist. It stands in for an empty list, because IAM rejects a statement without resources."""


@frozen
class Condition:
    """A condition of an IAM statement."""

    test: str
    """The operator, such as `StringEquals`."""
    variable: str
    """The context key, such as `aws:SourceAccount`."""
    values: Sequence[str]
    """The values, one of which must match."""


@frozen
class Statement:
    """An IAM statement."""

    sid: str
    """The statement id, in letters and digits."""
    actions: Sequence[str]
    """Actions, such as `ecr:BatchGetImage`."""
    resources: Sequence[str] = ()
    """ARNs; empty in the trust policy of a role."""
    conditions: Sequence[Condition] = ()
    """Conditions, all of which must hold."""
    effect: Literal["Allow", "Deny"] = "Allow"
    services: Sequence[str] = ()
    """Service principals, such as `ecs-tasks.amazonaws.com`, in trust policies and bucket policies."""
    everyone: bool = False
    """Whether the principal is `*`. Use it with `Deny`."""
    not_resources: Sequence[str] = ()
    """Instead of `resources`: the statement applies to everything but these ARNs."""


@frozen(kw_only=True)
class RoleNeeds:
    """What a role must allow, whoever creates it."""

    is_existing: bool
    trust: Statement
    statements: Sequence[Statement]
    managed_policy_arns: Sequence[str]


@frozen
class _OptionalStatement:
    """A statement that is removed when the role's inline policies would exceed IAM's size limit."""

    policy: str
    statement: Statement
    on_removal: Callable[[], None] = lambda: None


def policy_document(scope: Construct, id_: str, statements: Iterable[Statement]) -> str:
    """Create a policy document, and return its JSON."""
    return DataAwsIamPolicyDocument(scope, id_, statement=list(map(_render, statements))).json


def _render(statement: Statement) -> DataAwsIamPolicyDocumentStatement:
    type_, identifiers = ("*", ["*"]) if statement.everyone else ("Service", list(statement.services))
    principals = DataAwsIamPolicyDocumentStatementPrincipals(type=type_, identifiers=identifiers)
    conditions = [
        DataAwsIamPolicyDocumentStatementCondition(
            test=each.test, variable=each.variable, values=list(each.values)
        )
        for each in statement.conditions
    ]
    return DataAwsIamPolicyDocumentStatement(
        sid=statement.sid,
        effect=statement.effect,
        actions=list(statement.actions),
        resources=list(statement.resources) or None,
        not_resources=list(statement.not_resources) or None,
        principals=[principals] if identifiers else None,
        condition=conditions or None,
    )


def _read_sid(statement: Any) -> object:
    """Return the id of a statement, which a team can also pass as a dictionary."""
    return statement.get("sid") if isinstance(statement, dict) else statement.sid


def _estimate_size(statements: Iterable[Statement]) -> int:
    """Overestimate the characters of a policy. A list that is unknown until apply can have any size."""

    def size(value: str) -> int:
        return (
            INLINE_POLICIES.maximum if is_unknown([value]) else len(value) + 3 + 100 * contains_token(value)
        )

    return 50 + sum(
        60
        + 120 * len(each.conditions)
        + sum(map(size, [each.sid, *each.actions, *each.resources, *each.not_resources]))
        for each in statements
    )


def _measure_size(statements: Iterable[Statement], *, unknown_length: int) -> int:
    """The characters of a policy as IAM counts them, if each value that is unknown until apply has a given length."""

    def encode(values: Sequence[str]) -> str | list[str]:
        texts = ["x" * unknown_length if is_unknown([each]) else each for each in set(values)]
        texts = [TOKEN.sub("x" * unknown_length, each) for each in texts]
        return texts[0] if len(texts) == 1 else texts

    encoded = []
    for statement in statements:
        fields: dict[str, Any] = {"Sid": statement.sid, "Effect": statement.effect}
        key = "NotResource" if statement.not_resources else "Resource"
        fields |= {
            "Action": encode(statement.actions),
            key: encode(statement.not_resources or statement.resources),
        }
        for each in statement.conditions:
            fields.setdefault("Condition", {}).setdefault(each.test, {})[each.variable] = encode(each.values)
        encoded.append(fields)
    # A policy without statements is not created, so it takes no space.
    if not encoded:
        return 0
    return len(json.dumps({"Version": "2012-10-17", "Statement": encoded}, separators=(",", ":")))


def _fit(policies: Iterable[Sequence[Statement]]) -> bool:
    """Whether one role can have these inline policies, even if the ARNs that are unknown until apply are long."""
    return (
        sum(_measure_size(each, unknown_length=LONG_ARN_LENGTH) for each in policies)
        <= INLINE_POLICIES.maximum
    )


class ServiceRole(Construct):
    """An IAM role that one AWS service assumes. It allows nothing until you add a policy.

    Args:
        name: prefix of its name, shortened to 37 characters. The provider adds a unique suffix.
        service: the service that assumes it, such as `ecs-tasks.amazonaws.com`.
        managed_policies: names of AWS managed policies, such as `AmazonEKSClusterPolicy`.
        existing: ARN of a role to use instead of a new one. It is never changed: `describe_requirements` lists the
            policies that it must have.

    Attributes:
        role: the IAM role, unless it is an existing one.
        arn: its ARN.
        name: its name.
        policies: the policies that the stack creates. A resource that uses the role must depend on them.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        service: str,
        managed_policies: Sequence[str] = (),
        existing: str | None = None,
    ) -> None:
        reject([*find_references(managed_policies=managed_policies), *find_role_problems(existing=existing)])
        super().__init__(scope, id_)
        self._trust = self._trust_statement(service)
        self._managed_policies = {
            policy.rpartition("/")[2]: f"arn:{partition(self)}:iam::aws:policy/{policy}"
            for policy in managed_policies
        }
        self._is_existing = bool(existing)
        self._is_needed = True
        self._grants: list[Statement] = []
        self._written: dict[str, list[Statement]] = {}
        self._inline: dict[str, Sequence[Statement]] = {}
        self._optional: list[_OptionalStatement] = []
        self._has_size_warning = False
        self._retained: list[Statement] = []
        self._rollout: list[ITerraformDependable] = []
        self.policies: list[IamRolePolicy | IamRolePolicyAttachment] = []
        if existing:
            self.arn = existing
            self.name = Fn.basename(existing) if contains_token(existing) else existing.rpartition("/")[2]
        else:
            self._create_role(name)

    def _trust_statement(self, service: str) -> Statement:
        # The condition prevents confused deputy attacks. EC2 does not set `aws:SourceAccount`.
        same_account = Condition("StringEquals", "aws:SourceAccount", [account_id(self)])
        principal = service
        if service == "ec2.amazonaws.com":
            # Source: https://docs.amazonaws.cn/en_us/eks/latest/userguide/create-node-role.html (as of 2026-11).
            principal = f'${{{partition(self)} == "aws-cn" ? "{service}.cn" : "{service}"}}'
        return Statement(
            "AssumeRole",
            ["sts:AssumeRole", *(["sts:TagSession"] if service.startswith("pods.eks.") else [])],
            services=[principal],
            conditions=[] if service.startswith(("ec2.", "eks.")) else [same_account],
        )

    def _create_role(self, name: str) -> None:
        self.role = IamRole(
            self,
            "Resource",
            name_prefix=f"{resource_name(name, limit=37)}-",
            assume_role_policy=policy_document(self, "trust-policy", [self._trust]),
        )
        self.arn = self.role.arn
        self.name = self.role.name
        self.policies += [
            IamRolePolicyAttachment(self, id_, role=self.role.name, policy_arn=arn)
            for id_, arn in self._managed_policies.items()
        ]

    def _create_later(self, count: float, *, is_needed: bool) -> None:
        """Create the role only while `count` is 1, and list its requirements only if it is needed now."""
        self._is_needed = is_needed
        if not self._is_existing:
            self.role.count = count
            address = resource_address(self.role)
            self.arn = to_token(f"one({address}[*].arn)")
            self.name = to_token(f"one({address}[*].name)")

    def _list_needs(self) -> RoleNeeds:
        return RoleNeeds(
            is_existing=self._is_existing,
            trust=self._trust,
            statements=[each for statements in self._inline.values() for each in statements],
            managed_policy_arns=list(self._managed_policies.values()),
        )

    def add_policy(self, name: str, statements: Sequence[Statement]) -> None:
        """Add an inline policy.

        Args:
            name: name of the inline policy, such as `read-orders-bucket`.
            statements: the IAM statements. If there are none, no policy is created.
        """
        if not statements:
            return
        if self._is_existing:
            Construct(self, name)  # A name can be used only once, as for a new role.
        else:
            document = policy_document(self, f"{name}-document", statements)
            self.policies.append(IamRolePolicy(self, name, name=name, role=self.name, policy=document))
        self._inline[name] = statements
        self._written[name] = list(statements)
        self._check_size()
        self._update_retained_policy()

    def has_room(self, statements: Sequence[Statement]) -> bool:
        """Whether one more inline policy fits within the size that IAM allows."""
        return _fit([*self._inline.values(), statements])

    def add_optional(self, policy: str, statement: Statement) -> bool:
        """Add a statement to an inline policy for as long as the role has room for it. Returns whether it was added.

        When other statements need the room, the optional ones are removed, the oldest first.

        Args:
            policy: name of the inline policy.
            statement: a permission that the role can do without.
        """
        optional = [each.statement for each in self._optional]
        policies = {**self._inline, policy: [*self._inline[policy], statement]}
        if not _fit(
            [each for each in statements if each not in optional] for statements in policies.values()
        ):
            return False
        self._set_statements(policy, policies[policy])
        self._check_size()
        self._optional.append(_OptionalStatement(policy, statement))
        return True

    def _add_optional_policy(self, name: str, statement: Statement, *, warning: str) -> None:
        """Add an inline policy for as long as the role has room, and report `warning` when it has none."""

        def disable() -> None:
            for policy in (each for each in self.policies if each.node.id == name):
                policy.count = 0  # The block must stay, because other resources depend on it.
            Annotations.of(self).add_warning(warning)

        self._optional.append(_OptionalStatement(name, statement, disable))
        self.add_policy(name, [statement])

    def _set_statements(self, policy: str, statements: Sequence[Statement]) -> None:
        self._inline[policy] = statements
        self._update_document(policy, statements)

    def _update_document(self, policy: str, statements: Sequence[Statement]) -> None:
        """Write only the statements that have changed since the last call, to keep the team's edits of the document."""
        before = self._written[policy]
        if self._is_existing or before == list(statements):
            return
        self._written[policy] = list(statements)
        document: Any = self.node.find_child(f"{policy}-document")
        present = document.statement_input or []
        if not isinstance(present, list):
            Annotations.of(document).add_warning(
                "has the statements that you have assigned, and lacks later ones"
            )
            return
        removed = {each.sid for each in before if each not in statements}
        kept = [each for each in present if _read_sid(each) not in removed]
        document.put_statement([*kept, *(_render(each) for each in statements if each not in before)])

    def _make_room(self) -> None:
        for optional in list(self._optional):
            if not _fit(self._inline.values()):
                optional.on_removal()
                self._optional.remove(optional)
                kept = [each for each in self._inline[optional.policy] if each is not optional.statement]
                self._set_statements(optional.policy, kept)

    def _check_size(self) -> None:
        self._make_room()
        policies = self._inline.values()
        likely = sum(_measure_size(each, unknown_length=TYPICAL_ARN_LENGTH) for each in policies)
        if likely <= INLINE_POLICIES.maximum:
            return
        INLINE_POLICIES.enforce(
            self.node.path, sum(_measure_size(each, unknown_length=1) for each in policies)
        )
        if not self._has_size_warning:
            self._has_size_warning = True
            Annotations.of(self).add_warning(
                f"may need more than the {INLINE_POLICIES.maximum} {INLINE_POLICIES.unit} that AWS allows, "
                f"depending on values that are unknown until apply ({INLINE_POLICIES.hint})"
            )

    def retain(
        self, statements: Sequence[Statement] = (), *, until: Sequence[ITerraformDependable] = ()
    ) -> None:
        """Copy statements into a policy that changes only after a rollout, if the role has room for it.

        The other policies change before the nodes do. The copy lets nodes with the previous settings still start.

        Args:
            statements: statements of another policy, which nodes need to start.
            until: the resources that complete the rollout, in addition to those of earlier calls.
        """
        self._retained += statements
        self._rollout += until
        if until:  # Only a cluster's constructor passes `until`, so no team has changed the policy yet.
            self._remove_retained_policy()
        self._update_retained_policy()

    def _remove_retained_policy(self) -> None:
        self.node.try_remove_child(RETAINED_POLICY)
        self.node.try_remove_child(f"{RETAINED_POLICY}-document")

    def _update_retained_policy(self) -> None:
        document_id = f"{RETAINED_POLICY}-document"
        if self._is_existing or not (self._retained and self._rollout):
            return
        copies = [evolve(each, sid=f"{each.sid}{index}") for index, each in enumerate(self._retained, 1)]
        if sum(map(_estimate_size, [*self._inline.values(), copies])) > INLINE_POLICIES.maximum:
            self._remove_retained_policy()
        elif self.node.try_find_child(RETAINED_POLICY):
            self._update_document(RETAINED_POLICY, copies)
        else:
            self._written[RETAINED_POLICY] = copies
            IamRolePolicy(
                self,
                RETAINED_POLICY,
                name=RETAINED_POLICY,
                role=self.role.name,
                policy=policy_document(self, document_id, copies),
                depends_on=self._rollout,
            )

    def grant(self, actions: Sequence[str], resources: Sequence[Construct | str]) -> TerraformResource | None:
        """Allow actions on resources, as `AwsCluster.grant` describes.

        Returns:
            The inline policy with all grants; None for an existing role.
        """
        _check_grant(actions, resources)
        arns = [arn for each in resources for arn in _find_arns(each)]
        if not self.node.try_find_child(id_ := stable_id(self, "grant", *actions, *resources)):
            # This empty construct marks the grant as made, so that a repeated call adds no statement.
            Construct(self, id_)
            for group in _separate_unknown_lists(arns):
                self._grants.append(Statement(f"Grant{len(self._grants) + 1}", actions, group))
        if "grants" in self._written:
            self._check_size()
            self._update_document("grants", self._grants)
            self._update_retained_policy()
        else:
            self.add_policy("grants", self._grants)
        return next((each for each in self.policies if each.node.id == "grants"), None)


def find_role_problems(**arns: str | None) -> Iterator[str]:
    """Yield a problem for each argument that is set, but is not the ARN of a role."""
    for name, arn in arns.items():
        if arn is not None:
            yield from find_value_problems(name, arn, ROLE_ARN)


def warn_of_new_roles(scope: Construct, others: Sequence[ServiceRole] = (), **arns: str | None) -> None:
    """Warn of the role arguments that are not set, if another is set or one of `others` is an existing role."""
    missing = [f"{name}=" for name, arn in arns.items() if not arn]
    has_existing = any(arns.values()) or any(each._is_existing for each in others)  # noqa: SLF001
    if missing and has_existing:
        warning = (
            f"{MIXED_ROLES} (if the deploying principal may not, also pass {join_words(missing, 'and')})"
        )
        warn_in_team_stack(scope, lambda: [warning])


def _check_grant(actions: Sequence[str], resources: Sequence[Construct | str]) -> None:
    for name, items in (("actions", actions), ("resources", resources)):
        if not isinstance(items, list | tuple) or not items:
            raise ValueError(f"{name} must be a list with at least one item")
    if wrong := [each for each in actions if ":" not in each and not contains_token(each)]:
        raise ValueError(f"actions must be IAM actions such as 's3:GetObject'; got {wrong}")


def _separate_unknown_lists(arns: Sequence[str]) -> list[list[str]]:
    """Group ARNs by statement, because cdktf cannot join a list that is unknown until apply with other items."""
    lists = [[arn] for arn in arns if is_unknown([arn])]
    single = [arn for arn in arns if [arn] not in lists]
    return [single, *lists] if single else lists


def _find_arns(resource: Any) -> list[str]:
    arn = resource if isinstance(resource, str) else getattr(resource, "arn", "")
    if not (arn == "*" or arn.startswith("arn:") or contains_token(arn)):
        got = resource.node.path if isinstance(resource, Construct) else repr(resource)
        raise ValueError(f"resources must be ARNs, or resources that have one; got {got}")
    is_bucket = getattr(resource, "terraform_resource_type", "") == "aws_s3_bucket"
    if is_repeated(resource):
        arns = '[each.arn, format("%s/*", each.arn)]' if is_bucket else "each.arn"
        listed = (
            f'coalescelist(flatten([for each in {to_expression(resource.fqn)} : {arns}]), ["{NO_RESOURCE}"])'
        )
        return Token.as_list(Token.as_any(to_token(listed)))
    return [arn, f"{arn}/*"] if is_bucket else [arn]


def is_repeated(resource: object) -> bool:
    """Whether a resource or data source has `for_each` or `count`, so that only its instances have attributes."""
    if not isinstance(resource, TerraformResource | TerraformDataSource):
        return False
    overrides = resource._raw_overrides or {}  # noqa: SLF001
    values = (resource.for_each, resource.count, overrides.get("for_each"), overrides.get("count"))
    return any(each is not None for each in values)


def configure_roles(
    scope: Construct, *, permissions_boundary_arn: str | None = None, path: str | None = None
) -> None:
    """Set the permissions boundary and the path of all IAM roles that a stack or construct already contains.

    A role of your own keeps the path, boundary and lifecycle that you gave it.

    Args:
        scope: the stack or construct.
        permissions_boundary_arn: the policy that limits the roles' permissions.
        path: path of the roles and instance profiles, such as `/platform/`. Changing it replaces them.
    """
    resources: list[Any] = scope.node.find_all() if permissions_boundary_arn or path else []
    for each in resources:
        type_ = getattr(each, "terraform_resource_type", "") if isinstance(each, TerraformResource) else ""
        if permissions_boundary_arn and type_ == "aws_iam_role":
            _set_default(each, "permissions_boundary", permissions_boundary_arn)
        if (
            path
            and type_ in {"aws_iam_role", "aws_iam_instance_profile"}
            and _set_default(each, "path", path)
        ):
            _create_before_destroy(each)


def _set_default(resource: TerraformResource, name: str, value: str) -> bool:
    """Set an argument unless the team has already set it. Returns whether this call has set it."""
    defaults = _defaults_of(resource)
    if getattr(resource, f"{name}_input", None) not in {None, defaults.get(name)}:
        return False
    defaults[name] = value
    setattr(resource, name, value)
    return True


@once_per_construct
def _defaults_of(_resource: TerraformResource) -> dict[str, str]:
    """The arguments that `configure_roles` has set, and that a later call can therefore change."""
    return {}


def _create_before_destroy(resource: TerraformResource) -> None:
    """Let running nodes keep the old role until they are replaced, unless its name is fixed: names must be unique."""
    lifecycle = resource.lifecycle
    is_chosen = lifecycle is not None and lifecycle.create_before_destroy is not None
    if not is_chosen and not getattr(resource, "name_input", None):
        resource.add_override("lifecycle.create_before_destroy", value=True)
