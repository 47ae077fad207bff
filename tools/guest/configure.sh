# Turn a new Debian system into the VM image of the boot tests. build.sh runs this inside that system.

create_repository() {
    apt-get clean
    apt-get -qq --no-install-recommends --download-only install \
        docker.io docker-buildx docker-cli docker-registry firewalld logrotate needrestart podman \
        rsyslog unzip wget zip
    mkdir -p /srv/packages /tmp/docker/DEBIAN
    cd /srv/packages
    mv /var/cache/apt/archives/*.deb .
    cat >/tmp/docker/DEBIAN/control <<CONTROL
Package: docker
Version: 1
Architecture: all
Maintainer: Aether Infra
Depends: docker.io, docker-cli
Description: Docker, by the name that it has on Amazon Linux
CONTROL
    dpkg-deb --build /tmp/docker . >/dev/null
    # Every guest installs some of these, and would spend most of that time decompressing them.
    for package in {containerd,docker.io,docker-cli,podman}_*.deb; do
        dpkg-deb --raw-extract "$package" /tmp/package
        dpkg-deb -Znone --build /tmp/package "$package" >/dev/null
        rm -r /tmp/package
    done
    apt-ftparchive --no-md5 --no-sha1 --no-sha512 packages . >Packages
    echo 'deb [trusted=yes] file:/srv/packages ./' >/etc/apt/sources.list
}

# A guest shares the host's kernel, so nothing in it may configure that kernel or look for hardware.
leave_host_alone() {
    cat >/etc/cloud/cloud.cfg.d/99-guest.cfg <<CONFIG
datasource_list: [NoCloud]
network: {config: disabled}
growpart: {mode: "off"}
resize_rootfs: false
apt: {preserve_sources_list: true}
users: []
locale: false
ssh_genkeytypes: []
CONFIG
    systemctl --quiet mask systemd-{sysctl,binfmt,modules-load,networkd-wait-online} e2scrub_reap \
        {fstrim,e2scrub_all,apt-daily,apt-daily-upgrade}.timer
}

create_repository
# The tests run the registry outside the guests. Installing it on the host would start a service there.
dpkg-deb --extract /srv/packages/docker-registry_*.deb /opt/registry
leave_host_alone
