# shellcheck shell=sh
# The functions of the other scripts. Those that they call take the directory of a module first.
terraform=${TERRAFORM_BINARY_NAME:-terraform}
export TF_VAR_aether_tfvars_passed=true

restore_guards() {
    rm -f "$1/unprotected_override.tf" "$1/unprotected.tf"
}
trap 'restore_guards .; restore_guards workload' EXIT
trap 'exit 130' HUP INT QUIT TERM

initialize() {
    restore_guards "$1"
    # An old lock file may conflict with versions.tf, hence -upgrade.
    "$terraform" -chdir="$1" init -input=false -upgrade
    warn_of_hidden_values "$1"
}

# The scripts pass aether.tfvars with -var-file, which hides the sources that plain Terraform would prefer.
warn_of_hidden_values() {
    sed -n 's/^[^[:alnum:]#/"]*\([a-z_][a-z_]*\)[[:space:]]*=.*/\1/p' "$1/aether.tfvars" | while read -r name; do
        {
            if printenv "TF_VAR_$name" >/dev/null; then echo "TF_VAR_$name"; fi
            grep -Els "^[[:space:]]*${name}[[:space:]]*=" "$1/terraform.tfvars" "$1"/*.auto.tfvars || true
            grep -Els "\"$name\"[[:space:]]*:" "$1/terraform.tfvars.json" "$1"/*.auto.tfvars.json || true
        } | while read -r source; do
            echo "Warning: this script takes $name from $1/aether.tfvars, but plain Terraform from $source. Remove one." >&2
        done
    done
}

# Print the value of `protect` in the last complete apply, or nothing if the state has no guards.
applied_protect() {
    state=$("$terraform" -chdir="$1" state pull) || return
    case $(printf %s "$state" | tr -d ' \r\n') in
    *'"input":{"value":{"protected":true}'*) echo true ;;
    *'"input":{"value":{"protected":false}'*) echo false ;;
    *'"name":"protected","provider":"provider[\"terraform.io/builtin/terraform\"]","instances":[{'*) echo true ;;
    esac
}

# Terraform allows no variable in prevent_destroy, so override it until this script ends. The state is not touched.
lift_guards() {
    # If this script is killed, the required variable keeps Terraform from using the override unnoticed.
    export TF_VAR_run_apply_sh_to_restore_the_guards=
    echo 'variable "run_apply_sh_to_restore_the_guards" {}' >"$1/unprotected.tf"
    cp "$1/files/lift-guards.tf" "$1/unprotected_override.tf"
}

# Run `apply` or `destroy`, and continue after a deletion that the provider has wrongly reported as failed.
run_to_end() {
    run_terraform "$@" || { await_pool "$1" && run_terraform "$@"; }
}

# Wait while DigitalOcean deletes the Droplets' autoscale pool, and succeed once it is gone. The provider fails as soon as
# the pool reports `deleting`: https://github.com/digitalocean/terraform-provider-digitalocean/issues/1605
await_pool() {
    grep -q digitalocean/digitalocean "$1/versions.tf" || return
    pool=$("$terraform" -chdir="$1" state list | grep '^digitalocean_droplet_autoscale\.') || return
    pauses=0
    while [ "$pauses" -lt 40 ]; do
        drift=$("$terraform" -chdir="$1" plan -refresh-only -input=false -no-color -var-file=aether.tfvars -target="$pool") || return
        case $drift in
        *"# $pool has been deleted"*) return 0 ;;
        *'"deleting"'*) echo "DigitalOcean has accepted the deletion of the autoscale pool, despite that error. Waiting" >&2 ;;
        *) return 1 ;;
        esac
        sleep 15
        pauses=$((pauses + 1))
    done
    return 1
}

# Run `apply` or `destroy`. A hangup or a broken pipe would kill Terraform, and after a second interrupt it exits without
# saving the state. So it runs in a session of its own, where it gets only the first signal. Later ones end its providers,
# because that of Kubernetes ignores an interrupt while it waits for pods. Terraform handles that like any failed operation.
run_terraform() {
    directory=$1
    shift
    set -- "$terraform" -chdir="$directory" "$@"
    if command -v perl >/dev/null; then
        # A background command starts with SIGINT ignored, so Terraform would miss one that arrives while it loads.
        # shellcheck disable=SC2016 # The variables are Perl's.
        relay_signals perl -MPOSIX -e '$SIG{INT} = "DEFAULT"; setsid; exec @ARGV or die $!' "$@"
    else # Alpine
        relay_signals setsid "$@"
    fi
}

relay_signals() {
    pipes=$(mktemp -d)
    mkfifo "$pipes/output" "$pipes/errors"
    pid=
    interrupted=
    trap 'stop_terraform || true' INT QUIT TERM
    trap '[ "$interrupted" ] || stop_terraform || true' HUP # A terminal that closes can send several.
    trap '' PIPE
    relay_output "$pipes/output" &
    relay_output "$pipes/errors" >&2 &
    # A background command would otherwise not get the answer to its prompt.
    { "$@" <&3 & } 3<&0 >"$pipes/output" 2>"$pipes/errors"
    pid=$!
    [ -z "$interrupted" ] || kill "$pid" # It has only just started.
    status=0
    wait "$pid" || status=$?
    until wait; do :; done # A signal ends the wait early.
    rm -r "$pipes"
    if [ "$interrupted" ]; then
        echo "error: interrupted. To continue, run the script again" >&2 || true
        exit 130
    fi
    trap 'exit 130' HUP INT QUIT TERM
    trap - PIPE
    return "$status"
}

# Copy a pipe to standard output, and keep reading it if the terminal or a program such as `tee` is gone.
relay_output() {
    trap '' HUP INT QUIT TERM
    { cat 2>/dev/null || cat >/dev/null; } <"$1"
}

stop_terraform() {
    if [ -z "$interrupted" ]; then
        interrupted=yes
        # The whole group, as a terminal would do, because Terraform may have a wrapper. Without a group, it has not started.
        [ -z "$pid" ] || kill -s INT -- "-$pid" 2>/dev/null || kill "$pid"
        echo "stopping: waiting until Terraform has saved and unlocked the state" >&2
        echo "Another Ctrl-C aborts the running operations, but a resource that is being created would be missing from the state." >&2
    else
        for provider in $(pgrep -g "$pid" -f 'terraform-provider-[^/ ]*$'); do kill "$provider"; done
    fi
}
