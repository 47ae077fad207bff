"""Rotates the generated API keys of a cluster, so that the keys in use work on every node at every moment."""

import hashlib

from aether_infra.cluster.api_keys import (
    API_KEY,
    API_KEYS,
    CLIENT_KEY,
    CLIENT_NAME,
    NEXT,
    OPERATOR_NAME,
    PREVIOUS,
    SERVICE_NAME,
    KeyList,
)
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_api
from aether_infra.operations.node_health import MembershipProbe
from aether_infra.operations.reach import check_reach
from aether_infra.operations.restart_lock import OperationLock, hold_lock
from aether_infra.operations.rolling_restart import RollingRestart
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ApiError


def require_generated_keys(cluster: DeployedCluster) -> None:
    """Raise a `CommandError` unless the cluster's keys were generated with it."""
    if own := [name for name in (API_KEYS, API_KEY, CLIENT_KEY) if name in cluster.secrets]:
        raise CommandError(
            f"you manage {' and '.join(own)} yourself. Add the new key to {API_KEYS}, run `aether-infra "
            "restart --all`, update your clients, remove the old key, and restart again"
        )


def rotate_keys(access: ClusterAccess) -> None:
    """Add new keys, and publish them once every node accepts them."""
    with hold_lock(access) as lock:
        keys = KeyList.parse(access.keys.read(API_KEYS))
        if keys.key(SERVICE_NAME + PREVIOUS):
            remedy = access.cluster.remedy("Once no client uses them, retire them", "key retire")
            raise CommandError("the keys from before the last rotation still work", remedies=[remedy])
        rollout = _prepare_restart(access, lock, keys)
        if not keys.key(OPERATOR_NAME + NEXT):
            keys = keys.staged(access.keys.read(CLIENT_KEY))
            _store(rollout, keys)
        rollout.restart_all(_step(keys))
        try:
            with open_api(access, keys.key(OPERATOR_NAME + NEXT)):
                pass
        except ApiError as error:
            rollout.finish()
            raise CommandError(
                f"the restarted nodes do not accept the new keys, so the old ones stay in use: {error}. "
                "Deploy the cluster again, then repeat this command"
            ) from None
        access.keys.write({CLIENT_KEY: keys.key(CLIENT_NAME + NEXT)})
        access.keys.write({API_KEYS: str(keys.promoted()), API_KEY: keys.key(SERVICE_NAME + NEXT)})
        rollout.finish()


def retire_keys(access: ClusterAccess) -> None:
    """Revoke the keys that `rotate_keys` replaced."""
    with hold_lock(access) as lock:
        keys = KeyList.parse(access.keys.read(API_KEYS))
        if keys.key(OPERATOR_NAME + NEXT):
            remedy = access.cluster.remedy("To finish it", "key rotate")
            raise CommandError("the last rotation was interrupted", remedies=[remedy])
        rollout = _prepare_restart(access, lock, keys)
        if keys.key(SERVICE_NAME + PREVIOUS):
            keys = keys.without(OPERATOR_NAME + PREVIOUS, CLIENT_NAME + PREVIOUS)
            _store(rollout, keys)
            rollout.restart_all(_step(keys))
            keys = keys.without(SERVICE_NAME + PREVIOUS)
            _store(rollout, keys)
        elif lock.progress.step != _step(keys):
            report("The secret store has no old keys. Restarting, in case a node still accepts one")
        rollout.restart_all(_step(keys))
        rollout.finish()


def _prepare_restart(access: ClusterAccess, lock: OperationLock, keys: KeyList) -> RollingRestart:
    probe = MembershipProbe(access, keys.key(OPERATOR_NAME))
    check_reach(probe)
    rollout = RollingRestart(access, lock, probe)
    rollout.require_healthy()  # A node that cannot start would leave the change of keys half done.
    return rollout


def _store(rollout: RollingRestart, keys: KeyList) -> None:
    rollout.lock.renew()
    rollout.access.keys.write({API_KEYS: str(keys)})


def _step(keys: KeyList) -> str:
    return hashlib.sha256(str(keys).encode()).hexdigest()[:12]
