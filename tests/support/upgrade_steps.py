"""Edits the `aether.toml` of an earlier release as the changelog's upgrade steps say."""

import tomllib

import tomli_w
from packaging.version import Version

from aether_infra.clouds import load_config_text

LATEST_IN_REGISTRY = "123456789012.dkr.ecr.{region}.amazonaws.com/{name}-node:latest"
"""The former default image on AWS."""


def follow_upgrade_steps(config: str, version: str) -> str:
    """Follow the steps of every release after `version`."""
    if Version(version) < Version("0.15.0"):
        config = _upgrade_to_0_15(config)
    return config


def _upgrade_to_0_15(config: str) -> str:
    """Make the choices that keep the cluster's clients and its image, and close a management API that lacks TLS."""
    tables = tomllib.loads(config)
    [section] = load_config_text(config, safeguards=False).sections.values()
    cloud, exposure = tables["cloud"], section.exposure
    if section.is_closed_by_default or exposure.list_unencrypted_clients("allowed_cidrs"):
        cloud[section.cloud]["plain_http"] = True
    if exposure.list_unencrypted_clients("management_cidrs"):
        del cloud[section.cloud]["management_cidrs"]
    if section.cloud == "aws":
        cloud.setdefault(
            "image", LATEST_IN_REGISTRY.format(region=section.region, name=section.config.cluster.name)
        )
    return tomli_w.dumps(tables)
