# Read the JSON rows of the dynamic configuration, and collect each standalone worker's `state` and the generation that
# it last `ran`. Other programs include this file.

function add_report(id, report,    words) {
    split(report, words, /[ ;]/)
    if (words[2] == "stopped") return
    state[id] = words[2]
    ran[id] = words[3]
}
function has_word(words, word) {
    return index(" " words " ", " " word " ")
}

BEGIN { FS = "\t" }
sub("^" KEY_WORKER "[.]", "") { add_report($1, $2) }
