# The timeouts that only a standalone worker needs, in seconds.
#
# Reads: nothing
# Sets: DOWNLOAD_STAGGER FAILED_VERSION_TIMEOUT LONGEST_RESTART_INTERVAL POLL_INTERVAL TURN_STAGGER

# The time between two workers' requests for a turn.
TURN_STAGGER=3
# The workers spread the starts of their downloads over at most this time.
DOWNLOAD_STAGGER=20
# The wait before a restart if a version fails only on this worker. Each restart doubles it, up to the longest interval.
FAILED_VERSION_TIMEOUT=120
LONGEST_RESTART_INTERVAL=1920
# The time between two checks of a slice that is starting or stopping, or of the keys during a deployment.
POLL_INTERVAL=0.2
