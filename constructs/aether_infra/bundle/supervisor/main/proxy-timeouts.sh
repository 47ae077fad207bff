# The timeouts that only the proxy needs, in seconds.
#
# Reads: nothing
# Sets: KEEP_ALIVE_MARGIN LAST_REQUESTS_TIMEOUT

# For the requests that the proxy still has after a drain.
LAST_REQUESTS_TIMEOUT=5
# A load balancer must be the one that closes an idle connection. That of Google Cloud keeps it for ten minutes.
KEEP_ALIVE_MARGIN=600
