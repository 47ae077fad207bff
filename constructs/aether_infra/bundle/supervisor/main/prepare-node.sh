# Write the files that a node reads, and start the node and the server of its health port and metrics.
#
# Reads: HEALTH_PORT JAVA_OPTS MAVEN_PASSWORD MAVEN_USERNAME NODE_SETTINGS REPAIRS
# Sets: nothing

# Writes aether.toml. A reference such as ${env:PASSWORD} becomes that variable's value, escaped for TOML, newlines too.
write_settings() {
    settings='' rest=$NODE_SETTINGS
    while [ "$rest" != "${rest#*\$\{env:}" ]; do
        settings=$settings${rest%%\$\{env:*}
        rest=${rest#*\$\{env:}
        settings=$settings$(exec_with_environment printenv "${rest%%\}*}" |
            sed -e ':all' -e '$!{N;b all' -e '}' -e 's/["\\]/\\&/g; s/\r/\\r/g; s/\n/\\n/g')
        rest=${rest#*\}}
    done
    printf '%s%s\n' "$settings" "$rest" >/tmp/aether.toml
}

# Aether's Maven client looks up the password in settings.xml by the repository's id.
write_maven_settings() {
    if [ -z "$MAVEN_USERNAME" ]; then return; fi
    repository=$(echo "$NODE_SETTINGS" | grep -o 'remote:[^"]*http[^"]*' | head -n 1)
    case $repository in
    remote:http*) repository=$(echo "$repository" | cut -d / -f 3 | cut -d : -f 1 | tr . -) ;;
    *) repository=$(echo "$repository" | cut -d : -f 2) ;;
    esac
    mkdir -p /tmp/.m2
    printf '%s\n' "<settings><servers><server><id>$repository</id>" \
        "<username>$(printf %s "$MAVEN_USERNAME" | sed 's/&/\&amp;/g; s/</\&lt;/g')</username>" \
        "<password>$(printf %s "$MAVEN_PASSWORD" | sed 's/&/\&amp;/g; s/</\&lt;/g')</password>" \
        '</server></servers></settings>' >/tmp/.m2/settings.xml
}

exec_node() { # the command that starts the node; default: Java
    if [ $# = 0 ]; then
        export JDK_JAVA_OPTIONS="$JAVA_OPTS" # Java reads this variable itself, quotes included
        set -- java -jar /app/aether-node.jar --config=/tmp/aether.toml
    fi
    # Hundreds of busy threads would starve the health port, so Java gets the lowest priority within the container.
    if command -v nice >/dev/null; then set -- nice -n 19 "$@"; fi
    exec_with_environment "$@"
}

# Runs the JDK's own web server, without the Java options in the environment, which are meant for the node.
exec_health_server() {
    unset JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS _JAVA_OPTIONS OPENJ9_JAVA_OPTIONS IBM_JAVA_OPTIONS
    # The server looks up its own host name, which does not resolve in every container.
    overwrite_file /tmp/hosts "127.0.0.1 $(cat /proc/sys/kernel/hostname)"
    # With the default maxConnections, 200 idle connections would block the server.
    exec java -Xmx16m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -XX:+ExitOnOutOfMemoryError \
        -Djdk.net.hosts.file=/tmp/hosts -Djdk.httpserver.maxConnections=0 \
        -m jdk.httpserver -b 0.0.0.0 -p "$HEALTH_PORT" -d /tmp/health -o none >/dev/null
}

prepare_node() { # additional tools that this supervisor needs
    # Without these tools, every check would fail silently. Exiting stops a rolling update at the first node.
    for tool in awk cut date find grep head mkfifo printenv sed sha1sum sort timeout tr wget "$@"; do
        if command -v "$tool" >/dev/null; then continue; fi
        log "the node cannot start: the image has no $tool, which the supervisor needs"
        exit 1
    done
    require_keys
    umask 077
    rm -rf /tmp/health /tmp/parts /tmp/aether-*.jar* # on Kubernetes, /tmp outlives the container
    rm -f /tmp/stopping /tmp/leaving /tmp/draining /tmp/drained
    mkdir /tmp/health /tmp/parts
    leave_load_balancer
    if includes guard-port.sh && [ "$REPAIRS" = on ]; then close_port; fi
    write_key_files
    write_maven_settings
    start_part health-server exec_health_server
    load_notes
    announce_restart 'the container ended without notice'
    start_part reporter report_node
}
