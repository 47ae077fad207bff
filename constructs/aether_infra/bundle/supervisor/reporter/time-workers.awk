# Print `ID:GENERATION SINCE VERDICT` for each standalone worker that is behind the record. VERDICT is `overdue` or `-`.
#
# Reads its last output, and the dynamic configuration's rows. Nothing has held the workers up for `unhindered` seconds.

function is_overdue(id, mark,    seconds) {
    seconds = now - since[mark]
    if (has_word(overdue, mark) || seconds >= longest) return 1
    return state[id] == "serving" && seconds >= timeout && unhindered >= timeout
}

$1 == KEY_DESIRED { split($2, record, ";") }
$1 == KEY_OVERDUE { overdue = $2 }
NF == 1 && split($0, earlier, " ") { since[earlier[1]] = earlier[2] }
END {
    for (id in state) {
        if (ran[id] + 0 == record[1] + 0) continue
        mark = id ":" ran[id]
        if (!(mark in since)) since[mark] = now
        print mark, since[mark], (is_overdue(id, mark) ? "overdue" : "-")
    }
}
