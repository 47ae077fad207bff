# Print each key of `AETHER_API_KEYS` once, as `KEY:NAME:ROLES:ROLE;`. In the input, all but KEY are optional.
#
# Aether would make a key without a ROLE an administrator, so such a key gets VIEWER. With `-v only_role=ROLE`, every
# key gets that role. As in Aether, the last entry for a key wins.

function trim(text) {
    gsub(/^[ \t\r\n]+|[ \t\r\n]+$/, "", text)
    return text
}
function choose_role(given) {
    if (only_role != "") return only_role
    return given == "ADMIN" || given == "OPERATOR" ? given : "VIEWER"
}

BEGIN {
    RS = ";"
    FS = ":"
}
trim($1) != "" {
    key = trim($1)
    if (!(key in entries)) keys[++count] = key
    role = choose_role(NF == 4 ? toupper(trim($4)) : "")
    entries[key] = (NF > 1 ? trim($2) : "key-" count) ":" (NF > 2 ? trim($3) : "service") ":" role
}
END {
    for (number = 1; number <= count; number++) printf "%s:%s;", keys[number], entries[keys[number]]
}
