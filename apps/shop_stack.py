#!/usr/bin/env python3
"""A complete stack: an Aether cluster with RDS PostgreSQL, a bucket and a sidecar.

Run `python apps/shop_stack.py`, then `terraform -chdir=cdktf.out/stacks/shop init` and `apply`. Before you destroy it,
apply it once with PROTECT=false in the environment.
"""

import os

from aether_infra.aws import FargateCluster, Network, SecurityGroup
from cdktf import App, TerraformOutput, TerraformStack
from cdktf_cdktf_provider_aws.db_instance import DbInstance
from cdktf_cdktf_provider_aws.db_subnet_group import DbSubnetGroup
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket

protect = os.environ.get("PROTECT") != "false"
app = App()
stack = TerraformStack(app, "shop")
AwsProvider(stack, "aws", region="us-west-2")
network = Network(stack, "network", zones=3)

database = DbInstance(
    stack,
    "database",
    engine="postgres",
    instance_class="db.t4g.micro",
    allocated_storage=20,
    storage_encrypted=True,
    db_name="shop",
    username="shop",
    # RDS rotates this password every seven days, and nodes read it only when they start. In production, give the
    # applications their own database user and secret.
    manage_master_user_password=True,
    db_subnet_group_name=DbSubnetGroup(stack, "database-subnets", subnet_ids=network.private_subnet_ids).name,
    vpc_security_group_ids=[
        SecurityGroup(stack, "database-access", name="shop-db", vpc_id=network.vpc_id).id
    ],
    backup_retention_period=7,
    deletion_protection=protect,
    skip_final_snapshot=not protect,
)
bucket = S3Bucket(stack, "invoices", bucket_prefix="shop-invoices-")

cluster = FargateCluster(
    stack,
    "shop",
    image="ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha",
    network=network,
    public=True,
    execute_command=True,  # the CLI tunnels to the management API through ECS Exec
    protect=protect,
    environment={"INVOICE_BUCKET": bucket.bucket},
    secrets={"DB_PASSWORD": f"{database.master_user_secret.get(0).secret_arn}:password::"},
    settings={
        "database": {
            "type": "POSTGRESQL",
            "name": "shop",
            "host": database.address,
            "port": 5432,
            "database": "shop",
            "username": "shop",
            "password": "${env:DB_PASSWORD}",
            "async_url": f"postgresql://{database.address}:5432/shop",
        }
    },
)
cluster.allow_to(database, 5432)
cluster.grant(["s3:GetObject", "s3:PutObject", "s3:ListBucket"], [bucket])
cluster.add_sidecar(
    "otel", image="public.ecr.aws/aws-observability/aws-otel-collector:v0.43.3", memory_mib=256
)
cluster.grant(["xray:PutTraceSegments", "xray:PutTelemetryRecords"], ["*"])

TerraformOutput(stack, "url", value=cluster.application_url)
app.synth()
