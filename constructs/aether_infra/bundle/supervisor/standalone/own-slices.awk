# Print `SLICE STATE` for each instance in the JSON rows of a standalone worker's slices.

BEGIN { FS = "\t" }
# slices SLICE artifact VALUE
$3 == "artifact" { artifact[$2] = $4 }
# slices SLICE instances INSTANCE state VALUE
$5 == "state" { state[$2] = $6 }
END { for (slice in state) print artifact[slice], state[slice] }
