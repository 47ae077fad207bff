"""The connection to a Kubernetes API server through kubectl, and the objects that it returns."""

import os
import re
import shlex
from collections.abc import Callable
from contextlib import ExitStack
from functools import cached_property
from pathlib import Path
from typing import Final

from attrs import field, frozen

from aether_infra.config.home import expand_home
from aether_infra.kubernetes.config import KubernetesConfig
from aether_infra.remote.cli_output import parse, read
from aether_infra.remote.cluster_identity import Identity
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, Executable, private_file

KUBECTL: Final = Executable("kubectl", "https://kubernetes.io/docs/tasks/tools/")
INSTANCE: Final = "app.kubernetes.io/instance"


@frozen
class Owner:
    """An owner reference."""

    kind: str


@frozen
class Metadata:
    """The metadata of an object."""

    name: str = ""
    namespace: str = ""
    uid: str = ""
    resource_version: str = ""
    deletion_timestamp: str = ""
    labels: dict[str, str] = field(factory=dict)
    owner_references: list[Owner] = field(factory=list)


@frozen
class KubernetesObject:
    """An object of any kind."""

    metadata: Metadata


@frozen
class ManagedKubernetes:
    """A cloud's Kubernetes service. Commands use a temporary kubeconfig, regardless of the current context."""

    account: Identity
    write_kubeconfig: Callable[[str], None]
    """Writes the kubeconfig to a file, with the cloud CLI."""


def kubeconfig_files(section: KubernetesConfig) -> list[Path]:
    """Return the kubeconfig files that Terraform reads. It resolves relative paths from the stack's directory."""
    stack = Path(os.environ.get("CDKTF_OUTDIR") or "cdktf.out", "stacks", "kubernetes-workload")
    return [(stack / expand_home(path)).resolve() for path in section.kubeconfig_paths]


def existing_kubectl(section: KubernetesConfig) -> Executable:
    """Return kubectl with the same kubeconfig and context that Terraform uses."""
    files = kubeconfig_files(section)
    # The flag takes one file. Multiple files can only come from $KUBECONFIG, which kubectl reads itself.
    options = [f"--kubeconfig={files[0]}"] if len(files) == 1 else []
    options += [f"--context={section.effective_context}"] if section.effective_context else []
    return KUBECTL.bind(f"--namespace={section.namespace}", *options)


def _read_context(kubectl: Executable) -> tuple[str, str]:
    """Return the name and the API server of the context that kubectl uses."""
    try:
        view = kubectl.query("config view --minify")
    except AccessError as error:
        if "current-context must exist" not in str(error):
            raise
        raise AccessError(f"the kubeconfig is missing or has no current context ({error})") from None
    return view["contexts"][0]["name"], view["clusters"][0]["cluster"]["server"]


def describe_context(kubectl: Executable) -> str:
    """Describe the context and API server that kubectl connects to."""
    return "context {} ({})".format(*_read_context(kubectl))


class KubernetesApi:
    """The namespace of one cluster."""

    def __init__(self, cluster: DeployedCluster, managed: ManagedKubernetes | None = None) -> None:
        self.cluster = cluster
        self.managed = managed
        self.cleanup = ExitStack()

    @cached_property
    def kubectl(self) -> Executable:
        """The kubectl for this cluster. A team's own stack on an existing cluster uses the current context."""
        namespace = f"--namespace={self.cluster.namespace}"
        if self.managed:
            file = self.cleanup.enter_context(private_file(""))
            Path(file).unlink()  # the cloud CLIs would try to merge into an existing file
            self.managed.write_kubeconfig(file)
            return KUBECTL.bind(f"--kubeconfig={file}", namespace)
        if isinstance(self.cluster.section, KubernetesConfig):
            return existing_kubectl(self.cluster.section)
        return KUBECTL.bind(namespace)

    def command(self, *words: str) -> str:
        """Return a line for the operator's shell. For a managed cluster, it uses the current context."""
        options = [f"--namespace={self.cluster.namespace}"] if self.managed else self.kubectl.options
        return shlex.join([KUBECTL.name, *dict.fromkeys(options), *words])

    def locate(self) -> str:
        """Describe where kubectl acts, and pin the context, so that `use-context` cannot redirect the command."""
        namespace = self.cluster.namespace
        if self.managed:
            return (
                f"namespace {namespace} of its Kubernetes cluster in {self.managed.account.verify_account()}"
            )
        name, server = _read_context(self.kubectl)
        self.kubectl = self.kubectl.bind(f"--context={name}")
        return f"namespace {namespace} of context {name} ({server})"

    def get[T](self, type_: type[T], kind: str, name: str, namespace: str = "") -> T | None:
        """Read an object; None if it does not exist."""
        kubectl = self.kubectl.bind(f"--namespace={namespace}") if namespace else self.kubectl
        found = kubectl.query(f"get {kind} --ignore-not-found", name)
        return parse(type_, found, f"kubectl get {kind}") if found else None

    def find[T](self, type_: type[list[T]], kind: str, selector: str) -> list[T]:
        """List the objects that match a label selector."""
        return read(self.kubectl, type_, f"get {kind} --selector={selector}", at="items")

    def recorded_objects(self) -> list[tuple[str, Metadata]]:
        """Return the kind and the metadata of each Kubernetes object in the state."""
        return [
            (re.sub(r"^kubernetes_|_v\d+$|_", "", type_), parse(Metadata, metadata, "Terraform"))
            for type_, found in self.cluster.resources
            if type_.startswith("kubernetes_")
            for metadata in found.get("metadata") or ()
            if metadata.get("uid")
        ]
