# Remove what deployments leave in /tmp. Aether writes a copy of a JAR whenever it resolves one (`BuiltinRepository`).
# With the repairs, equal copies are hard links to one file.
#
# /tmp/aether-*.jar.retired  has the time at which the JAR was found to belong to a version that has stopped. Its requests
#                            may load classes for REQUEST_GRACE_SECONDS more
#
# Reads: REQUEST_GRACE_SECONDS UNUSED_JAR_TIMEOUT jar
# Sets: jar

list_open_jars() {
    # shellcheck disable=SC2010 # the targets of the links
    ls -l /proc/[0-9]*/fd/ 2>/dev/null | grep -o '/[^ ]*\.jar$'
}
# A library is never unloaded, and may only be opened when one of its classes is first needed.
is_library() { # JAR
    [ -s "$1" ] && ! grep -qE 'META-INF/(slice/|blueprint)' "$1"
}
# Aether never closes one copy of each version (`RepositoryDependencyLoader`), so only emptying it frees its space.
remove_jar() { # JAR
    is_library "$1" || { true >"$1" && rm -f "$1" "$1.retired"; }
}
# Java opens a file only once for all of its names, but a slice reads its resources by its own name.
is_link_to_open_jar() { # JAR
    for open_jar in $open_jars; do
        # shellcheck disable=SC3013 # part of POSIX since 2024
        if [ "$1" -ef "$open_jar" ]; then return; fi
    done
    return 1
}
# A link without the mark shows that the same JAR has been deployed again.
has_no_requests() { # JAR
    for link in /tmp/aether-*.jar; do
        # shellcheck disable=SC3013 # part of POSIX since 2024
        [ "$link" -ef "$1" ] || continue
        time=$(date -r "$link.retired" +%s 2>/dev/null) && [ "$(seconds_since "$time")" -gt "$REQUEST_GRACE_SECONDS" ] || return
    done
}
# A closed file is not emptied, because Aether may be about to open a new link to it.
remove_closed_jar() { # JAR
    case $last_closed_jars in
    *"$1"*) is_library "$1" || rm -f "$1" "$1.retired" ;;
    *) closed_jars="$closed_jars $1" ;;
    esac
}
# The JAR of a loaded slice is open.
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
# A release leaves dozens of links to a few files, so each file is read once. If that fails, its next link is read.
retire_jars() { # checksums of the JARs that have left the record, and of those that it has
    # shellcheck disable=SC2012 # POSIX has no other way to print an inode
    ls -i /tmp/aether-*.jar 2>/dev/null | sort | while read -r inode jar; do
        if [ "$inode" != "$read_inode" ] || [ -z "$jar_sha1" ]; then read_inode=$inode jar_sha1=$(compute_checksum "$jar"); fi
        if [ -n "$jar_sha1" ] && has_line "$1" "$jar_sha1" && ! has_line "$2" "$jar_sha1"; then touch "$jar.retired"; fi
    done
}
