"""Projects, which group resources in DigitalOcean's console and on its bills."""

from typing import Final

from cdktf import TerraformResource
from cdktf_cdktf_provider_digitalocean.project import Project
from cdktf_cdktf_provider_digitalocean.project_resources import ProjectResources
from constructs import Construct

from aether_infra.digitalocean.constructs.resource_arguments import change_argument

GROUPED: Final = (
    "digitalocean_droplet",
    "digitalocean_kubernetes_cluster",
    "digitalocean_loadbalancer",
    "digitalocean_volume",
)
"""The resource types that a project can contain."""


def add_to_project(scope: Construct, project_id: str | None, *, name: str) -> None:
    """Assign all resources in a scope to an existing project, or to a new one. Call it after adding them all."""
    if project_id is None:
        project_id = Project(scope, "project", name=name, purpose="Service or API").id
    urns = []
    for construct in scope.node.find_all():
        if not isinstance(construct, TerraformResource):
            continue
        if construct.terraform_resource_type in GROUPED:
            urns.append(construct.urn)  # type: ignore[attr-defined]
        if construct.terraform_resource_type == "digitalocean_droplet_autoscale":
            change_argument(construct, "droplet_template.project_id", lambda _: project_id)
    ProjectResources(scope, "project-resources", project=project_id, resources=urns)
