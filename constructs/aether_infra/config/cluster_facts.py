"""What the safeguards and the warnings know about a cluster, whether it comes from a file or a construct."""

import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final, Literal

from attrs import frozen

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.networks import NOBODY, covers_internet, is_private
from aether_infra.cluster.tokens import contains_token
from aether_infra.messages.wording import Phrase, Text

APPLICATION_MODE: Final = "app-http.security_mode"
MANAGEMENT_MODE: Final = "management.security_mode"
type RangesKey = Literal["allowed_cidrs", "management_cidrs"]
RANGES_KEYS: Final[tuple[RangesKey, ...]] = ("allowed_cidrs", "management_cidrs")
ADD_CERTIFICATE: Final = Text(
    Phrase(file="set domain in [cloud], or a certificate", construct="give the load balancer a certificate")
)


@frozen(kw_only=True)
class Listener:
    """A port of a load balancer, and the clients that it admits."""

    key: RangesKey
    """The key or argument that lists the clients."""
    cidrs: Sequence[str] | None
    """Their ranges, which can be unknown until apply; None for the cluster's own network."""
    is_public: bool
    """Whether the load balancer has a public address."""
    has_prefix_lists: bool = False

    @property
    def admits_nobody(self) -> bool:
        """Whether all ranges are known, and none is on the side of the network that the load balancer faces."""
        if self.cidrs is None:
            return self.is_public
        if self.has_prefix_lists or covers_internet(self.cidrs) or any(map(contains_token, self.cidrs)):
            return False
        return all(is_private(cidr) == self.is_public for cidr in self.cidrs)


@frozen(kw_only=True)
class Exposure:
    """Who can reach a cluster through the load balancers that it creates. A range can be a reference."""

    allowed_cidrs: Sequence[str] = ()
    management_cidrs: Sequence[str] = ()
    authorized_cidrs: Sequence[str] = ()
    encrypts_applications: bool = False
    """Whether clients reach the applications over HTTPS."""
    encrypts_management: bool = False
    """Whether clients reach the management API over HTTPS."""
    can_encrypt_management: bool = False
    """Whether a certificate for the applications would also serve the management API."""
    plain_http: bool = False
    """Whether the user accepts that clients on the internet reach the applications without TLS."""
    https_advice: str = ADD_CERTIFICATE
    """How to serve HTTPS, as a command in lower case."""
    tunnel: str = "a tunnel"
    """What the CLI uses without `management_cidrs`."""
    listeners: Sequence[Listener] = ()
    """The exposed ports. It can omit one whose own ranges decide whether its load balancer is public."""
    has_one_load_balancer: bool = False
    """Whether both ports share a load balancer, even if one has public clients and the other has private ones."""

    def has_public_neighbor(self, key: str) -> bool:
        """Whether a port's load balancer must stay public for the clients of the other port."""
        others = [each for each in self.listeners if each.key != key and self.has_one_load_balancer]
        return any(each.is_public and not each.admits_nobody for each in others)

    def list_known(self, key: str) -> list[str]:
        """The ranges of a key that are not references."""
        return [cidr for cidr in getattr(self, key) if not contains_token(cidr)]

    def must_be_private(self, key: RangesKey) -> bool:
        """Whether a public range in a key would let API keys cross the internet unencrypted, without consent."""
        if any(each.key == key and not each.is_public for each in self.listeners):
            return False
        if key == "management_cidrs":
            return not self.encrypts_management
        return not (self.encrypts_applications or self.plain_http)

    def list_unencrypted_clients(self, key: RangesKey) -> list[str]:
        """The known public ranges of a key that must be private."""
        return self._list_public(key) if self.must_be_private(key) else []

    @property
    def is_public(self) -> bool:
        """Whether clients on the internet are known to reach the applications."""
        return bool(self._list_public("allowed_cidrs"))

    def _list_public(self, key: RangesKey) -> list[str]:
        return [cidr for cidr in self.list_known(key) if cidr != NOBODY and not is_private(cidr)]


@frozen(kw_only=True)
class ClusterFacts:
    """One cluster on one cloud."""

    cloud: str
    """Name of the cloud's table in `aether.toml`."""
    compute: str
    """Value of the key `compute` in that table."""
    cluster: AetherCluster
    image: str
    """Image of the nodes; empty if its tag is unknown until apply."""
    has_version: bool
    """Whether the user has stated the Aether version, apart from the image's tag."""
    secrets: Collection[str]
    """Names of the environment variables that come from secrets."""
    zone_count: int
    """Number of zones that the core nodes are spread over; 0 if unknown."""
    exposure: Exposure
    may_have_sidecars: bool = False
    """Whether the app can still add containers that the nodes reach on `localhost`."""
    database_connections: int | None = None
    """About how many connections the database of `[database]` accepts, if the stack creates it."""

    def path(self, name: str) -> str:
        """The path of a key of the cloud's table."""
        return f"cloud.{self.cloud}.{name}"


def read_setting(settings: Mapping[str, Any], path: str) -> Any:
    """The value of a key in one of the nodes' tables, such as `app-http.jwks_url`; None if it is not set."""
    name, _, key = path.partition(".")
    table = settings.get(name)
    return table.get(key) if isinstance(table, Mapping) else None


def read_mode(settings: Mapping[str, Any], path: str) -> str:
    """A security mode as the nodes read it; empty if it is not set, and `variable` if it is not known yet."""
    text = re.sub(r"[\x00- ]", "", str(read_setting(settings, path) or "")).lower()
    return "variable" if re.search(r"\$\{(env:|tftoken)", text) else re.sub("^api_?key$", "api-key", text)
