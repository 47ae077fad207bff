# Remove what deployments leave in /tmp. Aether writes a copy of a JAR whenever it resolves one (`BuiltinRepository`).
# With the repairs, equal copies are hard links to one file.
#
# /tmp/aether-*.jar.retired  marks the JAR of a version that has stopped. Requests to that version may still load
#                            classes for REQUEST_GRACE_SECONDS after the file's modification time
#
# Reads: REQUEST_GRACE_SECONDS UNUSED_JAR_TIMEOUT jar
# Sets: jar

list_open_jars() {
    # shellcheck disable=SC2010 # the targets of the links
    ls -l /proc/[0-9]*/fd/ 2>/dev/null | grep -o '/[^ ]*\.jar$'
}
# A library must stay: Aether never unloads it, and may open it only when one of its classes is first needed.
is_library() { # JAR
    [ -s "$1" ] && ! grep -qE 'META-INF/(slice/|blueprint)' "$1"
}
# Aether keeps one copy of each version open (`RepositoryDependencyLoader`), so only truncating it frees its space.
remove_jar() { # JAR
    is_library "$1" || { true >"$1" && rm -f "$1" "$1.retired"; }
}
# Java opens only one of a file's hard links, but each slice reads its resources through its own link.
is_link_to_open_jar() { # JAR
    for open_jar in $open_jars; do
        # shellcheck disable=SC3013 # part of POSIX since 2024
        if [ "$1" -ef "$open_jar" ]; then return; fi
    done
    return 1
}
# Returns 0 if every link to the JAR was retired long enough ago. An unmarked link means that it was deployed again.
has_no_requests() { # JAR
    for link in /tmp/aether-*.jar; do
        # shellcheck disable=SC3013 # part of POSIX since 2024
        [ "$link" -ef "$1" ] || continue
        time=$(date -r "$link.retired" +%s 2>/dev/null) && [ "$(seconds_since "$time")" -gt "$REQUEST_GRACE_SECONDS" ] || return
    done
}
# Removes a JAR that was also closed at the last check. It is not truncated: Aether may be about to open a new link.
remove_closed_jar() { # JAR
    case $last_closed_jars in
    *"$1"*) is_library "$1" || rm -f "$1" "$1.retired" ;;
    *) closed_jars="$closed_jars $1" ;;
    esac
}
# Removes retired JARs and closed JARs. A loaded slice keeps its JAR open.
remove_unused_jars() {
    [ "$(seconds_since "${cleaned_at:-0}")" -ge "$UNUSED_JAR_TIMEOUT" ] || return
    set -- /tmp/aether-*.jar
    cleaned_at=$(now) last_closed_jars=$closed_jars closed_jars=''
    [ -e "$1" ] && open_jars=$(list_open_jars) || return
    for jar; do
        if [ -e "$jar.retired" ] && has_no_requests "$jar"; then
            remove_jar "$jar"
        elif ! is_link_to_open_jar "$jar"; then
            remove_closed_jar "$jar"
        fi
    done
}
# Marks JARs as retired. A release leaves dozens of links to a few files, so only the first readable link is hashed.
retire_jars() { # checksums of the JARs that have left the record, and of those that it has
    # shellcheck disable=SC2012 # POSIX has no other way to print an inode
    ls -i /tmp/aether-*.jar 2>/dev/null | sort | while read -r inode jar; do
        if [ "$inode" != "$read_inode" ] || [ -z "$jar_sha1" ]; then read_inode=$inode jar_sha1=$(compute_checksum "$jar"); fi
        if [ -n "$jar_sha1" ] && has_line "$1" "$jar_sha1" && ! has_line "$2" "$jar_sha1"; then touch "$jar.retired"; fi
    done
}
