# Print the `same-code` and `planned` facts at `time`. Reads the rows of the record, the JSON rows of the dynamic
# configuration, and the output of `planned-since.awk`. `applications/temporary_copy.py` describes the keys `copy.NAME`.

function compare_copy(line,    parts, words, i) {
    split(line, parts, ";")
    for (i = split(parts[1], words); i > 2; i -= 2) if (checksum[words[i - 1]] != words[i]) return
    print "same-code", parts[2]
}

$1 == "current" { checksum[$3] = $6 }
index($1, KEY_COPY ".") == 1 { compare_copy($0) }
index($1, OWN_GROUP) == 1 && $2 <= time { print "planned", $1, time - $2 }
