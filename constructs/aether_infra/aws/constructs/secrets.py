"""A cluster's secrets in AWS Secrets Manager, and the permissions to read them."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final

from cdktf import TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.secretsmanager_secret import SecretsmanagerSecret
from cdktf_cdktf_provider_aws.secretsmanager_secret_version import SecretsmanagerSecretVersion
from constructs import Construct

from aether_infra.aws.constructs.identity import NO_RESOURCE, Condition, Statement
from aether_infra.aws.rotation import ROTATION_HINT, ROTATION_PROBLEM, is_rotated_by_rds
from aether_infra.cluster.api_keys import CLIENT_KEY, missing_variables
from aether_infra.config.section import KUBERNETES_SECRET
from aether_infra.terraform.strings import resolve_tokens, to_expression, to_token
from aether_infra.terraform.unknown_maps import UnknownMap, matches, split_map
from aether_infra.terraform.write_only import allow_write_only_arguments, generate_api_keys

SECRET_ARN_PARTS: Final = 7
"""Number of colon-separated parts in a secret's ARN. A JSON key, a stage and a version can follow."""

HAS_SUFFIX: Final = re.compile(r"-(?=[a-z]*[A-Z0-9])[A-Za-z0-9]{6}$")
ARN_ATTRIBUTE: Final = re.compile(r"\$\{(?:data\.)?aws_\S+\.(?:secret_)?arn}")


class NodeSecrets(Construct):
    """The nodes' secret environment variables.

    API keys and the cluster secret are generated unless `given` has them. Terraform writes them to Secrets Manager
    without storing them in its state.

    Args:
        name: name of the cluster.
        given: environment variables, each with the ARN of an SSM parameter or a Secrets Manager secret. Append `:KEY::`
            to select a key of a JSON secret.
        kms_key_arn: KMS key for the generated secrets; default: the AWS managed key. Given secrets can use any key.

    Attributes:
        references: the ARN of each variable's value.
        read_statements: IAM statements that allow a role to read these secrets.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        given: Mapping[str, str] | None = None,
        kms_key_arn: str | None = None,
    ) -> None:
        super().__init__(scope, id_)
        allow_write_only_arguments(self)
        self.references = dict(given or {})
        self.read_statements = read_statements(self.references, kms_key_arn, scope=self)
        self._kms_key_arn = kms_key_arn
        missing = missing_variables(self.references)
        secrets = []
        if generated := missing - {CLIENT_KEY}:
            values = generate_api_keys(self)
            description = f"Keys of the management API of Aether cluster {name}, and the secret of its nodes"
            value = f"${{jsonencode({json.dumps(values)})}}"
            arn = self._add_secret("Resource", "value", f"aether-{name}-", description, value)
            self.references |= {variable: f"{arn}:{variable}::" for variable in sorted(generated)}
            secrets.append(arn)
        if CLIENT_KEY in missing:
            description = f"API key for clients of the applications on Aether cluster {name}"
            arn = self._add_secret(
                "client-key", "client-key-value", f"client-key-{name}-", description, "${uuid()}"
            )
            self.references[CLIENT_KEY] = arn
            secrets.append(arn)
        if secrets:
            read = Statement("ReadKeys", ["secretsmanager:GetSecretValue"], secrets)
            self.read_statements.append(read)

    def _add_secret(self, id_: str, version_id: str, prefix: str, description: str, value: str) -> str:
        """Add a secret and its value, and return its ARN."""
        secret = SecretsmanagerSecret(
            self,
            id_,
            name_prefix=prefix,  # the name of a deleted secret stays reserved for a month
            description=description,
            kms_key_id=self._kms_key_arn,
        )
        version = SecretsmanagerSecretVersion(
            self,
            version_id,
            secret_id=secret.id,
            secret_string_wo=value,
            secret_string_wo_version=1,
            # If the user's own keys replace the generated ones, the deletion waits until the nodes are updated.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        return version.secret_id


def secrets_in_aws(references: Mapping[str, str]) -> dict[str, str]:
    """Filter out references to Kubernetes Secrets, which need no AWS permissions."""
    known, unknown = split_map(references)
    stored = {name: each for name, each in known.items() if not KUBERNETES_SECRET.accepts(each)}
    return stored | (unknown.where('startswith(v, "arn:")').as_dict() if unknown else {})


def find_rotating_secrets(scope: Construct, references: Mapping[str, str]) -> Iterator[str]:
    """Yield a problem for each entry of a `secrets` argument that is known to be a password that RDS manages."""
    for name, reference in split_map(references)[0].items():
        if reference and is_rotated_by_rds(resolve_tokens(scope, reference)):
            yield f"secrets[{name!r}] {ROTATION_PROBLEM}: {ROTATION_HINT}"


def read_statements(
    references: Mapping[str, str], kms_key_arn: str | None = None, *, scope: Construct | None = None
) -> list[Statement]:
    """IAM statements that allow a role to read secrets.

    Args:
        references: ARNs of secrets and SSM parameters, by environment variable.
        kms_key_arn: customer managed key of the generated secrets, if any.
        scope: a construct in the role's stack. With it, a resource's `arn` needs no parsing during the apply.
    """
    references, unknown_map = split_map(references)
    secrets, parameters = _sort_by_service(set(references.values()), scope)
    # The secret's KMS key is unknown. `kms:ViaService` limits decryption to secrets that the role can read.
    keys = ["*"] if unknown_map else sorted({_keys_in_region(arn) for arn in references.values()})
    services = Condition("StringLike", "kms:ViaService", ["secretsmanager.*", "ssm.*"])
    read_secrets = ["secretsmanager:DescribeSecret", "secretsmanager:GetSecretValue"]
    statements = [
        Statement("ReadSecrets", read_secrets, secrets),
        Statement("ReadParameters", ["ssm:GetParameter", "ssm:GetParameters"], parameters),
        Statement(
            "ReadSecretsOfMap",
            [*read_secrets, "ssm:GetParameter", "ssm:GetParameters"],
            _list_arns(unknown_map),
        ),
        Statement("DecryptSecrets", ["kms:Decrypt"], keys, [services]),
        Statement("DecryptKeys", ["kms:Decrypt"], [kms_key_arn] if kms_key_arn else []),
    ]
    return [statement for statement in statements if statement.resources]


def _sort_by_service(arns: set[str], scope: Construct | None) -> tuple[list[str], list[str]]:
    """The resources that a policy must name in Secrets Manager, and in Parameter Store."""
    secrets = set[str]()
    parameters = set[str]()
    for arn in sorted(arns):
        start = arn.partition(":")[0]
        if ":ssm:" in arn:
            parameters.add(arn)
        elif start == "arn":
            secret = ":".join(arn.split(":")[:SECRET_ARN_PARTS])
            # AWS appends six random characters to a secret's name. Users often omit them, so match the ARN both ways.
            secrets |= {secret} if HAS_SUFFIX.search(secret) else {secret, f"{secret}-??????"}
        elif scope and ARN_ATTRIBUTE.fullmatch(resolve_tokens(scope, start)):
            secrets.add(start)
            parameters.add(start)
        else:  # The ARN may be a secret's or a parameter's, and may have a JSON key or lack the suffix.
            secret, pattern = map(to_token, _parse_arn(to_expression(arn)))
            secrets |= {secret, pattern}
            parameters.add(secret)
    return sorted(secrets), sorted(parameters)


def _parse_arn(operand: str) -> tuple[str, str]:
    """Expressions for a secret's ARN without its JSON key, and for that ARN with a wildcard if it lacks the suffix."""
    arn = f'regex("^(?:[^:]*:){{0,{SECRET_ARN_PARTS - 1}}}[^:]*", {operand})'
    has_suffix = f"{matches(arn, '.*-[A-Za-z0-9]{6}')} && !{matches(arn, '.*-[a-z]{6}')}"
    return arn, f'format(strcontains({operand}, ":ssm:") || {has_suffix} ? "%s" : "%s-??????", {arn})'


def _list_arns(references: UnknownMap | None) -> list[str]:
    """Apply the rules of `read_statements` to a map that is unknown until apply."""
    if not references:
        return []
    arns = references.each(f"[{', '.join(_parse_arn('v'))}]")
    listed = f'coalescelist(distinct(flatten({arns})), ["{NO_RESOURCE}"])'
    return Token.as_list(Token.as_any(to_token(listed)))


def _keys_in_region(arn: str) -> str:
    """An ARN pattern for all KMS keys in a secret's region, or `*` if its ARN is unknown until apply."""
    if not arn.startswith("arn:"):
        return "*"
    _, partition, _, region, *_ = arn.split(":")
    return f"arn:{partition}:kms:{region}:*:key/*"
