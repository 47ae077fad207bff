# Print the CPU time in the lines of `/proc/PID/stat`: user and system, of each process and of its finished children.

{
    sub(/.*\)/, "") # the process's name may contain spaces
    ticks += $12 + $13 + $14 + $15
}
END { printf "%.0f", ticks }
