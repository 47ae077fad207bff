#!/bin/sh
# Write a copy of Aether's node JAR in which Netty is replaced by a version from Maven Central.
#
# Usage: [NETTY_VERSION=4.2.22.Final] patch-netty.sh ORIGINAL.jar PATCHED.jar
# Needs Maven, unzip and zip. The default version is in pom.xml.

set -eu

fail() {
    echo "patch-netty.sh: $*" >&2
    exit 2
}

# The version that a JAR's Netty reports about itself.
netty_version() {
    unzip -p "$1" META-INF/maven/io.netty/netty-common/pom.properties 2>/dev/null | sed -n 's/^version=//p'
}

[ $# = 2 ] || fail "usage: patch-netty.sh ORIGINAL.jar PATCHED.jar"
released=$1
patched=$2
old_version=$(netty_version "$released")
case $old_version in 4.2.*) ;; *) fail "$released is not a JAR with Netty 4.2" ;; esac
case ${NETTY_VERSION:-} in '' | 4.2.*) ;; *) fail "NETTY_VERSION must be a 4.2 version, such as 4.2.22.Final" ;; esac

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mvn --batch-mode --quiet --strict-checksums --update-snapshots --file "$(dirname "$0")/pom.xml" \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
    -DincludeGroupIds=io.netty -DoutputDirectory="$work/modules" ${NETTY_VERSION:+"-Dnetty.version=$NETTY_VERSION"}

for module in "$work"/modules/*.jar; do
    unzip -q -o "$module" -d "$work/netty"
    # Every module has its own part of this file.
    cat "$work/netty/META-INF/io.netty.versions.properties" >>"$work/versions"
    rm "$work/netty/META-INF/io.netty.versions.properties"
done
mv "$work/versions" "$work/netty/META-INF/io.netty.versions.properties"

# The native libraries must match the classes, and vulnerability scanners read the Maven metadata.
set -- 'io/netty/*' 'META-INF/native/*netty*' 'META-INF/maven/io.netty/*' META-INF/io.netty.versions.properties
zip -q --delete "$released" "$@" --out "$work/node.jar"
(cd "$work/netty" && zip -q --recurse-paths "$work/node.jar" . --include "$@")
mv "$work/node.jar" "$patched"
echo "Replaced Netty $old_version with $(netty_version "$patched")"
