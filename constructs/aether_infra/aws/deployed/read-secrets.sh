# Reads secrets from Secrets Manager and Parameter Store.

# secret NAME REFERENCE: print NAME=value. As in an ECS task definition, the reference is an ARN, optionally followed by
# a JSON key, a version stage and a version id. A dot after each command's own newline preserves those of the value.
secret() {
    region=$(echo "$2" | cut -d: -f4)
    case $2 in
    *:ssm:*)
        value=$(aws ssm get-parameter --region "$region" --with-decryption --name "$2" \
            --query Parameter.Value --output text && echo .)
        ;;
    *)
        stage=$(echo "$2" | cut -d: -f9) version=$(echo "$2" | cut -d: -f10)
        value=$(aws secretsmanager get-secret-value --region "$region" --secret-id "$(echo "$2" | cut -d: -f1-7)" \
            ${stage:+--version-stage "$stage"} ${version:+--version-id "$version"} \
            --query SecretString --output text && echo .)
        key=$(echo "$2" | cut -d: -f8)
        if [ -n "$key" ]; then
            value=$(printf %s "${value%?.}" |
                python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$key" && echo .)
        fi
        ;;
    esac
    printf '%s=%s\n' "$1" "${value%?.}"
}
