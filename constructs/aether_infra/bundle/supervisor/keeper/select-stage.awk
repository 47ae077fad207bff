# Print `SLICE INSTANCES` for the `want` facts of the application `id`, up to the stage `last`, or `all`.

$1 == "want" && $2 == id && (last == "all" || $5 <= last) { print $3, $4 }
