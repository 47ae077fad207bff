"""Service accounts."""

from collections.abc import Sequence
from typing import Final

from cdktf import TerraformLocal
from cdktf_cdktf_provider_google.project_iam_member import ProjectIamMember
from cdktf_cdktf_provider_google.service_account import ServiceAccount as ServiceAccountResource
from constructs import Construct

CLOUD_PLATFORM: Final = "https://www.googleapis.com/auth/cloud-platform"
"""The access scope that allows all APIs, so that only IAM roles limit a VM. Source:
https://cloud.google.com/kubernetes-engine/docs/how-to/access-scopes (as of 2026-11).
"""


class ServiceAccount(Construct):
    """A new or existing service account.

    Args:
        name: account ID, 6 to 30 characters.
        roles: project roles of a new account, such as `roles/logging.logWriter`.
        email: email address of an existing account, whose roles are left unchanged. Default: a new account.

    Attributes:
        email: the account's email address.
        member: the account as a principal in IAM policies.
        roles: the role bindings of a new account. Resources that run as the account must depend on them.
    """

    def __init__(
        self, scope: Construct, id_: str, *, name: str, roles: Sequence[str], email: str | None = None
    ) -> None:
        super().__init__(scope, id_)
        self.email = email or ""
        self.roles: list[ProjectIamMember] = []
        if not email:
            account = ServiceAccountResource(self, "Resource", account_id=name)
            # The provider plans a wrong `account.email` in a domain-scoped project such as `example.com:orders`.
            domain = f'join(".", reverse(split(":", {account.fqn}.project)))'
            email = f"${{{account.fqn}.account_id}}@${{{domain}}}.iam.gserviceaccount.com"
            self.email = TerraformLocal(self, "email", email).as_string
            self.roles = [
                ProjectIamMember(
                    self,
                    role.removeprefix("roles/"),
                    project=account.project,
                    role=role,
                    member=f"serviceAccount:{self.email}",
                )
                for role in roles
            ]
        self.member = f"serviceAccount:{self.email}"
