# Keep the record of the desired applications, and their JARs, on this node's disk. Aether has both in memory only.
#
# `desired.py` describes the record. The directory is a Maven repository from which the node also loads slices.
#
# Reads: APPLICATIONS DOWNLOAD JAR_TIMEOUT RECORD SUPERVISOR UNLOCKED UPLOAD_SECONDS_PER_MIB WHOLE_DOWNLOAD_TIMEOUT
#   jar others pruned_checksums sha1 stored
# Sets: APPLICATIONS DOWNLOAD RECORD UNLOCKED jar pruned_checksums sha1 stored

APPLICATIONS=/data/applications
RECORD=$APPLICATIONS/desired
DOWNLOAD=/tmp/download.jar
UNLOCKED=/tmp/unlocked # its modification time is that of the last round before a deployment

# While /data hangs, switches to an invalid path, so that every access fails at once, as on a broken disk.
avoid_hung_disk() {
    if [ -e /tmp/health/data-hung ]; then APPLICATIONS=/dev/null/applications; else APPLICATIONS=/data/applications; fi
    RECORD=$APPLICATIONS/desired
}
jar_path() { # group:artifact:version
    echo "$1" | awk -f "$SUPERVISOR/keeper/jar-path.awk"
}
compute_checksum() { # file
    feed_watchdog "$JAR_TIMEOUT"
    sha1sum "$1" 2>/dev/null | cut -d ' ' -f 1
}
get_jar() { # host, path in its repository
    get "$1" "/repository/$2" "$WHOLE_DOWNLOAD_TIMEOUT" "$JAR_TIMEOUT" >"$DOWNLOAD" && [ -s "$DOWNLOAD" ]
}
put_jar() { # file, path in this node's repository
    jar_bytes=$(wc -c <"$1") || return
    upload_seconds=$((JAR_TIMEOUT + UPLOAD_SECONDS_PER_MIB * jar_bytes / 1048576))
    admin_request "/repository/$2" -T "$upload_seconds" -t 1 --post-file "$1" >/dev/null
}
record_rows() { # record
    echo "$1" | tr ';' '\n' | sed 1d
}
generation_of() { # record
    set -- "${1%%;*}"
    echo "${1:-0}"
}
is_newer() { # record, another record
    [ "$(generation_of "$1")" -gt "$(generation_of "$2")" ]
}
read_saved_record() {
    cat "$RECORD" 2>/dev/null || awk -f "$SUPERVISOR/keeper/convert-format-1.awk" "$APPLICATIONS/deployed" 2>/dev/null
}

is_writable() {
    { mkdir -p "$APPLICATIONS" && echo probe >"$APPLICATIONS/probe" && rm -f "$APPLICATIONS/probe"; } 2>/dev/null
}
# Sets `jar_sources` to the live nodes, because a download from a lost node would take its whole timeout. This node
# comes last, because a node that has lost a part of the file never responds.
find_jar_sources() {
    jar_sources="$(for host in $others; do if is_live "$host"; then echo "$host"; fi; done) 127.0.0.1"
}
# Downloads a JAR to a `.part` file. Returns 1 if no node has the JAR, and 2 if it cannot be written. A JAR without a
# checksum was deployed by another tool, which may have replaced the saved JAR, or used a remote repository.
fetch_jar() { # coordinates, checksum or -
    jar=$(jar_path "$1")
    saved_checksum=$(compute_checksum "$APPLICATIONS/$jar")
    if [ "$saved_checksum" = "$2" ]; then return; fi
    for host in $jar_sources; do
        get_jar "$host" "$jar" || continue
        case $(compute_checksum "$DOWNLOAD") in
        "$2") ;;
        "$saved_checksum") if [ "$2" = - ]; then return; else continue; fi ;;
        *) [ "$2" = - ] || continue ;;
        esac
        { mkdir -p "$APPLICATIONS/${jar%/*}" && cp "$DOWNLOAD" "$APPLICATIONS/$jar.part"; } 2>/dev/null || return 2
        sync "$APPLICATIONS/$jar.part" 2>/dev/null # a saved record's JARs are never checked again
        return 0
    done
    [ "$2" = - ]
}
remove_parts() {
    find "$APPLICATIONS" -name '*.part' -exec rm -f {} + 2>/dev/null
}
# Nothing is replaced before every new file is complete, so a full disk keeps the previous generation intact.
save_record() ( # record; returns as `fetch_jar` does
    remove_parts
    trap remove_parts EXIT # leftover `.part` files would take disk space from the applications
    is_writable || return 2
    find_jar_sources
    record_rows "$1" | while read -r _ _ _ _ _ sha1 stored; do
        fetch_jar "$stored" "$sha1" || exit
    done || return
    { echo "$1" >"$RECORD.part"; } 2>/dev/null || return 2
    sync "$RECORD.part" 2>/dev/null
    find "$APPLICATIONS" -name '*.jar.part' | while read -r part; do mv "$part" "${part%.part}"; done
    mv "$RECORD.part" "$RECORD" || return 2
    rm -f "$DOWNLOAD" "$APPLICATIONS/deployed"
)
fetch_missing_jars() { # record
    find_jar_sources
    record_rows "$1" | while read -r _ _ _ _ _ sha1 stored; do
        file=$APPLICATIONS/$(jar_path "$stored")
        [ -s "$file" ] || { fetch_jar "$stored" "$sha1" && mv "$file.part" "$file" 2>/dev/null; }
    done
    remove_parts
}
prune_jars() { # record
    kept=$(record_rows "$1" | while read -r _ _ _ _ _ _ stored; do echo "$APPLICATIONS/$(jar_path "$stored")"; done)
    pruned_checksums=$(find "$APPLICATIONS" -name '*.jar' -o -name '*.toml' | while read -r file; do
        has_line "$kept" "$file" || { compute_checksum "$file" && rm -f "$file"; }
    done)
    retire_jars "$pruned_checksums" "$(for file in $kept; do compute_checksum "$file"; done)"
    find "$APPLICATIONS" -mindepth 1 -depth -type d -exec rmdir {} + 2>/dev/null
}
# Retires the JARs of a version that has failed to start. Such a version is never in the record, so `prune_jars` misses
# them: they are the unrecorded JARs that a deployment has added to /tmp. Returns 1 while the version may still run.
retire_failed_jars() { # record
    # If a recorded slice has no checksum, its JAR would look like that of a failed version, so nothing is retired.
    if record_rows "$1" | grep -qE '^current [^ ]+ [^ ]+ [1-9][0-9]* [0-9]+ - '; then return 0; fi
    added_checksums=$(find /tmp/aether-*.jar -newer "$UNLOCKED" -exec ls -i {} + 2>/dev/null | sort -un |
        while read -r _ file; do compute_checksum "$file"; done)
    [ -n "$added_checksums" ] || return 0
    deployed_slices=$(observe_blueprints) && is_unchanged "$1" || return
    echo "$deployed_slices" | while read -r _ _ slice _; do
        case $1 in *" $slice "*) ;; *) [ -z "$slice" ] || exit ;; esac
    done || return
    retire_jars "$added_checksums" "$(record_rows "$1" | cut -d ' ' -f 6)"
}
