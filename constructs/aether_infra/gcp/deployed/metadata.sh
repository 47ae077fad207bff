# Shell functions for Compute Engine VMs.

metadata() { # PATH: print a value from the instance metadata
    curl -sSf -m 20 -H Metadata-Flavor:Google "http://metadata.google.internal/computeMetadata/v1/instance/$1"
}
access_token() { # print a token of the VM's service account
    metadata service-accounts/default/token | sed -n 's/.*"access_token" *: *"\([^"]*\)".*/\1/p'
}
secret() { # VERSION: print a secret version from Secret Manager
    curl -sSf -m 20 -H "Authorization: Bearer $(access_token)" "https://secretmanager.googleapis.com/v1/$1:access" |
        sed -n 's/.*"data" *: *"\([^"]*\)".*/\1/p' | tr -- '-_' '+/' | base64 -d
}
variable() { # NAME VERSION: print NAME=value
    value=$(secret "$2")
    if [ -z "$value" ] || [ "$(printf '%s\n' "$value" | wc -l)" -ne 1 ]; then
        echo "$2 cannot be read, or has several lines" >&2
        return 1
    fi
    printf '%s=%s\n' "$1" "$value"
}
