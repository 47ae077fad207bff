# Print the values of the JSON rows at `path`: keys and indexes separated by spaces, of which `*` matches any.

BEGIN {
    FS = "\t"
    depth = split(path, name, " ")
}
NF == depth + 1 {
    # Appending "" makes awk compare numbers as strings.
    for (i = 1; i <= depth; i++) if (name[i] != "*" && name[i] "" != $i "") next
    print $NF
}
