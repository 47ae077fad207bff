# The runtime manager. It runs `aether-infra serve` as an unprivileged user, and supports a read-only root file system.
#
# Build it from the project root:
#
#   docker build --platform linux/amd64 --file images/manager/Dockerfile --build-arg EXTRA=runtime-aws --tag aether-manager:1.0.0 .
#
# docs/how-to/manager.md lists the values of EXTRA and explains how to deploy the image.

FROM python:3.14-slim AS build
ARG EXTRA
COPY pyproject.toml README.md CHANGELOG.md LICENSE package.json package-lock.json /source/
COPY constructs /source/constructs
COPY constraints.txt /source/
# pip only warns of an unknown extra, and the image would then fail at its first start.
RUN extras=$(grep -o '^runtime-[a-z]*' /source/pyproject.toml) \
    && echo "$EXTRA" | tr , '\n' | grep -qxF "$extras" \
    || { echo "set --build-arg EXTRA to one of these:" $extras >&2; exit 1; }
RUN python -m venv /opt/aether-infra \
    && /opt/aether-infra/bin/pip install --no-cache-dir \
        --constraint /source/constraints.txt "/source[$EXTRA]"

FROM python:3.14-slim
COPY --from=build /opt/aether-infra /opt/aether-infra
# User 1000 owns the journal's directory on every compute type.
RUN useradd --uid 1000 --user-group --no-create-home --shell /usr/sbin/nologin aether \
    && mkdir /data \
    && chown aether:aether /data
ENV PATH=/opt/aether-infra/bin:$PATH \
    PYTHONDONTWRITEBYTECODE=1 \
    PYTHONUNBUFFERED=1
USER 1000:1000
VOLUME ["/data"]
EXPOSE 8081
# All settings come from environment variables, which the stack sets.
ENTRYPOINT ["aether-infra"]
CMD ["serve"]
