# Print the names of the environment variables that could collide with the supervisor's own.

BEGIN { for (name in ENVIRON) if (name ~ /^[a-z_]+$/) print name }
