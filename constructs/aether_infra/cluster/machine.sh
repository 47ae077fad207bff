#!/bin/sh
# Run one container on a VM. systemd calls this script with `prepare`, `run` or `stop`, and restarts it when it exits.
set -eu

ETC=/etc/aether
RUN=/run/aether
DATA=/var/lib/aether/data
SYSTEM_MEMORY_MIB=512

# shellcheck source=/dev/null
. "$ETC/settings.sh"
# shellcheck source=/dev/null
. "$ETC/container.sh"

DOCKER_CONFIG=$RUN/docker
REGISTRY_AUTH_FILE=$DOCKER_CONFIG/config.json
export DOCKER_CONFIG REGISTRY_AUTH_FILE

log_host() {
    echo "aether: $*" >&2
}

install_packages() {
    installed=$(dirname "$DATA")/packages
    if [ -z "$PACKAGES" ] || [ "$(cat "$installed" 2>/dev/null)" = "$PACKAGES" ]; then
        return 0
    fi
    # shellcheck disable=SC2086 # one word for each package
    if command -v apt-get >/dev/null; then
        export DEBIAN_FRONTEND=noninteractive
        apt-get -q -o DPkg::Lock::Timeout=600 update
        apt-get -q -y -o DPkg::Lock::Timeout=600 install --no-install-recommends $PACKAGES
    else
        dnf -q -y install $PACKAGES
    fi
    echo "$PACKAGES" >"$installed"
}

open_port() { # protocol, port: some VM images have a host firewall
    if command -v firewall-cmd >/dev/null && firewall-cmd --state >/dev/null 2>&1; then
        firewall-cmd --quiet --add-port="$2/$1"
        firewall-cmd --quiet --permanent --add-port="$2/$1"
    elif command -v iptables >/dev/null; then
        iptables -w -C INPUT -p "$1" --dport "$2" -j ACCEPT 2>/dev/null ||
            iptables -w -I INPUT -p "$1" --dport "$2" -j ACCEPT
    fi
}

wait_for_device() {
    waited=0
    while [ ! -b "$DEVICE" ]; do
        if [ "$waited" -ge 600 ]; then
            log_host "disk $DEVICE does not exist"
            return 1
        fi
        sleep 2
        waited=$((waited + 2))
    done
}

format_new_device() { # blkid returns 0 for a formatted disk, 2 for an empty or unreadable one
    found=0
    blkid -p "$DEVICE" >/dev/null 2>&1 || found=$?
    case $found in
    0) return 0 ;;
    2) ;;
    *)
        log_host "cannot read $DEVICE, so it is not formatted"
        return 1
        ;;
    esac
    dd if="$DEVICE" of=/dev/null bs=4096 count=1 2>/dev/null
    log_host "formatting the new disk $DEVICE"
    mkfs.ext4 -q "$DEVICE"
}

mount_data() {
    if [ -n "$DEVICE" ] && ! mountpoint -q "$DATA"; then
        wait_for_device
        format_new_device
        mount -o noatime,nodev,nosuid "$DEVICE" "$DATA"
    fi
    if [ -n "$DEVICE" ]; then
        resize2fs "$DEVICE" >/dev/null 2>&1 || log_host "cannot grow $DATA to the size of its disk"
    fi
    chown 1000:1000 "$DATA"
}

prepare() {
    mkdir -p "$DATA"
    mount_data
    install_packages
    if [ "$ENGINE" = docker ]; then
        systemctl start docker.service
    fi
    for port in $TCP_PORTS; do
        open_port tcp "$port"
    done
    for port in $UDP_PORTS; do
        open_port udp "$port"
    done
}

heap_mib() { # the same formula as in `sizes.py`
    total=$(sed -n 's/^MemTotal: *\([0-9]*\) kB$/\1/p' /proc/meminfo)
    left=$((total / 1024 - SYSTEM_MEMORY_MIB))
    heap=$((left * 3 / 4))
    if [ "$heap" -gt $((left - 256)) ]; then
        heap=$((left - 256))
    fi
    echo "$heap"
}

# Only `start_container` calls this, in a subshell. Variables such as http_proxy or DOCKER_HOST would redirect the
# host's own programs.
load_environment() {
    _heap=$(heap_mib)
    # shellcheck source=/dev/null
    . "$ETC/environment.sh"
    case $JAVA_OPTS in
    *@HEAP_MIB@*) JAVA_OPTS=${JAVA_OPTS%%@HEAP_MIB@*}$_heap${JAVA_OPTS#*@HEAP_MIB@} ;;
    esac
}

pull() {
    /bin/sh -eu "$ETC/login.sh" >/dev/null || log_host "cannot log in to the registry"
    if ! "$ENGINE" pull --quiet "$IMAGE" >/dev/null; then
        "$ENGINE" image inspect "$IMAGE" >/dev/null
        log_host "cannot pull $IMAGE, so the image on this machine is used"
    fi
}

run() {
    umask 077
    mkdir -p "$DOCKER_CONFIG"
    /bin/sh -eu "$ETC/host.sh" >"$RUN/host"
    /bin/sh -eu "$ETC/secrets.sh" >"$RUN/secrets"
    pull
    "$ENGINE" rm --force aether >/dev/null 2>&1 || true
    # Netty unpacks its QUIC library into /tmp, and Docker mounts a tmpfs `noexec` by default.
    start_container --detach --name aether --network host --user 1000:1000 --read-only --tmpfs /tmp:exec \
        --cap-drop ALL --security-opt no-new-privileges --ulimit nofile=65536:65536 \
        --stop-timeout "$STOP_TIMEOUT_SECONDS" --log-driver "$LOG_DRIVER" --volume "$DATA:/data$VOLUME_OPTIONS" \
        --env-file "$RUN/host" --env-file "$RUN/secrets" >/dev/null
    code=$("$ENGINE" wait aether) || code=1
    log_host "the container ended with status $code"
    [ "$code" = 0 ]
}

stop() {
    "$ENGINE" stop aether >/dev/null
}

"$1"
