# Print the cause of the last failed instance in the JSON rows of a node's events. Run it with LC_ALL=C.
#
# The cause is text from an application. Percent-encoding keeps it valid in JSON, and keeps it from ending a report.

# Returns a stack trace's innermost cause, or else its first lines, like `_root_cause` in `applications/responses.py`.
function find_cause(trace,    lines, count, i, line, innermost, first, taken) {
    count = split(trace, lines, /\\n/)
    for (i = 1; i <= count; i++) {
        line = lines[i]
        gsub(/\\(u....|.)/, " ", line)
        gsub(/^ +| +$/, "", line)
        if (line ~ /^(at [^ ]+\(.*\)|\.\.\. [0-9]+ more|Composite:|Cause:)?$/) continue
        if (sub(/^Caused by: /, "", line)) innermost = line
        else if (++taken <= 3 && !is_seen[line]++) first = first (first == "" ? "" : ": ") line
    }
    return innermost == "" ? first : innermost
}
function encode(text,    code, i, byte, encoded) {
    for (i = 1; i < 256; i++) code[sprintf("%c", i)] = i
    code["\001"] = code["\\"]
    for (i = 1; i <= length(text); i++) {
        byte = substr(text, i, 1)
        encoded = encoded (byte ~ /[A-Za-z0-9 .,:'()_=\/-]/ ? byte : sprintf("%%%02X", code[byte]))
    }
    return encoded
}

BEGIN { FS = "\t" }
# EVENT type VALUE
$2 == "type" { type = $3 }
# EVENT details reason VALUE
$3 == "reason" && type == "DEPLOYMENT_FAILED" { reason = $4 }
END {
    # Undo the escapes of `json-rows.awk`. A backslash becomes \001 for now, so that it cannot start another escape.
    gsub(/\\u0022/, "\"", reason)
    gsub(/\\u005c/, "\001", reason)
    print encode(substr(find_cause(reason), 1, 500))
}
