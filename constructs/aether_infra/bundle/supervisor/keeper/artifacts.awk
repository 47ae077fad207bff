# Functions for Maven coordinates, `GROUP:ARTIFACT:VERSION`. Other programs include this file.

function without_version(artifact) {
    sub(/:[^:]*$/, "", artifact)
    return artifact
}
# The slices of a temporary copy have a prefix: see `cluster/protocol.py`.
function is_copy(slice) {
    return slice ~ ("^" COPY_PATTERN "[.]")
}
function original_name(slice) {
    return without_version(is_copy(slice) ? substr(slice, index(slice, ".") + 1) : slice)
}
