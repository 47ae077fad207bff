"""Reads and writes the API keys of a cluster in its secret store."""

from abc import ABC, abstractmethod
from collections.abc import Mapping

from attrs import frozen

from aether_infra.cluster.api_keys import CLIENT_KEY
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError


@frozen
class KeyStore(ABC):
    """The secret environment variables of the nodes."""

    cluster: DeployedCluster

    def read(self, name: str) -> str:
        """Read a variable, such as `AETHER_API_KEYS`."""
        reference = self.cluster.secrets.get(name)
        return self.read_reference(reference) if reference else self.read_generated(name)

    @abstractmethod
    def read_reference(self, reference: str) -> str:
        """Read a secret that the operator manages."""

    @abstractmethod
    def read_generated(self, name: str) -> str:
        """Read a variable that was generated with the cluster."""

    @abstractmethod
    def write(self, values: Mapping[str, str]) -> None:
        """Atomically replace either the client key or other generated keys. Nodes read them at startup."""


class TwoSecretKeyStore(KeyStore):
    """Keys in two secrets: `client-key`, and `keys` with `NAME=value` lines."""

    @abstractmethod
    def read_secret(self, name: str) -> str:
        """Read one of the two secrets."""

    @abstractmethod
    def write_secret(self, name: str, value: str) -> None:
        """Add a version to one of the two secrets."""

    def read_generated(self, name: str) -> str:
        """Read a generated key."""
        if name == CLIENT_KEY:
            return self.read_secret("client-key")
        return find_variable(self.read_secret("keys"), name)

    def write(self, values: Mapping[str, str]) -> None:
        """Add a version to the secret that contains the keys."""
        if CLIENT_KEY in values:
            self.write_secret("client-key", values[CLIENT_KEY])
        else:
            variables = _parse_variables(self.read_secret("keys")) | dict(values)
            self.write_secret("keys", "".join(f"{name}={value}\n" for name, value in variables.items()))


def find_variable(lines: str, name: str) -> str:
    """Find a variable in `NAME=value` lines, the format in which VMs receive their secrets."""
    try:
        return _parse_variables(lines)[name]
    except KeyError:
        raise AccessError(f"the cluster has no {name}. Deploy it again") from None


def _parse_variables(lines: str) -> dict[str, str]:
    return dict(line.partition("=")[::2] for line in lines.splitlines() if "=" in line)
