"""The lock and the failover of `app` commands, when nodes lag or are slow to reach."""

import json
import threading
from collections.abc import Iterator
from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from attrs import define, field

from aether_infra.applications import failover, lock
from aether_infra.applications.failover import FailoverApi, NoCoreNodeError
from aether_infra.errors import CommandError
from aether_infra.remote import management_api
from aether_infra.remote.management_api import ApiError, ManagementApi

EXPIRED = "aether-infra.expired"
OTHER = {"aether-infra.lock.other": "hold 1 600"}


@define
class Cluster:
    """A dynamic configuration whose reads can lag behind its writes. It is also the module `time`."""

    now: float = 1000
    config: dict[str, str] = field(factory=dict)
    stale_reads: list[dict[str, str]] = field(factory=list)
    is_isolated: bool = False
    write_seconds: float = 0

    def time(self) -> float:
        return self.now

    monotonic = time

    def sleep(self, seconds: float) -> None:
        self.now += seconds

    def send(self, api: ManagementApi, method: str, path: str, body: bytes, *_: str) -> bytes:
        if api.url == "dead":
            raise ApiError("connection refused")
        if method == "GET":
            return json.dumps(self.stale_reads.pop(0) if self.stale_reads else self.config).encode()
        if self.is_isolated:
            raise ApiError("the node is inactive", 500)
        self.sleep(self.write_seconds)
        if method == "DELETE":
            del self.config[path.rpartition("/")[2]]
        else:
            self.config[json.loads(body)["key"]] = json.loads(body)["value"]
        return b"{}"

    def connect(self, url: str = "first") -> FailoverApi:
        return FailoverApi.wrap(ManagementApi(url, "").within(300), self.open_tunnels)

    def open_tunnels(self) -> Iterator[str]:
        self.sleep(failover.UNREACHABLE_SECONDS + 1)
        yield from ("first", "second")


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Cluster:
    found = Cluster()
    for module in (failover, lock, management_api):
        monkeypatch.setattr(module, "time", found)
    monkeypatch.setattr(lock, "RENEW_SECONDS", 600)
    monkeypatch.setattr(ManagementApi, "send", lambda api, *request: found.send(api, *request))  # noqa: PLW0108 - binds `api`
    return found


@pytest.mark.parametrize("reads", [2, 50])
def test_a_node_that_lags_does_not_hide_another_lock(reads: int, cluster: Cluster) -> None:
    cluster.config |= OTHER
    cluster.stale_reads = [{}] * reads
    with pytest.raises(CommandError, match="another deployment"), lock.ApplicationLock(cluster.connect()):
        pass
    assert cluster.config == OTHER


def test_the_lock_is_acquired_once_its_key_is_visible(cluster: Cluster) -> None:
    cluster.stale_reads = [{}] * 50
    with lock.ApplicationLock(cluster.connect()):
        assert (cluster.stale_reads, len(cluster.config)) == ([], 1)


def test_an_expired_lock_that_is_taken_over_during_its_renewal_stays_lost(cluster: Cluster) -> None:
    with lock.ApplicationLock(cluster.connect()) as held:
        cluster.sleep(lock.EXPIRY_SECONDS + 1)
        cluster.stale_reads = [cluster.config]
        cluster.config = dict(OTHER)
        for _ in range(2):
            with pytest.raises(lock.LockLostError):
                held.check()
    assert cluster.config == OTHER


@pytest.mark.parametrize("is_noticed", [True, False])
def test_a_late_renewal_keeps_the_lock_only_if_nobody_has_removed_it(
    cluster: Cluster, *, is_noticed: bool
) -> None:
    with lock.ApplicationLock(cluster.connect()) as held:
        [key] = cluster.config
        cluster.sleep(lock.EXPIRY_SECONDS - 1)
        cluster.write_seconds = 3
        if is_noticed:
            cluster.config = {EXPIRED: key}
        held.renew()
        assert key in cluster.config
        with pytest.raises(lock.LockLostError) if is_noticed else nullcontext():
            held.check()


def test_a_lock_that_a_lagging_leader_has_removed_is_lost_despite_punctual_renewals(cluster: Cluster) -> None:
    with lock.ApplicationLock(cluster.connect()) as held:
        [key] = cluster.config
        cluster.config = {EXPIRED: key}
        held.renew()
        with pytest.raises(lock.LockLostError):
            held.verify(cluster.connect())


def test_a_client_that_removes_an_expired_lock_tells_its_holder(cluster: Cluster) -> None:
    cluster.config["aether-infra.lock.other"] = "hold 1 10"
    with lock.ApplicationLock(cluster.connect()) as held:
        cluster.sleep(lock.EXPIRY_SECONDS)
        held.verify(cluster.connect())
    assert cluster.config == {EXPIRED: "aether-infra.lock.other"}


@pytest.mark.parametrize(("value", "seconds"), [("hold 1 10", 10), ("drain 1 30", 30), ("hold 1", 60)])
def test_an_abandoned_lock_is_respected_until_it_expires(cluster: Cluster, value: str, seconds: int) -> None:
    cluster.config["aether-infra.lock.other"] = value
    expires_at = cluster.now + seconds
    with lock.ApplicationLock(cluster.connect()):
        assert expires_at < cluster.now < expires_at + 3


def test_a_key_that_expires_before_its_first_write_returns_is_not_used(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(lock.secrets, "token_hex", Mock(side_effect=["first", "second"]))
    cluster.config[EXPIRED] = "aether-infra.lock.first"
    with lock.ApplicationLock(cluster.connect()):
        assert cluster.config.keys() == {EXPIRED, "aether-infra.lock.second"}


def test_a_short_lag_does_not_cost_a_late_holder_its_lock(cluster: Cluster) -> None:
    with lock.ApplicationLock(cluster.connect()) as held:
        cluster.sleep(lock.EXPIRY_SECONDS)
        cluster.stale_reads = [cluster.config, {}, {}]
        assert held.verify(cluster.connect()).locks


def test_the_lock_is_renewed_in_the_background(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    renewed = threading.Event()
    monkeypatch.setattr(lock, "RENEW_SECONDS", 0.01)
    monkeypatch.setattr(lock.ApplicationLock, "renew", lambda _: renewed.set())
    with lock.ApplicationLock(cluster.connect()):
        assert renewed.wait(60)


def test_the_renewals_end_before_the_lock_is_released(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A later renewal would create the key again."""
    monkeypatch.setattr(lock, "UNLOCK_SECONDS", 60)
    others = {*threading.enumerate()}
    with lock.ApplicationLock(cluster.connect()):
        [renewal] = {*threading.enumerate()} - others
    assert not renewal.is_alive()


def test_punctual_renewals_change_the_value_and_keep_the_lock(cluster: Cluster) -> None:
    with lock.ApplicationLock(cluster.connect()) as held:
        for _ in range(20):
            before = dict(cluster.config)
            cluster.sleep(lock.EXPIRY_SECONDS - 0.5)
            held.renew()
            assert cluster.config != before
        held.check()


@pytest.mark.parametrize(
    ("seconds", "changes"),
    [(lock.EXPIRY_SECONDS, OTHER), (lock.MAX_LOCK_SECONDS, {})],
    ids=["another client has a key", "an old supervisor may have taken over"],
)
def test_a_lost_lock_is_not_written_again(cluster: Cluster, seconds: int, changes: dict[str, str]) -> None:
    with lock.ApplicationLock(cluster.connect()) as held:
        cluster.sleep(seconds)
        cluster.config |= changes
        before = dict(cluster.config)
        held.renew()
        with pytest.raises(lock.LockLostError):
            held.shorten()
        assert cluster.config == before


def test_the_lock_states_its_lifetime(cluster: Cluster) -> None:
    with lock.ApplicationLock(cluster.connect(), lock.SERVING_EXPIRY_SECONDS) as held:
        [key] = cluster.config
        assert cluster.config[key].split()[2:] == ["30"]
        held.shorten()
        assert cluster.config[key].split()[2:] == ["10"]
        held.lengthen()
        held.renew()
        assert cluster.config[key].split()[2:] == ["30"]


@pytest.mark.parametrize(("delay", "lifetime"), [(1, 10), (6, 18), (40, 60)])
def test_slow_renewals_lengthen_the_lock(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, delay: int, lifetime: int
) -> None:
    monkeypatch.setattr(lock, "RENEW_SECONDS", 2)
    monkeypatch.setattr(lock.ApplicationLock, "_keep_renewing", lambda _: None)
    with lock.ApplicationLock(cluster.connect()) as held:
        cluster.sleep(lock.RENEW_SECONDS + delay)
        held.renew()
        assert [*cluster.config.values()] == [f"hold {cluster.now:.1f} {lifetime}"]


def test_a_slow_failover_succeeds(cluster: Cluster) -> None:
    cluster.connect("dead").fetch("/api/config", "POST", {"key": "a", "value": "b"})
    assert cluster.config == {"a": "b"}


def test_the_failover_between_isolated_nodes_ends(cluster: Cluster) -> None:
    cluster.is_isolated = True
    with pytest.raises(NoCoreNodeError):
        cluster.connect().fetch("/api/config", "POST", {})
