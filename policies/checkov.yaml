# Scan the synthesized stacks: checkov --config-file policies/checkov.yaml --directory cdktf.out
#
# The production examples, and the buckets of the VMs' bundles, pass every check except those below.
# You need only the sections for your platform.
# tests/integration/checkov fails if an entry is missing, has no reason, or is no longer needed.
framework: [terraform_json]
skip-download: true
skip-path: ['cdk\.tf\.json$'] # checkov cannot parse its `moved` blocks, and scans the copy in scan/ instead
skip-check:
  # AWS: the load balancer, its access log bucket, and the bucket with the nodes' bundle
  - CKV_AWS_260 # port 80 only redirects to HTTPS
  - CKV2_AWS_76 # you supply the web ACL, so its rules are not in the stack
  - CKV_AWS_145 # load balancers can write logs only to buckets with S3-managed encryption, and the bundle is no secret
  - CKV_AWS_18 # one bucket is itself a log destination, and the other has only the bundle
  - CKV_AWS_21 # log files are written once and then expire
  - CKV_AWS_144 # to replicate the logs, set access_logs_bucket to your own bucket; every apply can upload the bundle again
  - CKV2_AWS_61 # no version of the bundle may expire, because an old task or instance can need it to start
  - CKV2_AWS_62 # nothing in the stack consumes bucket events

  # AWS Fargate: the rollout gate's Lambda function, and the API keys
  - CKV_AWS_50 # the function only polls ECS, and logs each result
  - CKV_AWS_115 # new accounts have no concurrency to reserve
  - CKV_AWS_116 # Terraform reports a failed rollout, and alarms report the unhealthy nodes that block a task retirement
  - CKV_AWS_117 # the function calls only public AWS APIs
  - CKV_AWS_173 # its environment has no secrets
  - CKV_AWS_272 # its code is part of the synthesized stack that you review
  - CKV2_AWS_57 # nodes read keys only at startup, so rotate them with `aether-infra key rotate`

  # AWS RDS
  - CKV_AWS_118 # enhanced monitoring needs an IAM role, and is billed; CloudWatch has the instance's basic metrics
  - CKV_AWS_129 # RDS keeps the server's log itself, and an exported log group would outlive the cluster
  - CKV_AWS_161 # Aether's drivers cannot renew the tokens of IAM authentication
  - CKV_AWS_353 # Performance Insights records the statements, which can contain your users' data
  - CKV2_AWS_30 # so does query logging

  # AWS EKS
  - CKV_AWS_39 # the example enables the public endpoint for authorized_cidrs only
  - CKV2_AWS_15 # a lost quorum fails every health check, and replacing instances would not restore it

  # Azure: these need services that your organization provides
  - CKV_AZURE_115 # a private API server needs private connectivity for the deploying principal
  - CKV_AZURE_139 # so does a private registry
  - CKV_AZURE_116 # the policy add-on needs your policy assignments
  - CKV_AZURE_117 # needs your disk encryption set
  - CKV_AZURE_166 # quarantine needs your scanner to approve each image

  # Azure: other checks
  - CKV_AZURE_164 # new registries cannot enable Docker Content Trust since 2026-05-31
  - CKV_AZURE_165 # a cluster runs in one region, so a registry replica would be unused
  - CKV_AZURE_226 # the example's VM size has no local disk; where a size has enough, AKS defaults to ephemeral OS disks
  - CKV_AZURE_233 # registries are zone-redundant without this argument, and changing it would replace them

  # Google Cloud
  - CKV_GCP_21 # the provider's default labels apply, which checkov does not see
  - CKV_GCP_62 # the VMs' bucket has only the bundle, which is no secret, so it needs no access logs
  - CKV_GCP_65 # needs your Google Workspace group
  - CKV_GCP_66 # needs your attestation policy
  - CKV_GCP_78 # each bundle is named by its digest and never overwritten, so versions would add nothing

  # Oracle Cloud
  - CKV_OCI_7 # nothing consumes the events of the VMs' bucket, which has only the bundle
  - CKV_OCI_9 # the bundle is no secret, so it needs no key of your own
  - CKV_OCI_21 # the rules are stateful, so that return traffic needs no open ephemeral ports
  - CKV2_OCI_2 # it flags ICMP rules and rules between security groups; no rule opens port 3389 to the internet
  - CKV2_OCI_6 # Kubernetes 1.25 removed pod security policies

  # Kubernetes workloads, on every cloud
  - CKV_K8S_8 # the node supervisor restarts Aether; a probe would restart all workers when the quorum is lost
  - CKV_K8S_15 # images are pinned, and pods must be able to restart while the registry is down
  - CKV_K8S_43 # add-on images are pinned by version; cloud.image accepts a digest
