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

apt_get() {
    apt-get -q -y -o DPkg::Lock::Timeout=600 --no-install-recommends "$@"
}

install_packages() {
    installed=$(dirname "$DATA")/packages
    if [ "$(cat "$installed" 2>/dev/null)" = "$PACKAGES" ] && command -v "$ENGINE" >/dev/null; then
        return 0
    fi
    # shellcheck disable=SC2086 # one word for each package
    if command -v apt-get >/dev/null; then
        export DEBIAN_FRONTEND=noninteractive
        dpkg --force-confold --configure -a || true # apt-get cannot finish an interrupted installation by itself
        apt_get update
        apt_get install --fix-broken
        apt_get install $PACKAGES
        command -v "$ENGINE" >/dev/null || apt_get install docker-cli # a package of its own since Debian 13
    else
        dnf -q -y install $PACKAGES
    fi
    echo "$PACKAGES" >"$installed"
}

configure_host() {
    mkdir -p /etc/needrestart/conf.d /etc/logrotate.d
    # Ubuntu restarts services after an unattended upgrade, which all core nodes may install at the same time.
    # Source: https://discourse.ubuntu.com/t/44671 (as of 2026-12).
    # shellcheck disable=SC2016 # Perl
    echo '$nrconf{override_rc}{qr(^aether)} = 0;' >/etc/needrestart/conf.d/aether.conf
    # The journal limits its own size, but rsyslog's copy is only rotated by age.
    echo 'maxsize 500M' >/etc/logrotate.d/aether
}

open_ports() { # some VM images have a host firewall
    if firewall-cmd --state >/dev/null 2>&1; then
        for port in $PORTS; do
            set -- "$@" "--add-port=$port"
        done
        firewall-cmd --quiet "$@"
        firewall-cmd --quiet --permanent "$@"
    elif command -v iptables >/dev/null; then
        for port in $PORTS; do
            set -- INPUT -p "${port#*/}" --dport "${port%/*}" -j ACCEPT
            iptables -w -C "$@" 2>/dev/null || iptables -w -I "$@"
        done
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

# A new encrypted disk reads as random data, so only the backup superblock tells it from a damaged file system.
format_new_device() {
    found=0
    blkid -p "$DEVICE" >/dev/null 2>&1 || found=$? # 2 means empty, damaged or unreadable
    if [ "$found" = 0 ]; then return; fi
    dd if="$DEVICE" of=/dev/null bs=4096 count=1 2>/dev/null || found=1
    case $found:$(LC_ALL=C dumpe2fs -h -o superblock=32768 -o blocksize=4096 "$DEVICE" 2>&1) in
    2:*'Bad magic number in super-block'*)
        log_host "formatting the new disk $DEVICE"
        mkfs.ext4 -q "$DEVICE"
        ;;
    *)
        log_host "the disk is damaged or unreadable. Take a snapshot, and run: e2fsck -y -b 32768 $DEVICE"
        return 1
        ;;
    esac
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
    configure_host
    install_packages
    if [ "$ENGINE" = docker ]; then
        systemctl start docker.service
    fi
    open_ports
}

heap_mib() { # the same formula as in `memory.py`
    total=$(sed -n 's/^MemTotal: *\([0-9]*\) kB$/\1/p' /proc/meminfo)
    left=$((total / 1024 - SYSTEM_MEMORY_MIB))
    heap=$((left > 2048 ? left * 3 / 4 : left - 512))
    smallest=$((left > 512 ? 256 : left - 256))
    echo $((heap > smallest ? heap : smallest))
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

# Only the container's output reaches the cloud's log service, where `status` looks for the cause of a failed start. So
# after a failed download, the container gets an empty file, which it reports before it exits.
download_bundle() {
    if [ -n "$BUNDLE" ]; then /bin/sh -eu "$ETC/download.sh" || touch "$BUNDLE"; fi
}

pull() {
    # Docker prints a long warning after each successful login.
    timeout 120 /bin/sh -eu "$ETC/login.sh" >"$RUN/login" 2>&1 ||
        log_host "cannot log in to the registry: $(cat "$RUN/login")"
    if ! "$ENGINE" image inspect "$IMAGE" >/dev/null 2>&1; then
        timeout 1800 "$ENGINE" pull --quiet "$IMAGE" >/dev/null
    elif ! timeout 300 "$ENGINE" pull --quiet "$IMAGE" >/dev/null; then
        log_host "cannot pull $IMAGE, so the image on this machine is used"
    fi
}

# While a log service hangs, so does every command for a container that is starting or has exited, until Docker restarts.
# Source: https://github.com/moby/moby/issues/53143 (as of 2026-12).
on_container() {
    timeout 20 "$ENGINE" container "$@" aether
}

remove_container() {
    old_image=$(on_container inspect --format '{{.Image}}' 2>/dev/null) ||
        [ $? != 124 ] || systemctl restart "$ENGINE" # 124 is a timeout
    on_container rm --force >/dev/null 2>&1 || true
}

create_container() {
    # Even in non-blocking mode, Google's driver starts no container without a response from its service.
    # 137 is the timeout of `start_container`.
    if grep -qsE 'logging driver|status 137' "$RUN/error"; then
        log_host "cannot reach the log service, so the container logs to the journal"
        LOG_OPTIONS=--log-driver=journald
    fi
    # shellcheck disable=SC2086 # one word for each option
    start_container --detach --name aether --stop-timeout "$STOP_TIMEOUT_SECONDS" $LOG_OPTIONS \
        --volume "$DATA:/data$VOLUME_OPTIONS" --env-file "$RUN/host" --env-file "$RUN/secrets" \
        >/dev/null 2>"$RUN/error" && return 0
    echo "status $?" >>"$RUN/error"
    log_host "cannot start the container: $(cat "$RUN/error")"
    return 1
}

# The engine's own `wait` fails when the engine restarts, although with `live-restore` the container keeps running.
wait_for_container() {
    pid=$(on_container inspect --format '{{.State.Pid}}')
    while [ -d "/proc/$pid" ]; do
        sleep 1
    done
    code=$(on_container wait)
    if [ "$(on_container inspect --format '{{.State.OOMKilled}}')" = true ]; then
        log_host "the container was OOM-killed"
    fi
    # `update_machine.py` reads this line. Java's last output can follow the supervisor's.
    cause=$(on_container logs --tail 20 2>&1 | sed -n '/the node cannot start: /{p;q;};$p')
    log_host "the container ended with status $code: $cause"
    return "$code"
}

run() {
    umask 077
    mkdir -p "$DOCKER_CONFIG"
    rm -f "$RUN"/variable-*
    /bin/sh -eu "$ETC/host.sh" >"$RUN/host"
    /bin/sh -eu "$ETC/secrets.sh" >"$RUN/secrets"
    download_bundle
    pull
    remove_container
    create_container
    "$ENGINE" image rm "$old_image" >/dev/null 2>&1 || true # it fails for an image that is in use
    wait_for_container
}

stop() {
    "$ENGINE" stop aether >/dev/null
}

"$1"
