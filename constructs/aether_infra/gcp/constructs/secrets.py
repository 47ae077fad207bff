"""A cluster's secrets in Secret Manager."""

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import Any

from cdktf import Fn, Token
from cdktf_cdktf_provider_google.secret_manager_secret import SecretManagerSecret
from cdktf_cdktf_provider_google.secret_manager_secret_iam_member import SecretManagerSecretIamMember
from cdktf_cdktf_provider_google.secret_manager_secret_version import SecretManagerSecretVersion
from constructs import Construct

from aether_infra.cluster.api_keys import CLIENT_KEY, missing_variables
from aether_infra.cluster.secrets_script import secrets_script
from aether_infra.gcp.constructs.owned_bindings import add_owned_binding
from aether_infra.gcp.constructs.stored_secret_bindings import forget_binding, move_binding
from aether_infra.terraform.stable_id import stable_id
from aether_infra.terraform.strings import to_token
from aether_infra.terraform.unknown_maps import split_map
from aether_infra.terraform.user_data import read_unknown_secrets
from aether_infra.terraform.write_only import allow_write_only_arguments, generate_api_keys
from aether_infra.toolkit.selection import uses_terrain


class NodeSecrets(Construct):
    """The secret environment variables of the nodes' VMs.

    Terraform generates the API keys and the cluster secret unless you provide them. It writes them only to Secret
    Manager, never to its state.

    Attributes:
        references: the secret version of each given variable, and of the client key for the applications.
    """

    def __init__(self, scope: Construct, id_: str, *, name: str, given: Mapping[str, str] | None) -> None:
        super().__init__(scope, id_)
        allow_write_only_arguments(self)
        self.references, self._unknown = split_map(given)
        self._given = dict(self.references)
        missing = missing_variables(self.references)
        self.generated = missing - {CLIENT_KEY}
        values = generate_api_keys(self)
        text = "".join(f"{variable}={value}\n" for variable, value in values.items())
        self.keys = self._add_secret("Resource", "value", f"{name}-keys", text)
        if CLIENT_KEY in missing:
            version = self._add_secret("client-key", "client-key-value", f"{name}-client-key", "${uuid()}")
            self.references[CLIENT_KEY] = f"{version.secret}/versions/latest"

    def _add_secret(self, id_: str, version_id: str, name: str, value: str) -> SecretManagerSecretVersion:
        secret = SecretManagerSecret(self, id_, secret_id=name, replication={"auto": {}})
        version: Any = "1" if uses_terrain() else 1  # a string since provider version 8
        return SecretManagerSecretVersion(
            self, version_id, secret=secret.id, secret_data_wo=value, secret_data_wo_version=version
        )

    def script(self, variables: Collection[str] | None = None) -> str:
        """Build a shell script that prints a `NAME=value` line for each of `variables`, or for all by default.

        The script needs the functions in `metadata.sh`.
        """
        # Read the latest version, because `key rotate` adds new ones. The reference orders the VMs after the first.
        latest = f"secret {self.keys.secret}/versions/latest"
        script = secrets_script(self.references, self.generated, latest, variables, read="secret {}")
        return script + read_unknown_secrets(self._unknown if variables is None else None, "secret {}")

    def allow(
        self, scope: Construct, member: str, *, owner: str | None = None
    ) -> list[SecretManagerSecretIamMember]:
        """Grant an IAM principal read access to the secrets, as `allow_secrets` does."""
        unknown = self._unknown.as_dict() if self._unknown else {}
        generated = {name: path for name, path in self.references.items() if name not in self._given}
        generated["keys"] = f"{self.keys.secret}/versions/1"
        return [
            *allow_secrets(scope, member, generated),  # No other cluster reads these.
            *allow_secrets(scope, member, {**self._given, **unknown}, owner=owner),
        ]


def _secret_of(version: str) -> str:
    """Return the path of the secret that a version belongs to."""
    if Token.is_unresolved(version) and "/versions/" not in version:
        return Token.as_string(Fn.element(Fn.split("/versions/", version), 0))
    return version.partition("/versions/")[0]


def allow_secrets(
    scope: Construct, member: str, secrets: Mapping[str, str], *, owner: str | None = None
) -> list[SecretManagerSecretIamMember]:
    """Grant an IAM principal read access to secrets or secret versions, given by environment variable.

    Pass the cluster's name as `owner` if other clusters can have the same `member`: see `add_owned_binding`.
    """
    known, unknown = split_map(secrets)
    paths = {_secret_of(secret): name for name, secret in sorted(known.items())}
    create: Callable[..., SecretManagerSecretIamMember] = SecretManagerSecretIamMember
    if owner:
        create = partial(add_owned_binding, SecretManagerSecretIamMember, owner=owner)
    migrate = forget_binding if owner else move_binding
    grant = partial(create, scope, role="roles/secretmanager.secretAccessor", member=member)
    bindings = []
    for path, name in paths.items():
        # The id depends on the secret. If a variable's binding were replaced instead, a revert would grant access to
        # the old secret again, and then revoke it by deleting the old binding.
        id_ = stable_id(scope, "read", path)
        if scope.node.try_find_child(id_):
            bindings.append(grant(f"read-{name}", secret_id=path))
        else:
            bindings.append(binding := grant(id_, secret_id=path))
            if not scope.node.try_find_child(f"read-{name}"):  # A variable can be named `keys`.
                migrate(scope, name, binding)
    if unknown:
        path = to_token(f'split("/versions/", {unknown.expression}[each.key])[0]')
        bindings.append(grant("read-secrets-of-map", secret_id=path))
        bindings[-1].add_override("for_each", to_token(unknown.keys))
    return bindings
