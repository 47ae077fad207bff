#!/bin/bash
# host.sh NAME NUMBER ZONE CGROUP: process 1 of a host. It needs new namespaces, and runs in the host's directory.
set -euo pipefail
name=$1 number=$2 zone=$3 cgroup=$4

# The kubelet insists on some values of the kernel. It gets them from plain files, and can write only those of the network.
protect_kernel() {
    mount --bind /proc/sys/net /proc/sys/net
    mount --rbind /proc/sys /proc/sys
    mount -o remount,bind,ro /proc/sys
    while read -r key value; do
        echo "$value" >"${key//\//.}"
        mount --bind "${key//\//.}" "/proc/sys/$key"
    done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END
}

connect() {
    until ip link set eth0 up 2>/dev/null; do sleep 0.1; done
    ip link set lo up
    ip address add "10.0.0.1$number/24" dev eth0
    ip route add default via 10.0.0.1
    ip link add cni0 address "02:00:00:00:01:0$number" type bridge # Otherwise its address changes with its pods.
    mkdir cni
    cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
    {"type": "bridge", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.1.$number.0/24"}}
]}
END
}

start_containerd() {
    cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$IMAGE"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "$CNI_PLUGINS", conf_dir = "$PWD/cni" }
END
    containerd --config containerd.toml &>containerd.log &
    until [[ -S /run/containerd/containerd.sock ]]; do sleep 0.1; done
    ctr --namespace k8s.io images import ../image.tar
}

run_kubelet() {
    cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
cgroupRoot: /$cgroup
clusterDNS: [10.0.0.1]
clusterDomain: cluster.local
enforceNodeAllocatable: []
evictionHard: { memory.available: 50Mi }
failCgroupV1: false
failSwapOn: false
imageGCHighThresholdPercent: 100
protectKernelDefaults: true
resolvConf: ""
volumePluginDir: $PWD/plugins
END
    kubelet --config kubelet.yaml --kubeconfig ../kubeconfig --hostname-override "$name" --node-ip "10.0.0.1$number" \
        --node-labels "topology.kubernetes.io/zone=$zone" &>kubelet.log
}

protect_kernel
mount -t tmpfs none /run
for directory in /var/lib /var/log; do
    mkdir -p ".$directory"
    mount --bind ".$directory" "$directory"
done
mount --make-rshared / # only with this host's pods, because `unshare` has made all mounts private
connect
start_containerd
run_kubelet
