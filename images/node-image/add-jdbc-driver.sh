#!/bin/sh
# Add PostgreSQL's JDBC driver from Maven Central to Aether's node JAR, which `java -jar` uses as the whole class path.
#
# Usage: [JDBC_VERSION=42.7.8] add-jdbc-driver.sh NODE.jar
# Needs Maven, unzip and zip. The default version is in pom.xml.

set -eu

DRIVERS=META-INF/services/java.sql.Driver

fail() {
    echo "add-jdbc-driver.sh: $*" >&2
    exit 2
}

[ $# = 1 ] || fail "usage: add-jdbc-driver.sh NODE.jar"
unzip -l "$1" META-INF/MANIFEST.MF >/dev/null 2>&1 || fail "$1 is not a JAR"
node=$(realpath "$1")
if unzip -l "$node" org/postgresql/Driver.class >/dev/null; then
    echo "Kept the JDBC driver that the JAR already has"
    exit
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mvn --batch-mode --quiet --strict-checksums --update-snapshots --file "$(dirname "$0")/pom.xml" \
    org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
    -DincludeGroupIds=org.postgresql -DoutputDirectory="$work" ${JDBC_VERSION:+"-Djdbc.version=$JDBC_VERSION"}

cd "$work"
version=$(basename postgresql-*.jar .jar | cut -d - -f 2-)
unzip -q "postgresql-$version.jar"
# The drivers of other databases stay registered.
{ echo && unzip -p "$node" "$DRIVERS" 2>/dev/null; } >>"$DRIVERS" || true

# Vulnerability scanners read the Maven metadata, which the driver's own JAR lacks.
metadata=META-INF/maven/org.postgresql/postgresql
mkdir -p "$metadata"
printf '%s\n' groupId=org.postgresql artifactId=postgresql "version=$version" >"$metadata/pom.properties"
mv META-INF/LICENSE META-INF/licenses "$metadata"

zip -q --recurse-paths "$node" org/postgresql META-INF/services "$metadata"
echo "Added PostgreSQL's JDBC driver $version"
