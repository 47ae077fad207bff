# Starts the supervisor: start.sh [worker] on|off [COMMAND...]. `on` or `off` says whether Aether gets the repairs.
# This script assigns only variables of Aether Infra, because Aether inherits the user's environment through it.

if ! command -v java >/dev/null; then
    echo 'aether-infra: the node cannot start: the image has no java on its PATH' >&2
    exit 1
fi
if ! gzip -dc "${0%/*}/../node.jar.gz" >"${0%/*}/../node.jar"; then
    echo 'aether-infra: the node cannot start: cannot unpack its bundle with gzip' >&2
    exit 1
fi
rm -f /tmp/watchdog

# The Java options in the environment are meant for Aether, so the supervisor gets them under other names.
(
    export AETHER_INFRA_SAVED_JAVA_TOOL_OPTIONS="${JAVA_TOOL_OPTIONS:-}" AETHER_INFRA_SAVED__JAVA_OPTIONS="${_JAVA_OPTIONS:-}"
    unset JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS _JAVA_OPTIONS
    exec java -Xms8m -Xmx32m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -XX:+ExitOnOutOfMemoryError \
        -Djava.net.preferIPv4Stack=true -Dsun.net.inetaddr.ttl=0 -Dsun.net.inetaddr.negative.ttl=0 \
        -cp "${0%/*}/../node.jar" aetherinfra.supervisor.Main "$@"
) &
set -- $!

# The supervisor removes this file in every round. If it is frozen, it is killed, and the platform replaces the container.
while true >/tmp/watchdog; sleep 90; do
    if [ -e /tmp/watchdog ]; then
        echo 'aether-infra: restarting the node: its supervisor is frozen' >&2
        kill -KILL "$1"
    fi
done &

# A trap interrupts `wait`, so it waits again.
trap 'kill -TERM "$1"; wait "$1"; exit $?' TERM
wait "$1"
