# Print `NAME ID ARTIFACT STAGE SHA1` for the current slices and libraries in the rows of a record. A library has the
# stage `-`. The blueprint's JAR is left out, because it has the migrations, which a worker must never run.

function print_jar(id, artifact, instances, stage, sha1) {
    if (artifact != id) print without_version(id), id, artifact, (instances > 0 ? stage : "-"), sha1
}

# The fields become file names, so only safe characters are accepted.
/^current [A-Za-z0-9_.: -]*$/ { print_jar($2, $3, $4, $5, $6) }
