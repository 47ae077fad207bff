# Give the role VIEWER to every entry `KEY:NAME:ROLES:ROLE;` of `AETHER_API_KEYS`. All but KEY are optional.

function print_viewer(key, name, roles) {
    printf "%s:%s:%s:VIEWER;", key, (NF > 1 ? name : "key-" NR), (NF > 2 ? roles : "service")
}

BEGIN {
    RS = ";"
    FS = ":"
}
/[!-~]/ { print_viewer($1, $2, $3) }
