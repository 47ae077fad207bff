# Shell functions for Azure VMs. CLIENT_ID identifies the VM's managed identity.

field() { # NAME: print a field of the JSON object on stdin
    python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]], end="")' "$1"
}
access_token() { # RESOURCE: print a token for an Azure service
    curl -sSf -m 20 --retry 5 -H Metadata:true --get http://169.254.169.254/metadata/identity/oauth2/token \
        --data-urlencode api-version=2018-02-01 --data-urlencode "client_id=$CLIENT_ID" \
        --data-urlencode "resource=$1" | field access_token
}
log_in() { # log in to the image's registry, if that is an Azure Container Registry
    registry=$(. /etc/aether/settings.sh; echo "${IMAGE%%/*}")
    case $registry in *.azurecr.*) ;; *) return 0 ;; esac
    access_token https://management.azure.com/ |
        curl -sSf -m 20 --retry 5 "https://$registry/oauth2/exchange" --data-urlencode grant_type=access_token \
            --data-urlencode "service=$registry" --data-urlencode access_token@- | field refresh_token |
        docker login --username 00000000-0000-0000-0000-000000000000 --password-stdin "$registry"
}
secret() { # SECRET_ID: print a secret from Key Vault
    echo "Authorization: Bearer $(access_token https://vault.azure.net)" |
        curl -sSf -m 20 --retry 5 -H @- "$1?api-version=7.4" | field value
}
variable() { # NAME SECRET_ID: print NAME=value
    value=$(secret "$2")
    if [ -z "$value" ] || [ "$(printf '%s\n' "$value" | wc -l)" -ne 1 ]; then
        echo "$2 cannot be read, or has several lines" >&2
        return 1
    fi
    printf '%s=%s\n' "$1" "$value"
}
