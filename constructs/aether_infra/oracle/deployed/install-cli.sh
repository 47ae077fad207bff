install_cli() { # Oracle's command line, from a repository that another package adds
    command -v oci >/dev/null && return 0
    release=$(rpm --eval %rhel)
    case $release in 8) package=python36-oci-cli ;; *) package=python39-oci-cli ;; esac
    dnf -q -y install "oraclelinux-developer-release-el$release" && dnf -q -y install "$package"
} >&2
