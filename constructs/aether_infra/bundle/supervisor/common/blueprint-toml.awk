# Print the blueprint `id` for lines `SLICE INSTANCES`. If `pinned` is set, the autoscaler may not lower the counts.

function print_slice(slice, instances) {
    print "[[slices]]\nartifact = \"" slice "\"\ninstances = " instances
    if (pinned) print "minAvailable = " instances
}

BEGIN { print "id = \"" id "\"" }
{ print_slice($1, $2) }
