# Print the record that `quorum` core nodes have. Reads the JSON rows of each node's dynamic configuration, then `end`.
# With `needs_applied`, a record counts only once it has been applied.

# After all nodes restart, the record is missing until they restore it. It counts as empty only if their disks are too.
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
