# Print the record that `quorum` core nodes have, from the JSON rows of each one's dynamic configuration and a line `end`.
# With `needs_applied`, a record counts only once it has been applied.

# After a restart of all nodes, the record is missing until they have restored it. It is empty only if their disks are.
function find_vote(    parts) {
    if (desired == "") return empty_disks >= quorum && !used_disks ? "0" : ""
    split(desired, parts, ";")
    return needs_applied == "" || applied == parts[1] ? desired : ""
}
function count_vote(vote) {
    if (vote != "" && ++votes[vote] == quorum) print vote
    desired = applied = empty_disks = used_disks = ""
}

BEGIN { FS = "\t" }
$1 == KEY_DESIRED { desired = $2 }
$1 == KEY_APPLIED { applied = $2 }
index($1, KEY_NODE ".") == 1 { if ($2 ~ /^0 /) empty_disks++; else used_disks++ }
$0 == "end" { count_vote(find_vote()) }
