"""Every released class, method and argument of `aether_infra.kubernetes` can be used, and reaches the stack."""

import pytest
from api_program import CLUSTER_ARGUMENTS, Program
from cdktf import TerraformOutput

from aether_infra import kubernetes


@pytest.mark.further
def test_kubernetes() -> None:
    program = Program("kubernetes")
    program.add(kubernetes.KubernetesProvider, alias="staging", config_context="staging-context")
    workload = add_workload(program)
    program.call(
        workload.add_sidecar,
        "collector",
        image="otel/collector:1",
        command=["--config=env:CONFIG"],
        environment={"CONFIG": "receivers-1"},
        secrets={"TOKEN": "collector/token"},
        memory_mib=333,
        port=[{"container_port": 4317}],
    )
    program.call(workload.add_sidecar, "proxy", image="proxy:1", resources={"limits": {"cpu": "101m"}})
    program.call(workload.allow, "health", ["192.0.2.16/28"], name="probes")
    program.call(workload.allow_namespaces, "ingress-controller")
    program.call(workload.grant, ["deletecollection"], ["cronjobs"], api_group="batch", names=["nightly"])
    program.call(
        workload.expose,
        "application",
        ["192.0.2.32/28"],
        annotations={"example.com/scheme": "internal-scheme"},
        service_port=8301,
        node_port=30302,
        load_balancer_class="example.com/balancer",
    )
    use_resources(program, workload)
    program.add_from_cluster(
        kubernetes.AetherWorkload, "second", namespace="second", namespace_only=True, data_volume_gib=445
    )
    program.check("kubernetes", indirect=["AetherWorkload(secrets)", "AetherWorkload.add_sidecar(secrets)"])


def add_workload(program: Program) -> kubernetes.AetherWorkload:
    stored_secrets = program.call(
        kubernetes.StoredSecrets,
        provider="vault",
        parameters={"vaultAddress": "https://vault.example.com"},
        objects={"API_TOKEN": "api-token-object"},
    )
    return program.add(
        kubernetes.AetherWorkload,
        name="pods",
        heap_mib=1111,
        namespace="shop-pods",
        zones=3,
        single_host=False,
        rollout_gate=True,
        resources={"requests": {"cpu": "901m", "memory": "3001Mi"}, "limits": {"memory": "3001Mi"}},
        pod=program.call(kubernetes.on_pool, "core-pool"),
        worker_pod={"runtime_class_name": "worker-runtime"},
        pod_labels={"team": "label-value"},
        pod_annotations={"example.com/pod": "pod-annotation"},
        run_as_user=1234,
        service_account_annotations={"example.com/account": "account-annotation"},
        secrets={"DB_PASSWORD": "database/password"},
        stored_secrets=stored_secrets,
        storage_class="fast-disks",
        data_volume_gib=444,
        autoscaler=True,
        cpu_target_millicores=601,
        scale_out_seconds=187,
        scale_in_seconds=588,
        drain_seconds=37,
        stop_seconds=189,
        tags={"cost-center": "tag-value"},
        **CLUSTER_ARGUMENTS,
    )


def use_resources(program: Program, workload: kubernetes.AetherWorkload) -> None:
    flags = program.add(
        kubernetes.KubernetesResource,
        "config_map_v1",
        name="feature-flags",
        namespace="shop-pods",
        labels={"team": "flags-label"},
        annotations={"example.com/flags": "flags-annotation"},
        lifecycle={"ignore_changes": ["binary_data"]},
        depends_on=[workload],
        data={"checkout": "flag-value", "comment": "no effect"},
    )
    program.add(kubernetes.KubernetesResource, "namespace_v1", name="optional", count=1)
    TerraformOutput(
        program.stack, "digest", value=program.call(flags.digest, "revision-2", without=["comment"])
    )
    spec = {"template": {"metadata": {"annotations": {}}, "spec": {"container": [{"name": "reports"}]}}}
    reports = program.add(kubernetes.KubernetesResource, "deployment_v1", name="reports", spec=spec)
    program.call(workload.restart_on_new_keys, reports)
