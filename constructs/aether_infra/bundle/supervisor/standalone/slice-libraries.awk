# Print the libraries in the dependency files of a slice. Aether loads the lower bound of a range
# (`SharedDependencyLoader.java`).

/^\[/ { has_libraries = ($0 ~ /^\[(shared|infra)\]/) }
{
    sub(/:[[(^~=<>]+/, ":")
    sub(/[,#\r].*/, "")
}
# The coordinates become file names, so only safe characters are accepted.
has_libraries && $1 ~ /^[A-Za-z0-9_.-]+:[A-Za-z0-9_.-]+:[A-Za-z0-9_.-]+$/ { print $1 }
