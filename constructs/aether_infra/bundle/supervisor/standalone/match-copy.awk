# Read the lines `ID ARTIFACT STAGE SHA1` of a version, and then the value of the key `copy.NAME`. Print the same lines for
# the copy, if it was made from exactly these slices. A copy whose value starts with `service` also needs the repairs.
# It shares the libraries of the original.

function add_original(line, artifact, stage, sha1) {
    if (stage == "-") libraries = libraries line "\n"
    else originals = originals (originals == "" ? "" : " ") artifact " " sha1
}
function print_copy(value,    parts, count, i) {
    count = split(value, parts, ";")
    if (parts[1] != originals && !(repairs == "on" && parts[1] == "service " originals)) return
    for (i = 2; i <= count; i++) print parts[i]
    printf "%s", libraries
}

/[^A-Za-z0-9_.:; -]/ { next }
/;/ { print_copy($0) }
!/;/ && NF == 4 { add_original($0, $2, $3, $4) }
