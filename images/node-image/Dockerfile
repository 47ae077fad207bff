# An official Aether node with a current JDK, the current Netty 4.2 and PostgreSQL's JDBC driver.
#
# `aether-infra image push` builds it. `aether-infra docs image` explains the arguments.
# The base images name their registry, because Podman has no default one.

ARG AETHER_IMAGE=ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha
FROM ${AETHER_IMAGE} AS release

FROM docker.io/library/maven:3-eclipse-temurin-25 AS patch
RUN apt-get update && apt-get install --yes --no-install-recommends unzip zip
COPY pom.xml patch-netty.sh add-jdbc-driver.sh /patch/
COPY --from=release /app/aether-node.jar /patch/released.jar
ARG NETTY_VERSION
RUN sh /patch/patch-netty.sh /patch/released.jar /patch/aether-node.jar
ARG JDBC_VERSION
RUN sh /patch/add-jdbc-driver.sh /patch/aether-node.jar

FROM docker.io/library/eclipse-temurin:25-noble
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates openssl wget \
    && rm -rf /var/lib/apt/lists/* \
    && install --directory --owner 1000 --group 1000 /data
COPY --from=patch /patch/aether-node.jar /app/aether-node.jar
USER 1000:1000
