"""Container image repositories."""

import re
from typing import Final, Unpack

from cdktf import Fn, Token
from constructs import Construct

from aether_infra.oracle.bindings.artifacts_container_repository import ArtifactsContainerRepository
from aether_infra.oracle.bindings.data_oci_objectstorage_namespace import DataOciObjectstorageNamespace
from aether_infra.oracle.config import REGISTRY_HOST
from aether_infra.oracle.constructs.compartment import Compartment, allow
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated

COMMERCIAL_DOMAIN: Final = "oraclecloud.com"
DOMAINS: Final = {
    "oc2": "oraclegovcloud.com",
    "oc3": "oraclegovcloud.com",
    "oc4": "oraclegovcloud.uk",
    "oc8": "oraclecloud8.com",
    "oc9": "oraclecloud9.com",
    "oc10": "oraclecloud10.com",
    "oc14": "oraclecloud14.com",
    "oc19": "oraclecloud.eu",
}
"""Maps each non-commercial realm to its domain. Source:
https://github.com/oracle/oci-go-sdk/blob/v65/common/regions.go (as of 2026-11).
"""
OCIR_IMAGE: Final = re.compile(rf"(?:{REGISTRY_HOST})/[^/]+/([^:@]+)")
"""Matches an image in Oracle Cloud's registry and captures its repository."""


class Registry(Component):
    """A private container repository.

    Tags are mutable, because Oracle rejects `is_immutable`:
    https://github.com/oracle/terraform-provider-oci/issues/1603.

    Args:
        compartment: its compartment.
        name: a name that is unique in the tenancy and region.
        protect: whether Terraform blocks deleting the repository and its images.

    Attributes:
        url: where to push images, without a tag.
    """

    _ANY_PROVIDER = True

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment: Compartment,
        name: str,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.claim_name("container repository", name, compartment.region)
        self.name = name
        self.compartment = compartment
        self.repository = ArtifactsContainerRepository(
            self,
            "Resource",
            compartment_id=compartment.compartment_id,
            display_name=name,
            is_public=False,
        )
        add_protection(self.repository, protect=protect)
        namespace = DataOciObjectstorageNamespace(
            self, "namespace", compartment_id=compartment.compartment_id
        ).namespace
        domain = _find_domain(compartment.tenancy_id)
        self.url = f"ocir.{compartment.region}.oci.{domain}/{namespace}/{name}"
        self._finish(compartment)

    def other_repository(self, image: str) -> re.Match[str] | None:
        """Match an image that is in Oracle Cloud's registry, but not in this repository."""
        return None if image.startswith(self.url) else OCIR_IMAGE.match(image)

    def allow_pull(self, who: str, image: str) -> list[str]:
        """Build the statements that allow pulling from this repository, and from the image's if that is different."""
        other = self.other_repository(image)
        return [
            _allow_pull(who, self.name, self.compartment.compartment_id),
            *([_allow_pull(who, other[1])] if other else []),
        ]


def _find_domain(tenancy_id: str) -> str:
    """Return the domain of the realm that a tenancy OCID names."""
    if Token.is_unresolved(tenancy_id):
        realm = Fn.element(Fn.split(".", tenancy_id), 2)
        return Token.as_string(Fn.lookup(dict(DOMAINS), realm, COMMERCIAL_DOMAIN))
    return DOMAINS.get(tenancy_id.split(".")[2], COMMERCIAL_DOMAIN)


def _allow_pull(who: str, repository: str, compartment_id: str = "") -> str:
    return allow(who, "read repos", compartment_id, [f"target.repo.name = '{repository}'"])


def needs_login(image: str) -> bool:
    """Whether an image is in Oracle Cloud's registry."""
    return image.startswith("ocir.") or OCIR_IMAGE.match(image) is not None
