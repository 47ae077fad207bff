# Print the value of a metric in MiB, unless it is unknown.

$NF + 0 > 0 { printf "%d", $NF / 1048576; exit }
