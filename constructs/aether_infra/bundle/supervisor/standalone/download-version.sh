# Copy the JARs of a version from the core nodes' repository to a standalone worker's repository.
#
# /tmp/worker/jars/  has the JARs, so that a new process of the worker needs no core node
#     ARTIFACT-SHA1         a JAR
#     ARTIFACT.libraries    lists the libraries found for a slice from another tool, because the record lacks them
#
# Reads: ADMIN_REQUEST_TIMEOUT CORE_MAX DOWNLOAD HTTP_ERROR KEY_DESIRED MANAGEMENT_PORT NODE_SETTINGS REQUEST_TIMEOUT
#   SUPERVISOR WGET_KEY_FILE WORKER artifact jar line pruned_checksums record sha1 stage target_host voter_hosts
#   worker_rank
# Sets: artifact jar pruned_checksums sha1 stage

# Each worker tries the core nodes in an order that depends on its rank, which spreads the load.
list_download_hosts() {
    # shellcheck disable=SC2086 # one argument for each host
    set -- $voter_hosts $voter_hosts
    shift $((worker_rank % CORE_MAX))
    echo "$*" | cut -d ' ' -f "1-$CORE_MAX"
}
# Whether a core node responds with 404. Any other error may pass, so it does not show that a JAR is missing.
lacks_jar() { # host, artifact
    choose_address "$1"
    jar_url=http://$target_host:$MANAGEMENT_PORT/repository/$(jar_path "$2")
    for key_file in "$WGET_KEY_FILE" "$WGET_KEY_FILE-operator"; do
        case $(WGETRC=$key_file request "$REQUEST_TIMEOUT" -S "$jar_url" 2>&1 >/dev/null) in
            *' 404 '*) return 0 ;;
            *' 403 '*) ;; # The node accepts only the operator key: see `get`.
            *) break ;;
        esac
    done
    return 1
}
# Returns 2 if a quorum of the core nodes lacks the JAR, and 1 for any other failure.
download_jar() { # artifact, checksum or -
    if [ -s "$WORKER/jars/$1-$2" ]; then return; fi
    denials=0
    for host in $(list_download_hosts); do
        if get_jar "$host" "$(jar_path "$1")"; then
            [ "$2" = - ] || [ "$2" = "$(compute_checksum "$DOWNLOAD")" ] || continue
            mv "$DOWNLOAD" "$WORKER/jars/$1-$2"
            return
        elif [ $? = "$HTTP_ERROR" ] && lacks_jar "$host" "$1"; then
            denials=$((denials + 1))
        fi
    done
    if is_quorum "$denials" "$CORE_MAX"; then return 2; else return 1; fi
}
# Aether's image has a JDK, but no `unzip`.
print_dependencies() ( # JAR
    rm -rf "$WORKER/META-INF" && cd "$WORKER" && feed_watchdog "$ADMIN_REQUEST_TIMEOUT" || exit
    if command -v unzip >/dev/null; then
        unzip -qo "$1" 'META-INF/*' || exit
    elif command -v jar >/dev/null; then
        env -u JAVA_TOOL_OPTIONS jar -xf "$1" META-INF/dependencies || exit
    else
        log "cannot look for the libraries of ${1##*/}, because the image has neither jar nor unzip"
    fi
    grep -hs '' META-INF/dependencies/* || true
)
# Aether assumes that a library in no repository is built in, so a slice would start without it, and fail later.
download_libraries() { # slice
    if [ -e "$WORKER/jars/$1.libraries" ]; then return; fi
    dependencies=$(print_dependencies "$WORKER/jars/$1--") || return
    libraries=''
    for library in $(printf '%s\n' "$dependencies" | awk -f "$SUPERVISOR/standalone/slice-libraries.awk"); do
        if download_jar "$library" -; then libraries="$libraries $library"; elif [ $? != 2 ]; then return 1; fi
    done
    replace_file "$WORKER/jars/$1.libraries" "$libraries"
}
download_version() { # version
    echo "$1" | while read -r _ artifact stage sha1; do
        if ! download_jar "$artifact" "$sha1"; then
            # A JAR without a checksum may be in a remote Maven repository, from which Aether downloads it.
            [ "$sha1" = - ] && echo "$NODE_SETTINGS" | grep -q remote: || exit
        elif [ "$sha1" = - ] && [ "$stage" != - ]; then
            download_libraries "$artifact" || exit
        fi
    done
}
# Downloads the JARs of a record that is not applied yet. It can still be undone, so only JARs with a checksum are safe.
download_ahead() {
    coming_record=$(print_core_key "$KEY_DESIRED") || return
    [ "$coming_record" != "$record" ] && [ "$coming_record" != "$downloaded_record" ] || return
    downloaded_record=$coming_record
    coming_jars=$(list_record_jars "$coming_record" | cut -d ' ' -f 2- | grep -v ' -$') && download_version "$coming_jars"
}
list_jar_names() { # versions
    echo "$1" | while read -r _ artifact _ sha1; do
        echo "$artifact-$sha1"
        [ "$sha1" = - ] || continue
        read_line "$WORKER/jars/$artifact.libraries"
        for library in $line; do echo "$library--"; done
    done
}
upload_version() { # version
    for jar in $(list_jar_names "$1"); do
        [ ! -s "$WORKER/jars/$jar" ] || put_jar "$WORKER/jars/$jar" "$(jar_path "${jar%-?*}")" || return
    done
}
prune_downloads() {
    needed_jars=$(list_jar_names "$(cat "$WORKER"/*/wanted "$WORKER"/*/running "$WORKER"/*/beside "$WORKER"/*/served 2>/dev/null)")
    pruned_checksums=$(for jar in "$WORKER"/jars/*; do
        name=${jar##*/}
        if has_line "$needed_jars" "$name" || has_line "$needed_jars" "${name%.libraries}--"; then continue; fi
        compute_checksum "$jar" && rm -f "$jar"
    done)
    [ -n "$pruned_checksums" ] || return 0
    retire_jars "$pruned_checksums" "$(for jar in "$WORKER"/jars/*; do compute_checksum "$jar"; done)"
}
