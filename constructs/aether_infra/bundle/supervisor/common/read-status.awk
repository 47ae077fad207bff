# Print the leader, and then a line for each member, from the JSON rows of a node's status.

BEGIN { FS = "\t" }
$1 == "leader" { leader = $2 }
$1 == "cluster" && $2 == "nodes" && $4 == "id" { members = members "\n" $5 }
END { print leader members }
