#!/bin/bash
# hardware.sh IMAGE NAME DEVICE SERVICES CGROUP...: process 1 of a guest's namespaces, in the guest's directory.
#
# Each line of standard input powers the guest on. When that input closes, the kernel frees all that the guest used.
set -eu
image=$1 name=$2 device=$3 services=$4 cgroups=("${@:5}")

attach_disk() {
    loop=$(losetup --find --show data.img)
    exec 3<"$loop"
    losetup --detach "$loop" # takes effect when its last user has gone
}

enter_cgroups() {
    for cgroup in "${cgroups[@]}"; do
        echo 0 >"$cgroup/cgroup.procs"
    done
}

# The guest may use its data disk, terminals and devices such as /dev/null, but no disk of the host.
restrict_devices() { # cgroup
    echo a >"$1/devices.deny"
    for rule in {b,c}' *:* m' 'c '{1:{3,5,7,8,9},5:{0,2},'136:*'}' rwm' "b $(stat -c %Hr:%Lr "$loop") rwm"; do
        echo "$rule" >"$1/devices.allow"
    done
}

boot() (
    enter_cgroups
    # The engines cannot keep their overlays on another overlay, so their directories are mounted.
    SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network exec systemd-nspawn \
        --boot --directory=root --machine="$name" --register=no --keep-unit --console=read-only \
        --resolv-conf=off --link-journal=no --rlimit="NOFILE=1024:$(ulimit -Hn)" \
        --capability=CAP_NET_ADMIN,CAP_BPF --system-call-filter='@keyring bpf' \
        --bind="$loop:$device" --bind="$PWD/docker:/var/lib/docker" --bind="$PWD/containers:/var/lib/containers" \
        --bind="$PWD/share:/share" </dev/null 3<&-
)

mount -t tmpfs tmpfs /run
mkdir root work docker containers
mount -t overlay overlay -o "lowerdir=$image,upperdir=disk,workdir=work,volatile" root
attach_disk
for cgroup in "${cgroups[@]}"; do
    if [[ -e $cgroup/devices.deny ]]; then restrict_devices "$cgroup"; fi
done
ip link set lo up
eval "$services" &>services.log &
while read -r; do
    { boot || true; touch off; } &
done
