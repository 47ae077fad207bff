# Print the record for a file in format 1: lines `slice ARTIFACT`, then `blueprint ID`, for each application.
# The instance counts are in the blueprint's JAR, or in a TOML file next to it.

function add_row(application, artifact, instances) {
    record = record ";current " application " " artifact " " instances " 0 - " artifact
}
function add_application(application,    i) {
    add_row(application, application, 0)
    for (i = 1; i <= count; i++) add_row(application, slices[i], 3)
    count = 0
}

$1 == "slice" { slices[++count] = $2 }
$1 == "blueprint" { add_application($2) }
END { if (record != "") print 1 record }
