# Print the path in a Maven repository for each line `GROUP:ARTIFACT:VERSION`.

function print_path(group, artifact, version) {
    gsub(/\./, "/", group)
    print group "/" artifact "/" version "/" artifact "-" version ".jar"
}

BEGIN { FS = ":" }
{ print_path($1, $2, $3) }
