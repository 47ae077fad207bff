"""The lookups with which `doctor --account` finds the store of the Terraform state. It can be on any cloud."""

from collections.abc import Iterator, Mapping
from typing import Any

from aether_infra.aws.remote.cli import AWS
from aether_infra.azure.remote.access import AZ
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.stack_state import state_settings
from aether_infra.gcp.remote.access import GCLOUD
from aether_infra.remote.preflight import Lookup


def list_state_lookups(config: AetherConfig) -> Iterator[Lookup]:
    """Yield the lookups for the state of each stack, on the backends of AWS, Google Cloud and Azure."""
    look_up = {"s3": _look_up_s3, "gcs": _look_up_gcs, "azurerm": _look_up_azure}.get(
        config.cloud.state.backend
    )
    found: dict[tuple[str, str], Lookup] = {}
    for cloud, section in config.sections.items():
        for part in section.stack_suffixes:
            for each in look_up(state_settings(config, cloud, part)) if look_up else ():
                found.setdefault((each.key, each.value), each)
    yield from found.values()


def _look_up_s3(settings: Mapping[str, Any]) -> Iterator[Lookup]:
    given = {name: settings.get(name) for name in ("region", "profile")}
    aws = AWS.bind(*(f"--{name}={value}" for name, value in given.items() if value))
    endpoints = settings.get("endpoints")
    endpoint = endpoints.get("s3") if isinstance(endpoints, dict) else settings.get("endpoint")
    s3 = aws.bind(f"--endpoint-url={endpoint}") if endpoint else aws
    bucket = str(settings["bucket"])

    def has_bucket() -> bool:
        s3.run("s3api head-bucket --bucket", bucket)
        return True

    yield Lookup("cloud.state.bucket", bucket, has_bucket)
    # Unlike that of a bucket, the name of a table means something else in the account of an assumed role.
    if (table := settings.get("dynamodb_table")) and not (endpoint or "assume_role" in settings):
        command = "dynamodb describe-table --table-name"
        yield Lookup("cloud.state.dynamodb_table", table, lambda: aws.query(command, table))


def _look_up_gcs(settings: Mapping[str, Any]) -> Iterator[Lookup]:
    bucket = str(settings["bucket"])
    yield Lookup(
        "cloud.state.bucket", bucket, lambda: GCLOUD.query("storage buckets describe", f"gs://{bucket}")
    )


def _look_up_azure(settings: Mapping[str, Any]) -> Iterator[Lookup]:
    """Use only global names, because the storage account can be in any subscription."""
    account, container = str(settings["storage_account_name"]), str(settings["container_name"])

    def has_account() -> bool:
        return bool(AZ.query("storage account check-name --name", account).get("reason") == "AlreadyExists")

    def has_container() -> bool:
        command = "storage container exists --auth-mode login --account-name"
        return bool(AZ.query(command, account, "--name", container)["exists"])

    yield Lookup("cloud.state.storage_account_name", account, has_account)
    yield Lookup("cloud.state.container_name", container, has_container)
