"""The account's container registry."""

from typing import Final, Unpack

from cdktf import Fn, Op, Token
from cdktf_cdktf_provider_digitalocean.container_registry import ContainerRegistry
from cdktf_cdktf_provider_digitalocean.container_registry_docker_credentials import (
    ContainerRegistryDockerCredentials,
)
from constructs import Construct

from aether_infra.cluster.tokens import contains_token
from aether_infra.digitalocean.config import DEFAULTS, RegistryTier
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated

HOST: Final = "registry.digitalocean.com"
DAY_SECONDS: Final = 24 * 60 * 60
REGIONS: Final = ("ams3", "fra1", "nyc3", "sfo3", "sgp1")
"""Regions that offer Container Registry. Source:
https://docs.digitalocean.com/reference/api/digitalocean/#tag/Container-Registry (as of 2026-11).
"""


class Registry(Component):
    """The account's private container registry. An account can have only one.

    Args:
        name: a globally unique name.
        repository: name of the repository for the node image.
        create: whether to create the registry. Pass False if the account already has one.
        tier: subscription tier of a new registry.
        region: region of a new registry. If it does not offer Container Registry, DigitalOcean chooses another.
        protect: whether Terraform blocks deleting a new registry and its images.

    Attributes:
        registry: the new registry, or None for an existing one.
        url: where to push images, without a tag.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        repository: str,
        create: bool = DEFAULTS.create_registry,
        tier: RegistryTier = DEFAULTS.registry_tier,
        region: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.name = name
        self.url = f"{HOST}/{name}/{repository}"
        self.registry: ContainerRegistry | None = None
        if create:
            self.claim_name("container registry", name)
            self.registry = ContainerRegistry(
                self,
                "Resource",
                name=name,
                subscription_tier_slug=tier,
                region=region if region in REGIONS else None,
            )
            add_protection(self.registry, protect=protect)

    def contains(self, image: str) -> bool:
        """Whether an image is in this registry. Also true if the image's host is unknown until apply."""
        return image.startswith(f"{HOST}/{self.name}/") or contains_token(image.partition("/")[0])

    def log_in_script(self, scope: Construct, *, days: int) -> str:
        """Build a shell script that lets a Droplet pull images.

        Droplets have no identity, so the script contains read-only credentials, which are also in the Terraform state.
        The first apply after they expire renews them.

        Args:
            scope: the construct that uses the script.
            days: how long the credentials are valid.
        """
        credentials = ContainerRegistryDockerCredentials(
            scope,
            "registry-credentials",
            registry_name=self.registry.name if self.registry else self.name,
            write=False,
            expiry_seconds=Token.as_number(Op.mul(days, DAY_SECONDS))
            if Token.is_unresolved(days)
            else days * DAY_SECONDS,
        )
        config = Fn.base64encode(credentials.docker_credentials)
        return f'echo {config} | base64 -d >"$REGISTRY_AUTH_FILE"'
