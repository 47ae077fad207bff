# Print the `want` and `previous` facts for the rows of a record. `everywhere` replaces the instance counts, if it is set.

function want_slice(application, slice, instances, stage) {
    # The row of a blueprint's own JAR has no instances.
    if (instances > 0) print "want", application, slice, (everywhere ? everywhere : instances), stage
}

$1 == "previous" { print $1, $2 }
$1 == "current" { want_slice($2, $3, $4, $5) }
