"""The password of a database, which is in neither the state nor a plan."""

from typing import Any, Final

from cdktf import TerraformElement, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.secretsmanager_secret import SecretsmanagerSecret
from cdktf_cdktf_provider_aws.secretsmanager_secret_version import SecretsmanagerSecretVersion
from constructs import Construct

from aether_infra.aws.database_settings import USER, name_secret_prefix


def add_password(
    scope: Construct, name: str, kms_key_arn: str | None
) -> tuple[SecretsmanagerSecret, StoredPassword]:
    """Add a secret with a random password, and the way in which the RDS instance `name` gets it."""
    secret = SecretsmanagerSecret(
        scope,
        "password",
        name_prefix=name_secret_prefix(name),
        description=f"Password of the user {USER} on the RDS instance {name}",
        kms_key_id=kms_key_arn,
    )
    version = SecretsmanagerSecretVersion(
        scope,
        "password-value",
        secret_id=secret.id,
        secret_string_wo="${uuid()}",  # noqa: S106 - an expression
        secret_string_wo_version=1,
        # If the database is removed, the deletion waits until no node needs the password to start.
        lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
    )
    return secret, StoredPassword(scope, "stored-password", version)


class StoredPassword(TerraformElement):
    """An ephemeral resource that reads a password back from its secret. cdktf has no class for ephemeral resources.

    The database gets its password only from the secret, so both have the same password even after an interrupted apply.
    """

    TYPE: Final = "aws_secretsmanager_secret_version"

    def __init__(self, scope: Construct, id_: str, version: SecretsmanagerSecretVersion) -> None:
        super().__init__(scope, id_, "ephemeral")
        self._version = version

    @property
    def value(self) -> str:
        """An expression for a write-only argument."""
        return f"${{ephemeral.{self.TYPE}.{self.friendly_unique_id}.secret_string}}"

    @property
    def revision(self) -> str:
        """An expression for a number that changes with the secret's version, so that RDS then gets the new password."""
        return f"${{parseint(substr(sha256({self._version.version_id}), 0, 7), 16)}}"

    def to_terraform(self) -> Any:
        """The block in Terraform JSON."""
        version = self._version
        block = {
            # The timestamp is unknown until apply. A plan therefore does not read the secret, and needs no permission.
            "secret_id": f'${{timestamp() == "" ? "" : {version.secret_id}}}',
            "version_id": version.version_id,
            **({"provider": version.provider.fqn} if version.provider else {}),
        }
        return {"ephemeral": {self.TYPE: {self.friendly_unique_id: block}}}

    def to_hcl_terraform(self) -> Any:
        """The same block, for `export`."""
        return self.to_terraform()
