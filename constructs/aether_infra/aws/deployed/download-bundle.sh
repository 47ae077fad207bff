# Downloads a Fargate task's bundle to /tmp/bundle.tar, with the credentials of the task role. It is the first part of the
# container's command, and `fail` comes from `bundle/unpack.sh.in`. The image has no AWS CLI, so it signs the request itself.
# Sources (as of 2027-01): https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html and
# https://docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html

# A shell runs a trap at once only while it is in `wait`.
trap 'kill $! 2>/dev/null; exit 143' TERM
# The subshell keeps the credentials and its other variables from the node.
(
    command -v wget >/dev/null && command -v openssl >/dev/null || fail 'the image needs wget and openssl'
    url=$AETHER_INFRA_BUNDLE_URL region=$AETHER_INFRA_BUNDLE_REGION file=/tmp/bundle.tar
    address=${url#*://}
    host=${address%%/*} target=/${address#*/}
    names='host;x-amz-content-sha256;x-amz-date;x-amz-security-token'

    # A proxy that is set for the applications must not get the credentials.
    get() { wget --no-config --no-proxy --max-redirect=0 --tries=1 --timeout=10 "$@"; }
    # JSON may escape a slash.
    field() { printf %s "$role" | sed -n "s/.*\"$1\" *: *\"\([^\"]*\)\".*/\1/p" | tr -d '\134'; }
    hmac() { printf %s "$2" | openssl dgst -sha256 -mac HMAC -macopt "$1" -r | cut -c 1-64; }

    sign() {
        request=$(printf '%s\n' GET "${target%%\?*}" "${target#*\?}" "host:$host" x-amz-content-sha256:UNSIGNED-PAYLOAD \
            "x-amz-date:$now" "x-amz-security-token:$token" '' "$names" UNSIGNED-PAYLOAD)
        text=$(printf '%s\n' AWS4-HMAC-SHA256 "$now" "$scope" "$(printf %s "$request" | sha256sum | cut -c 1-64)")
        key=key:AWS4$(field SecretAccessKey)
        for part in "${now%T*}" "$region" s3 aws4_request "$text"; do
            key=hexkey:$(hmac "$key" "$part")
        done
        echo "${key#*:}"
    }

    download() {
        cause='ECS gives the task no credentials'
        role=$(get -q -O - "http://169.254.170.2$AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") || return
        token=$(field Token) now=$(date -u +%Y%m%dT%H%M%SZ)
        scope=${now%T*}/$region/s3/aws4_request
        log=$(get -nv --content-on-error -O $file --header="x-amz-date: $now" --header="x-amz-security-token: $token" \
            --header='x-amz-content-sha256: UNSIGNED-PAYLOAD' \
            --header="Authorization: AWS4-HMAC-SHA256 Credential=$(field AccessKeyId)/$scope, SignedHeaders=$names, Signature=$(sign)" \
            "$url" 2>&1) && return
        # The rest of an error from S3 can repeat the token.
        cause=$(sed -n 's|.*<Code>\([A-Za-z]*\)</Code>.*|\1|p' $file 2>/dev/null)
        cause=${cause:-$(printf %s "$log" | tr '\n' ' ')}
        rm -f $file
        return 1
    }

    # A new permission can take more than a minute to reach S3.
    for pause in 1 2 4 8 15 30 30 30; do
        download && exit
        sleep $pause
    done
    download || fail "cannot download its bundle from $url: ${cause:-no response}"
) &
wait $! || exit
trap - TERM
unset AETHER_INFRA_BUNDLE_REGION AETHER_INFRA_BUNDLE_URL
