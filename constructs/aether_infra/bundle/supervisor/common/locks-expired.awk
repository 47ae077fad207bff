# Succeed if all locks have expired after `age` seconds. A lock is a line `KEY PURPOSE TIME LIFETIME`.
# A lock without a LIFETIME must not block deployments forever, so it expires after `fallback` seconds.

{ lifetime = $4 ? $4 : fallback }
age < lifetime { exit 1 }
