# Succeed if all locks have expired after `age` seconds. A lock is a line `KEY PURPOSE TIME LIFETIME`.
# A malformed one must not block deployments forever, so it lasts `fallback` seconds.

{ lifetime = $4 ? $4 : fallback }
age < lifetime { exit 1 }
