"""The image registry."""

import json
import re
from typing import Final, Unpack

from cdktf import TerraformStack
from cdktf_cdktf_provider_aws.ecr_lifecycle_policy import EcrLifecyclePolicy
from cdktf_cdktf_provider_aws.ecr_repository import EcrRepository, EcrRepositoryEncryptionConfiguration
from constructs import Construct

from aether_infra.aws.constructs.account import account_id, dns_suffix, partition, region
from aether_infra.aws.constructs.identity import Statement
from aether_infra.aws.constructs.ids import construct_id
from aether_infra.aws.formats import REPOSITORY_ARN
from aether_infra.cluster.tokens import contains_token
from aether_infra.terraform.argument_checks import check_argument, to_operand
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import encode_json, to_expression, to_token

ECR_IMAGE: Final = r"(\d+)\.dkr[.-]ecr(?:-fips)?\.([a-z0-9-]+)\.[a-z.]+/([^:@]+)"
"""Matches an image in a private ECR repository. The groups are the account, the region and the repository."""
PULL: Final = ("ecr:BatchCheckLayerAvailability", "ecr:BatchGetImage", "ecr:GetDownloadUrlForLayer")


class Registry(Component):
    """An ECR repository with immutable tags. Images are scanned when they are pushed.

    Args:
        name: name of the repository, such as `orders-node`.
        keep_images: number of images to keep; default: all. Older images expire even if nodes still run them, and
            untagged images expire after 14 days.
        kms_key_arn: KMS key for the images; default: the AWS managed key. Changing it replaces the repository.
        protect: whether the repository is protected against deletion.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        url: where to push images: `<account>.dkr.ecr.<region>.amazonaws.com/<name>`.
    """

    _ANY_PROVIDER = True

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        keep_images: int | None = None,
        kms_key_arn: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.claim_name("ECR repository", name)
        # With a reference to `repository.arn`, the repository would inherit `create_before_destroy` from the instances
        # that depend on it, and a replacement would fail on the duplicate name.
        self.arn = f"arn:{partition(self)}:ecr:{region(self)}:{account_id(self)}:repository/{name}"
        self.repository = EcrRepository(
            self,
            "Resource",
            name=name,
            image_tag_mutability="IMMUTABLE",
            image_scanning_configuration={"scan_on_push": True},
            encryption_configuration=[
                EcrRepositoryEncryptionConfiguration(encryption_type="KMS", kms_key=kms_key_arn)
            ],
            force_delete=not protect,
        )
        self.url = self.repository.repository_url
        add_protection(self.repository, protect=protect)
        if keep_images is not None:
            self._delete_old_images(keep_images)

    def _delete_old_images(self, keep_images: int) -> None:
        untagged = {
            "tagStatus": "untagged",
            "countType": "sinceImagePushed",
            "countUnit": "days",
            "countNumber": 14,
        }
        oldest = {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": keep_images}
        rules = [
            {"rulePriority": priority, "selection": selection, "action": {"type": "expire"}}
            for priority, selection in enumerate((untagged, oldest), start=1)
        ]
        EcrLifecyclePolicy(
            self, "lifecycle-policy", repository=self.repository.name, policy=encode_json({"rules": rules})
        )

    def pull_statements(self, image: str, scope: Construct | None = None) -> list[Statement]:
        """IAM statements that allow a role to pull from this repository.

        Args:
            image: the nodes' image. If it is in another ECR repository, the role can also pull from there.
            scope: the construct that owns the role; default: this one.
        """
        return _pull_statements(self, image, scope or self)


class ExistingRegistry(Component):
    """An existing ECR repository, which is never changed or deleted. It can be in another account or region.

    Args:
        repository_arn: its ARN. In another account, its policy must allow the cluster's account to pull.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        url: where to push images: `<account>.dkr.ecr.<region>.amazonaws.com/<name>`.
    """

    _ANY_PROVIDER = True
    _USAGE = "To use your own repository, pass registry=ExistingRegistry(…, repository_arn=…)"

    @validated(extends=Component)
    def __init__(
        self, scope: Construct, id_: str, *, repository_arn: str, **meta: Unpack[MetaArguments]
    ) -> None:
        check_argument("repository_arn", repository_arn, REPOSITORY_ARN)
        super().__init__(scope, id_, **meta)
        self.arn = repository_arn
        region_name, account, name = _split_arn(repository_arn)
        self.url = f"{account}.dkr.ecr.{region_name}.{dns_suffix(self)}/{name}"

    def pull_statements(self, image: str, scope: Construct | None = None) -> list[Statement]:
        """IAM statements that allow a role to pull from this repository: see `Registry.pull_statements`."""
        return _pull_statements(self, image, scope or self)


type AnyRegistry = Registry | ExistingRegistry


def _split_arn(arn: str) -> list[str]:
    """The region, the account and the name of a repository."""
    pattern = "^arn:[^:]+:ecr:([^:]+):([^:]+):repository/(.+)"
    if match := not contains_token(arn) and re.match(pattern, arn):
        return list(match.groups())
    return [to_token(f"regex({json.dumps(pattern)}, {to_expression(arn)})[{index}]") for index in range(3)]


def _pull_statements(registry: AnyRegistry, image: str, scope: Construct) -> list[Statement]:
    statements = [
        Statement("LogInToEcr", ["ecr:GetAuthorizationToken"], ["*"]),
        Statement("PullImages", PULL, [registry.arn]),
    ]
    if repository_arn := _find_repository(registry, image, scope):
        # With a pull through cache rule, the first pull of an image creates its repository.
        pull = [*PULL, "ecr:BatchImportUpstreamImage"]
        if not _is_existing(registry, image):
            pull.append("ecr:CreateRepository")
        statements.append(Statement("PullNodeImage", pull, [repository_arn]))
    return statements


def _is_existing(registry: AnyRegistry, image: str) -> bool:
    """Whether an image is in the repository that was passed as an existing one."""
    match = re.match(ECR_IMAGE, image)
    if not match or not isinstance(registry, ExistingRegistry):
        return False
    return list(match.group(2, 1, 3)) == _split_arn(registry.arn)


def _find_repository(registry: AnyRegistry, image: str, scope: Construct) -> str:
    """Return the ARN of an image's ECR repository, or "" if it has none. A token outside ECR gets `registry.arn`."""
    arn = f"arn:{partition(registry)}:ecr:%s:%s:repository/%s"
    if match := re.match(ECR_IMAGE, image):
        return arn % match.group(2, 1, 3)
    if not contains_token(image.partition("/")[0]) or image.startswith(registry.url):
        return ""
    # Locals in the registry's stack could create a dependency cycle with the stack that defines the image.
    owner = registry if TerraformStack.of(scope) is TerraformStack.of(registry) else scope
    scope = Construct(owner, construct_id(owner, f"image-{image.partition('/')[0]}"))
    arn = to_operand(scope, "arn", arn)
    image = to_operand(scope, "image", image)
    own = to_operand(scope, "own", registry.arn)
    parts = f"regex({json.dumps(f'^{ECR_IMAGE}')}, {image})"
    return f"${{try(format({arn}, {parts}[1], {parts}[0], {parts}[2]), {own})}}"
