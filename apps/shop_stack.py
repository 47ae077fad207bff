#!/usr/bin/env python3
"""A complete stack: an Aether cluster with RDS PostgreSQL, a bucket and a sidecar.

The host name needs a delegated public zone in Route 53. Then:

    python apps/shop_stack.py
    terraform -chdir=cdktf.out/stacks/shop init
    terraform -chdir=cdktf.out/stacks/shop apply -var host_name=shop.example.com

Before you destroy the stack, synthesize and apply it once with PROTECT=false in the environment.
"""

import os

from aether_infra.aws import Database, Domain, FargateCluster, Network
from cdktf import App, TerraformOutput, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket

protect = os.environ.get("PROTECT") != "false"
app = App()
stack = TerraformStack(app, "shop")
AwsProvider(stack, "aws", region="us-west-2")
host_name = TerraformVariable(stack, "host_name", type="string", description="Where the shop serves HTTPS")
network = Network(stack, "network", zones=3)
database = Database(stack, "database", name="shop", network=network, protect=protect)
bucket = S3Bucket(stack, "invoices", bucket_prefix="shop-invoices-")

cluster = FargateCluster(
    stack,
    "shop",
    image="ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha",
    network=network,
    database=database,
    public=True,
    host_name=Domain(stack, "domain", name=host_name.string_value),
    execute_command=True,  # the CLI tunnels to the management API through ECS Exec
    protect=protect,
    environment={"INVOICE_BUCKET": bucket.bucket},
)
cluster.grant(["s3:GetObject", "s3:PutObject", "s3:ListBucket"], [bucket])
cluster.add_sidecar(
    "otel", image="public.ecr.aws/aws-observability/aws-otel-collector:v0.43.3", memory_mib=256
)
cluster.grant(["xray:PutTraceSegments", "xray:PutTelemetryRecords"], ["*"])

TerraformOutput(stack, "url", value=cluster.application_url)
app.synth()
