# Report the counts of the application port's responses. Only a node with the repairs counts them.
#
# /tmp/request-counts  has the numbers of responses, errors and shed requests: see `java/web/RequestCounts.java`
#
# Reads: REPAIRS
# Sets: nothing

# The repairs write the file only if it exists when Java starts.
reset_request_counts() {
    if [ "$REPAIRS" = on ]; then echo 0 0 0 >/tmp/request-counts; fi
}
is_shedding() { # requests, and how many of them were shed
    [ "$2" -gt 0 ] && [ $((100 * $2)) -ge "$1" ]
}
observe_requests() {
    [ "$REPAIRS" = on ] && [ -s /tmp/request-counts ] || return
    last_requests=$request_count last_shed=$shed_count
    read -r request_count error_count shed_count _ </tmp/request-counts
    [ -n "$last_requests" ] || return
    set_flag /tmp/health/shedding is_shedding $((request_count - last_requests)) $((shed_count - last_shed))
}
print_request_metrics() {
    [ -n "$request_count" ] || return
    print_gauge requests_total "$request_count"
    print_gauge request_errors_total "$error_count"
    print_gauge requests_shed_total "$shed_count"
}
