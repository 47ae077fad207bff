"""Which pods the StatefulSet controller deletes in a rolling update, with the policy `Parallel`.

Both rules are in `updateStatefulSet`. The feature `MaxUnavailableStatefulSet`, which is on from 1.37, selects the new
one. The tests with a real control plane check each deletion against the rule of its version.

Source: https://github.com/kubernetes/kubernetes/blob/v1.37.0/pkg/controller/statefulset/stateful_set_control.go
"""

from collections.abc import Sequence

from core_pods import Pod


def old_controller(pods: Sequence[Pod], update_hash: str) -> list[Pod]:
    """The last outdated pod, if all later ones are ready."""
    for pod in reversed(pods):
        if pod.template.hash != update_hash:
            return [pod]
        if not pod.is_ready:
            break
    return []


def new_controller(pods: Sequence[Pod], update_hash: str) -> list[Pod]:
    """Every outdated pod that is not ready, or the last outdated one if all pods are ready."""
    outdated = [pod for pod in reversed(pods) if pod.template.hash != update_hash]
    if all(pod.is_ready for pod in pods):
        return outdated[:1]
    return [pod for pod in outdated if not pod.is_ready]
