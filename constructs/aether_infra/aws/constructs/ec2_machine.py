"""The boot scripts of an EC2 instance that runs a node."""

from collections.abc import Mapping
from typing import Final

from constructs import Construct

from aether_infra.aws.constructs.account import region
from aether_infra.aws.constructs.bundle import StoredBundle
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.secrets import NodeSecrets
from aether_infra.aws.regions import ECR_REGION
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.machine import Machine
from aether_infra.cluster.scripts import read_script, render_template, strip_comments
from aether_infra.cluster.secrets_script import PRINT_VARIABLE, own_variables
from aether_infra.config.cloud import ShutdownConfig
from aether_infra.terraform.unknown_maps import split_map
from aether_infra.terraform.user_data import describe_node_vm, read_unknown_secrets

READ_METADATA: Final = render_template("aws/deployed/metadata.sh.in")
CORE_NODE_ID: Final = READ_METADATA + render_template("aws/deployed/core-node-id.sh.in")
WORKER_NODE_ID: Final = READ_METADATA + render_template("aws/deployed/worker-node-id.sh.in")
LOG_IN: Final = render_template("aws/deployed/log-in.sh.in", ecr_region=ECR_REGION)


def describe_machine(
    scope: Construct,
    cluster: AetherCluster,
    *,
    image: str,
    peers: str,
    secrets: NodeSecrets,
    bundle: StoredBundle,
    logs: Logs,
    shutdown: ShutdownConfig,
) -> Machine:
    """Describe a worker's instance. A core node's instance also needs a `data_device` and `CORE_NODE_ID`."""
    return describe_node_vm(
        scope,
        cluster,
        image=image,
        peers=peers,
        bundle_script=render_template(
            "aws/deployed/print-bundle.sh.in",
            region=region(scope),
            bucket=bundle.bucket,
            key=bundle.key,
            version=bundle.add_version(),
        ),
        packages=["docker"],
        stop_timeout_seconds=shutdown.stop_timeout_seconds,
        login_script=LOG_IN,
        secrets_script=_secrets_script(secrets.references, region(scope)),
        host_script=WORKER_NODE_ID,
        log_driver="awslogs",
        log_options=[
            f"awslogs-region={region(scope)}",
            f"awslogs-group={logs.name}",
            "tag={{.Hostname}}/{{.ID}}",
        ],
    )


def _secrets_script(references: Mapping[str, str], default_region: str) -> str:
    references, unknown = split_map(references)
    script = strip_comments(read_script("read-secrets.sh", "aether_infra.aws.deployed"))
    multiline = own_variables(references)  # a user's secret, such as a certificate, can span several lines
    lines = [f"secret {name} '{arn}'" for name, arn in sorted(references.items()) if name not in multiline]
    lines += [PRINT_VARIABLE] if multiline else []
    for name in multiline:
        lines += [f"line=$(secret {name} '{references[name]}'; echo .)", 'print_variable "${line%?.}"']
    known = "\n".join([script, f"export AWS_DEFAULT_REGION={default_region}", *lines])
    return known + read_unknown_secrets(unknown, "secret _ {} | tail -c +3 | head -c -1")
