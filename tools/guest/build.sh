#!/usr/bin/env bash
# build.sh DIRECTORY: build the file systems of the boot tests from Debian's packages. It needs root.
#
#   DIRECTORY/vm          a VM image. What user data installs is in its own package repository, so it needs no network
#   DIRECTORY/container   the base of container images: the shell, awk, openssl and wget of Aether's image, BusyBox
#                         and Python
set -euo pipefail

directory=$1
suite=trixie
installed=awscli,ca-certificates,cloud-init,curl,dbus,e2fsprogs,iproute2,iptables,nftables,procps,systemd-sysv

if ((EUID != 0)) || ! command -v apt-get >/dev/null; then
    echo "The boot tests will be skipped: building their VM image needs root on Debian or Ubuntu." >&2
    exit 0
fi

if ! type ip mmdebstrap systemd-nspawn &>/dev/null || [[ ! -e /usr/share/keyrings/debian-archive-keyring.gpg ]]; then
    apt-get -qq update
    apt-get -qq --no-install-recommends install debian-archive-keyring iproute2 mmdebstrap systemd-container
fi

bootstrap() { # name, options
    # With a namespace of its own, an interrupted build leaves nothing mounted.
    unshare --mount --pid --fork --mount-proc mmdebstrap --quiet --dpkgopt=force-unsafe-io \
        --dpkgopt='path-exclude=/usr/share/'{doc,locale,man}'/*' "${@:2}" "$suite" "$directory/$1"
}

rm -rf "$directory"/{vm,container,installed}
mkdir -p "$directory"
bootstrap container --variant=extract --include=base-files,busybox,coreutils,dash,libstdc++6,mawk,openssl,python3,wget &
CONFIGURE=$(dirname "$0")/configure.sh bootstrap vm --variant=apt --include="$installed,apt-utils" \
    --customize-hook='chroot "$1" bash -euc "$(cat "$CONFIGURE")"'
wait $!
for applet in $(chroot "$directory/container" busybox --list); do
    [[ -e $directory/container/usr/bin/$applet ]] || ln -s busybox "$directory/container/usr/bin/$applet"
done
ln -sf mawk "$directory/container/usr/bin/awk"
touch "$directory/installed"
