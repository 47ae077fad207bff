"""Reads the objects that `[cloud.kubernetes]` names in an existing cluster."""

from collections.abc import Iterator
from functools import partial

from aether_infra.kubernetes.config import KubernetesConfig
from aether_infra.kubernetes.remote.api_server import existing_kubectl
from aether_infra.remote.existing_resources import list_secrets
from aether_infra.remote.preflight import Lookup


def list_lookups(section: KubernetesConfig) -> Iterator[Lookup]:
    """Yield a lookup for each Secret. One is needed before the deployment only if the namespace exists before it."""
    read = partial(existing_kubectl(section).run, "get secret --output=name")
    names = [(section.path("image_pull_secrets"), each) for each in section.image_pull_secrets]
    for key, reference in list_secrets(section).items():
        names.append((key, reference.partition(":")[2].partition("/")[0]))
    for key, name in names:
        yield Lookup(key, name, partial(read, name), needed=section.namespace_only)
