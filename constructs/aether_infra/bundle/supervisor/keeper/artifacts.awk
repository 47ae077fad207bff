# Functions for Maven coordinates, `GROUP:ARTIFACT:VERSION`. Other programs include this file.

function without_version(artifact) {
    sub(/:[^:]*$/, "", artifact)
    return artifact
}
