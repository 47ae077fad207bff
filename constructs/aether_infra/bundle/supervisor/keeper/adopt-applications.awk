# Print a new record with the number `generation`, in which the applications in `adopted` have their running versions.
#
# Reads the rows of the old record, and the `have` facts. Drops our temporary blueprints, which never belong in a
# record, although a record that Aether Infra 0.6.0 has saved can list them.

function add_row(application, artifact, instances) {
    added = added ";current " application " " artifact " " instances " 0 - " artifact
}
function adopt_slice(application, slice, instances,    name) {
    name = without_version(application)
    if (!(name in is_adopted)) add_row(application, application, 0)
    is_adopted[name] = 1
    add_row(application, slice, instances)
}

{ application = $2 }
index(application, OWN_GROUP) == 1 { next }
$1 == "current" || $1 == "previous" {
    rows[++count] = $0
    names[count] = without_version(application)
}
$1 == "have" && index(" " adopted " ", " " application " ") { adopt_slice(application, $3, $4) }
END {
    for (i = 1; i <= count; i++) if (!(names[i] in is_adopted)) kept = kept ";" rows[i]
    print generation kept added
}
