# Read JSON documents, mostly from standard input.
#
# Reads: SUPERVISOR
# Sets: nothing

# Print a line for each scalar: its keys and indexes, then the value, separated by tabs.
json_rows() {
    awk -f "$SUPERVISOR/common/json-rows.awk"
}
select_rows() { # path, as for `json_get`; standard input has rows
    awk -v path="$1" -f "$SUPERVISOR/common/select-rows.awk"
}
# Print the values at a path. `*` matches any key or index: `json_get 'nodes * id'`.
json_get() {
    json_rows | select_rows "$1"
}
# Print a line with two fields for each object of a list.
json_fields() { # key of the list, name of a field, name of another
    json_rows | awk -v list="$1" -v first="$2" -v second="$3" -f "$SUPERVISOR/common/select-fields.awk"
}
# Returns 0 if a key of the object has the prefix. `case` only saves processes: it also matches text in a value.
has_json_key() { # object, start of a key
    case $1 in *"\"$2"*) printf %s "$1" | json_rows | grep -q "^$2" ;; *) return 1 ;; esac
}
