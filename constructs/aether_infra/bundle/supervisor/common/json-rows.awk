# Print a line for each scalar of a JSON document: its keys and indexes, then the value, separated by tabs.
# Strings keep their escapes, so they contain neither tabs nor newlines. A truncated document prints nothing and fails.

function add_row(value,    level, row) {
    for (level = 1; level <= depth; level++) row = row name[level] "\t"
    output[++rows] = row value
}
function read_string(text) {
    if (expects_key) name[depth] = text
    else add_row(text)
    expects_key = 0
}
function read_token(token) {
    if (token == "{" || token == "[") {
        name[++depth] = 0
        expects_key = is_object[depth] = (token == "{")
    } else if (token == "}" || token == "]") {
        depth--
        expects_key = 0
    } else if (token == ",") {
        if (is_object[depth]) expects_key = 1
        else name[depth]++
    } else if (token != ":") add_row(token)
}
function read_between_strings(text,    tokens, count, i) {
    gsub(/[][{},:]/, " & ", text)
    gsub(/[\r\n]/, " ", text)
    count = split(text, tokens, " ")
    for (i = 1; i <= count; i++) read_token(tokens[i])
}

BEGIN { RS = "\001" }
{ document = document $0 }
END {
    # Once escaped backslashes and quotes are replaced, splitting at the quotes makes every second part a string.
    gsub(/\\\\/, "\\u005c", document)
    gsub(/\\"/, "\\u0022", document)
    count = split(document, parts, "\"")
    for (i = 1; i <= count; i++) {
        if (i % 2) read_between_strings(parts[i])
        else read_string(parts[i])
    }
    if (depth != 0 || count % 2 == 0) exit 1
    for (i = 1; i <= rows; i++) print output[i]
}
