"""The registry of clouds. `docs/how-to/add-a-cloud.md` describes how to add one."""

from collections.abc import Mapping
from functools import partial
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, Final, Literal

from attrs import frozen

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.load import SectionClasses, load_text
from aether_infra.config.syntax import read_text
from aether_infra.errors import MissingExtraError

CLASS_MODULES: Final = {
    "config": "config",
    "preflight": "remote.preflight",
    "stack": "constructs.stack",
    "workload": "constructs.workload",
}
"""Where a cloud's package keeps each of the classes that other packages look up."""


@frozen
class CloudEntry:
    """A cloud. Its modules are imported on demand, so unused clouds cost no startup time."""

    name: str
    """The name of its table in `aether.toml`, and of its package."""
    title: str
    """Its display name."""
    has_infrastructure: bool = True
    """Whether it has an infrastructure stack. An existing Kubernetes cluster only has a workload stack."""

    @property
    def extra(self) -> str:
        """The extra of this package that its stacks need."""
        return self.name if self.has_infrastructure else "workload"

    def load_module(self, module: str, extra: str = "") -> ModuleType:
        """Import a module of the cloud's package.

        Raises:
            MissingExtraError: `extra` is not installed.
        """
        try:
            return import_module(f"aether_infra.{self.name}.{module}")
        except ModuleNotFoundError as error:
            if not extra or (error.name or "").startswith("aether_infra"):
                raise
            raise MissingExtraError(extra, error.name or module) from error

    def load_class(self, kind: Literal["config", "preflight", "stack", "workload"], extra: str = "") -> Any:
        """Import the class that is named after the cloud and its kind, such as `AwsStack`."""
        module = self.load_module(CLASS_MODULES[kind], extra)
        return getattr(module, f"{self.name.capitalize()}{kind.capitalize()}")


CLOUDS: Final[Mapping[str, CloudEntry]] = {
    cloud.name: cloud
    for cloud in (
        CloudEntry("aws", "Amazon Web Services"),
        CloudEntry("gcp", "Google Cloud"),
        CloudEntry("azure", "Microsoft Azure"),
        CloudEntry("digitalocean", "DigitalOcean"),
        CloudEntry("oracle", "Oracle Cloud"),
        CloudEntry("kubernetes", "an existing Kubernetes cluster", has_infrastructure=False),
    )
}
"""All clouds, by name."""
SECTIONS: Final[SectionClasses] = {
    name: partial(cloud.load_class, "config") for name, cloud in CLOUDS.items()
}
"""Maps each cloud to a function that imports the class of its table, so that `config/` need not import the clouds."""


def load_config(path: str | Path, *, safeguards: bool = True) -> AetherConfig:
    """Load an `aether.toml`. `safeguards=False` accepts unsafe settings, for a program that deploys nothing.

    Raises:
        ConfigError: the file is invalid. The error lists every problem.
    """
    return load_text(read_text(path), SECTIONS, source=str(path), safeguards=safeguards)


load_config_text = partial(load_text, sections=SECTIONS)
"""Load an `aether.toml` from a string. See `load_text`."""
