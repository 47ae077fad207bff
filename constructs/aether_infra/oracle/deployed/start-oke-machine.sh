# Start a machine of an OKE cluster, which can pull images from our repositories in Oracle Cloud's registry by its own identity.
set -u

metadata() {
    curl --fail --silent --retry 5 --header 'Authorization: Bearer Oracle' \
        "http://169.254.169.254/opc/v2/instance/metadata/$1"
}
metadata oke_init_script | base64 --decode >/var/run/oke-init.sh
repositories=$(metadata aether-image-repositories)
arguments=$(metadata kubelet-extra-args || true)
folder=/usr/local/lib/aether

write_credential_provider() {
    install -d -m 0755 "$folder/bin"
    cat >"$folder/bin/ocir-credentials" <<'END'
#!/bin/bash
# The kubelet asks for the credentials of an image's registry.
set -euo pipefail
export HOME=/root PATH=/usr/local/bin:/usr/bin:/bin
image=$(sed -n 's/.*"image"[ :]*"\([^"]*\)".*/\1/p')
host=$(echo "$image" | cut -d/ -f1)
token=$(oci raw-request --auth instance_principal --http-method GET \
    --target-uri "https://$host/20180419/docker/token" --query data.token --raw-output)
printf '{"apiVersion":"credentialprovider.kubelet.k8s.io/v1","kind":"CredentialProviderResponse",'
printf '"cacheKeyType":"Registry","cacheDuration":"50m0s",'
printf '"auth":{"%s":{"username":"BEARER_TOKEN","password":"%s"}}}\n' "$host" "$token"
END
    chmod 0755 "$folder/bin/ocir-credentials"
    cat >"$folder/credential-provider.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
  - name: ocir-credentials
    apiVersion: credentialprovider.kubelet.k8s.io/v1
    defaultCacheDuration: 50m0s
    matchImages:
$(printf '      - %s\n' $repositories)
END
}

# Without credentials, the machine still runs public images. Oracle's own images are public, too.
if [ -n "$repositories" ] && install_cli && write_credential_provider; then
    arguments="$arguments --image-credential-provider-bin-dir=$folder/bin"
    arguments="$arguments --image-credential-provider-config=$folder/credential-provider.yaml"
fi
bash /var/run/oke-init.sh --kubelet-extra-args "$arguments"
