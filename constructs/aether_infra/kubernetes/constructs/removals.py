"""Warns about the defaults that an argument such as `pod` removes, although the pods depend on them."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from aether_infra.kubernetes.constructs.blocks import find_blocks, merge_blocks

NOT_ADMITTED: Final = "a namespace with the Pod Security level restricted rejects the pods"
POD_DEFAULTS: Final = {
    "security_context.run_as_user": "the pods start only if the platform or the image sets a numeric user",
    "security_context.seccomp_profile": NOT_ADMITTED,
}
"""The consequence of removing each default of a pod."""
CONTAINER_DEFAULTS: Final = {
    "security_context.capabilities.drop": NOT_ADMITTED,
    "readiness_probe": "a pod gets requests, and an update continues, before the pod is ready",
    "lifecycle.pre_stop": "a pod stops while load balancers still send it requests",
    "resources.requests": "Kubernetes may not reserve what a pod needs",
    "resources.limits": "a pod can use all the memory of its host",
}
"""The same for a container."""


def find_removals(argument: str, defaults: Mapping[str, Any], pod: Mapping[str, Any] | None) -> Iterator[str]:
    """Yield a warning for each such default that `pod` removes from our `spec`."""
    if pod and pod.get("security_context") in ({}, [], [{}]):
        yield (
            f"{argument} has an empty security_context, which has no effect, because the pods need ours to start. "
            "To let the platform assign the user, pass run_as_user=None to AetherWorkload"
        )
    merged = merge_blocks(defaults, pod)
    yield from _compare(argument, defaults, merged, POD_DEFAULTS)
    for own, container in zip(defaults["container"], find_blocks(merged, "container"), strict=False):
        yield from _compare(argument, own, container, CONTAINER_DEFAULTS)


def _compare(
    argument: str, before: Mapping[str, Any], after: Mapping[str, Any], consequences: Mapping[str, str]
) -> Iterator[str]:
    for path, consequence in consequences.items():
        if _is_set(before, path) and not _is_set(after, path):
            yield f"{argument} removes {path}, so {consequence}. To keep it, omit the empty value"


def _is_set(block: Mapping[str, Any], path: str) -> bool:
    *parents, name = path.split(".")
    return any(each.get(name) not in (None, {}, [], [{}]) for each in find_blocks(block, *parents))
