# Prometheus alert rules for Aether clusters. Each target needs the label aether_cluster, with the name of its cluster.
#
# Clusters of the same name must differ in one of the labels namespace, cluster, environment, region and project_id.
# The rules cannot keep every label, because some differ between the nodes of one cluster, such as pod and zone.
groups:
  - name: aether
    rules:
      # A worker keeps the size that the cluster had when the worker started.
      - record: aether_infra:core_nodes
        expr: |
          max by (aether_cluster, namespace, cluster, environment, region, project_id) (aether_infra_core_nodes and aether_infra_core_node == 1)
      - record: aether_infra:quorum
        expr: |
          max by (aether_cluster, namespace, cluster, environment, region, project_id) (aether_infra_quorum and aether_infra_core_node == 1)
      # A supervisor that hangs leaves its last metrics behind, so they count only while they are recent.
      - record: aether_infra:core_node_joined
        expr: |
          (aether_infra_joined and aether_infra_core_node == 1)
          and time() - aether_infra_last_update_timestamp_seconds < 120
      # The core nodes that report that they have not joined. Each scrape job and each replica of Prometheus has its
      # own copy of a node's metrics.
      - record: aether_infra:core_nodes_not_joined
        expr: |
          max without (job) (
            sum without (instance) (
              max by (aether_cluster, namespace, cluster, environment, region, project_id, job, instance) (1 - aether_infra:core_node_joined)
            )
          )
      # The core nodes that a member of the cluster sees, limited by those that have not joined.
      # A node that only Prometheus cannot reach still counts.
      - record: aether_infra:core_nodes_available
        expr: |
          max by (aether_cluster, namespace, cluster, environment, region, project_id) (
            aether_infra_core_nodes_seen and aether_infra:core_node_joined == 1
          )
          <= (
            aether_infra:core_nodes
            - aether_infra:core_nodes_not_joined
          )
          or (
            aether_infra:core_nodes
            - aether_infra:core_nodes_not_joined
          ) and max by (aether_cluster, namespace, cluster, environment, region, project_id) (aether_infra:core_node_joined) == 1
      # Failures that the cluster can still tolerate. It is negative or absent without a quorum.
      - record: aether_infra:core_nodes_spare
        expr: |
          aether_infra:core_nodes_available
          - aether_infra:quorum
      # The core nodes that serve old metrics, which say nothing about the quorum.
      - record: aether_infra:core_nodes_stale
        expr: |
          max without (job) (
            sum without (instance) (
              max by (aether_cluster, namespace, cluster, environment, region, project_id, job, instance) (
                aether_infra_core_node unless aether_infra:core_node_joined
              )
            )
          )
      - record: aether_infra:problem
        expr: |
          aether_infra_problem == 1
          and ignoring (cause) time() - aether_infra_last_update_timestamp_seconds < 120

      # Service discovery forgets stopped nodes, so a cluster also counts for an hour after its last metrics.
      - alert: AetherQuorumLost
        expr: |
          (
            group by (aether_cluster, namespace, cluster, environment, region, project_id) (up{aether_cluster!=""})
            or group by (aether_cluster, namespace, cluster, environment, region, project_id) (last_over_time(aether_infra_quorum[1h]))
          )
          unless aether_infra:core_nodes_spare >= 0
          unless (
            aether_infra:core_nodes_stale
            >= aether_infra:quorum
            unless aether_infra:core_nodes_spare
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.aether_cluster }} has no quorum, or none of its core nodes can be scraped"
          description: Run aether-infra status to see which core nodes are down, and why. Standalone workers keep serving, so do not restart them.
      # A rolling update stops the next core node as soon as one has joined, so each join starts the time again.
      - alert: AetherQuorumAtRisk
        expr: |
          aether_infra:core_nodes_spare == 0
          unless group by (aether_cluster, namespace, cluster, environment, region, project_id) (
            aether_infra:core_node_joined == 1 unless aether_infra:core_node_joined offset 90s == 1
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.aether_cluster }} loses its quorum if one more core node fails"
          description: Run aether-infra status, and repair the missing core node before you deploy or restart anything.
      - alert: AetherWritesFailing
        expr: |
          group by (aether_cluster, namespace, cluster, environment, region, project_id) (
            aether_infra_writes_failing == 1 and aether_infra:core_node_joined
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.aether_cluster }} does not accept writes, so no instance can start or move"
          description: The nodes restart one at a time to recover. If that does not help, aether-infra status names the next step.
      - alert: AetherApplicationMissing
        expr: |
          max by (aether_cluster, namespace, cluster, environment, region, project_id, application) (
            aether_infra_application_running and ignoring (application) aether_infra:core_node_joined == 1
          ) == 0
          and ignoring (application) aether_infra:core_nodes_spare >= 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.application }} does not run on the core nodes of {{ $labels.aether_cluster }}"
          description: Run aether-infra app list and aether-infra logs to see which slice does not start.
      - alert: AetherCoreNodesSaturated
        expr: |
          avg by (aether_cluster, namespace, cluster, environment, region, project_id) (
            aether_infra_cpu_utilization and aether_infra:core_node_joined == 1
          ) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The core nodes of {{ $labels.aether_cluster }} are saturated"
          description: Add standalone workers with worker_mode and max_nodes, or give each node more vCPUs. See aether-infra docs scale.
      - alert: AetherStorageUnwritable
        expr: aether_infra_storage_writable == 0 unless ignoring (cause) aether_infra:problem{cause="data-hung"}
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.aether_cluster }} cannot write to /data"
          description: The node cannot save applications for the next restart. Free or enlarge its volume.

      # Load moves between the nodes, and they share a name server, so the next four alerts are about the whole cluster.
      - alert: AetherOverloaded
        expr: |
          group by (aether_cluster, namespace, cluster, environment, region, project_id, cause) (
            aether_infra:problem{cause="overloaded"}
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.aether_cluster }} is overloaded, so requests queue for CPU"
          description: Reduce the load, or add capacity. See aether-infra docs scale.
      - alert: AetherSheddingLoad
        expr: |
          group by (aether_cluster, namespace, cluster, environment, region, project_id, cause) (
            aether_infra:problem{cause="shedding"}
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.aether_cluster }} rejects requests that it cannot serve in time"
          description: Add capacity, or find out what the requests wait for. See aether-infra docs scale.
      - alert: AetherApplicationPortBlocked
        expr: |
          group by (aether_cluster, namespace, cluster, environment, region, project_id, cause) (
            aether_infra:problem{cause="application-port"}
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Slices block the application port of {{ $labels.aether_cluster }}"
          description: Reduce the load, or roll back the application that blocks. aether-infra status names the nodes.
      - alert: AetherDnsFailing
        expr: |
          group by (aether_cluster, namespace, cluster, environment, region, project_id, cause) (
            aether_infra:problem{cause="dns"}
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "DNS does not resolve the core nodes of {{ $labels.aether_cluster }}"
          description: Repair the name server or the private zone. Until then, a node that restarts cannot rejoin.
      - alert: AetherManagementPortBlocked
        expr: aether_infra:problem{cause="management-port"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The management port of {{ $labels.instance }} of {{ $labels.aether_cluster }} does not respond"
          description: If the node is short of CPU, reduce the load.
      - alert: AetherStorageHung
        expr: aether_infra:problem{cause="data-hung"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "/data does not respond on {{ $labels.instance }} of {{ $labels.aether_cluster }}"
          description: The node cannot save applications. Check its volume or file system, and the network path to it.
      - alert: AetherStateLost
        expr: aether_infra:problem{cause="lost-state"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.aether_cluster }} lacks part of the cluster's state"
          description: Restart no other node, because it could copy the loss. Run aether-infra status for the remedy.
      - alert: AetherTmpFull
        expr: aether_infra:problem{cause="tmp-full"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "/tmp is full on {{ $labels.instance }} of {{ $labels.aether_cluster }}, so deployments fail"
          description: Run aether-infra restart --all, and check whether an application writes there.
      - alert: AetherNodeNotServing
        expr: aether_infra:problem{cause="not-serving"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.aether_cluster }} has joined, but is out of the load balancer"
          description: Run aether-infra logs --level warn to see why.
      - alert: AetherHeapNearlyFull
        expr: aether_infra:problem{cause="heap"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Over 80% of the heap of {{ $labels.instance }} of {{ $labels.aether_cluster }} stays in use"
          description: Aether leaks heap with every deployment. Run aether-infra restart --all, or give the nodes more memory.
      - alert: AetherMetricsAgentFailing
        expr: aether_infra:problem{cause="metrics-agent"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The metrics agent has no effect on {{ $labels.instance }} of {{ $labels.aether_cluster }}"
          description: A few releases of an application can fill the heap. Run aether-infra logs to see why.
      - alert: AetherClusterPortOpen
        expr: aether_infra:problem{cause="open-port"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.aether_cluster }} admits nodes without the cluster's secret"
          description: That is expected during an upgrade or a change of the secret. Finish the update of all nodes.
      - alert: AetherWorkerBehind
        expr: aether_infra:problem{cause="behind"} unless ignoring (cause) aether_infra_serving == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The worker {{ $labels.instance }} of {{ $labels.aether_cluster }} serves, but not the deployed versions"
          description: Run aether-infra logs --level warn to see why. Fix the cause, or roll back the application.
      # Without a quorum, every worker has this problem, and AetherQuorumLost names the cause.
      - alert: AetherWorkerCutOff
        expr: |
          aether_infra:problem{cause="no-record"}
          and on (aether_cluster, namespace, cluster, environment, region, project_id) aether_infra:core_nodes_spare >= 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The worker {{ $labels.instance }} of {{ $labels.aether_cluster }} cannot read the list of applications"
          description: Check its route to the core nodes. If you have changed a key or the secret, restart it.
      - alert: AetherWorkerAgentFailing
        expr: aether_infra:problem{cause="standalone-agent"}
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The worker {{ $labels.instance }} of {{ $labels.aether_cluster }} cannot run applications by itself"
          description: It gets no traffic. Use an image with Aether 1.0.0-alpha. aether-infra status has the cause.
      # A worker that cannot start an application keeps restarting, so it has no problem that lasts, and gaps in its metrics.
      - alert: AetherWorkerNotStarting
        expr: |
          (max_over_time(aether_infra_joined[6m]) == 0 and last_over_time(aether_infra_worker_generation[6m]))
          unless ignoring (cause) aether_infra:problem{cause=~"no-record|standalone-agent"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The worker {{ $labels.instance }} of {{ $labels.aether_cluster }} does not start its applications"
          description: Run aether-infra status to see why. A database may have reached its limit of connections.
      # It is critical, because no other alert can see a node whose metrics are stale.
      - alert: AetherSupervisorFailing
        expr: |
          max without (cause) (aether_infra:problem{cause="supervisor"})
          or timestamp(aether_infra_last_update_timestamp_seconds) - aether_infra_last_update_timestamp_seconds > 60
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The supervisor of {{ $labels.instance }} of {{ $labels.aether_cluster }} hangs, or one of its processes has exited"
          description: Run aether-infra logs --level warn. If the supervisor does not recover, restart the node.
