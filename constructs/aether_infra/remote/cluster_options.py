"""Names a cluster on the command line."""

import os

from aether_infra.config.section import CloudSection


def section_options(section: CloudSection) -> list[str]:
    """Return the options that select a cloud's table, as far as it is not the default."""
    config = section.config
    options = []
    if config.source != (os.environ.get("AETHER_CONFIG") or "aether.toml"):
        options += ["-c", config.source]
    if section.cloud != config.cloud.provider:
        options += ["--cloud", section.cloud]
    return options
