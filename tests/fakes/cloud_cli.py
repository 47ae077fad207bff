"""A fake of the cloud CLIs. It rejects unknown commands and options, prints prepared responses, and opens tunnels.

`install` writes one executable per CLI, and `answers.json` next to them. That file maps a command, optionally followed
by the resource it names or by `*`, to its output. It also has these special entries:

- `port`: the local port to which tunnels lead.
- `down` and `silent`: targets to which a tunnel fails to open, or opens but gets no response.
- `scope`: the value that options such as `--project` must have. Anywhere else, nothing exists.
- `direct`: by ID, what a direct read finds if the listing is stale; null if the resource no longer exists.
- `fail`: the error message of a command that fails.
- `permitted`: the only calls that the caller may make, as `name_permission` names them. Default: all.
- `then`: pairs of a command and further answers, which take effect in order as each command is called.

`cli_filters` applies a call's selectors and filters to its output, and `cli_locks` stores the operations lock.
"""

import os
import sys

import cli_filters
import cli_locks
import cli_reads
import quick_json as json

TYPE_CHECKING = False  # Tests start this program hundreds of times, so it imports as little as possible.
if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path
    from typing import Any, TextIO

COMMANDS = {
    # https://docs.aws.amazon.com/cli/latest/reference/
    "aws ec2 describe-instances": {"--filters", "--instance-ids", "--region", "--output"},
    "aws ec2 terminate-instances": {"--instance-ids", "--region", "--output"},
    "aws ecs describe-services": {"--cluster", "--services", "--region", "--output"},
    "aws ssm delete-parameter": {"--name", "--region", "--output"},
    "aws ssm put-parameter": {"--name", "--type", "--value", "--overwrite", "--region", "--output"},
    "aws ecs stop-task": {"--cluster", "--task", "--region", "--output"},
    "aws ecs wait tasks-stopped": {"--cluster", "--tasks", "--region"},
    "aws eks describe-cluster-versions": {"--region", "--output"},
    "aws elbv2 describe-listeners": {"--listener-arns", "--region", "--output"},
    "aws elbv2 describe-load-balancers": {"--load-balancer-arns", "--region", "--output"},
    "aws elbv2 describe-rules": {"--listener-arn", "--region", "--output"},
    "aws elbv2 describe-tags": {"--resource-arns", "--region", "--output"},
    "aws freetier get-account-plan-state": {"--region", "--output"},
    "aws logs filter-log-events": {
        "--log-group-name", "--start-time", "--log-stream-name-prefix", "--region", "--output",
    },
    "aws secretsmanager put-secret-value": {"--secret-id", "--secret-string", "--region", "--output"},
    "aws secretsmanager update-secret-version-stage": {
        "--secret-id", "--version-stage", "--move-to-version-id", "--region", "--output",
    },
    "aws ssm list-command-invocations": {"--command-id", "--details", "--region", "--output"},
    "aws ssm send-command": {"--document-name", "--instance-ids", "--parameters", "--region", "--output"},
    "aws sts assume-role": {"--role-arn", "--role-session-name", "--region", "--output"},
    "aws ec2 describe-dhcp-options": {"--dhcp-options-ids", "--region", "--output"},
    "aws ec2 authorize-security-group-ingress": {"--group-id", "--ip-permissions"},
    "aws ec2 create-security-group": {"--vpc-id", "--group-name", "--description", "--query", "--output"},
    "aws ec2 describe-security-groups": {"--group-ids", "--filters", "--query", "--region", "--output"},
    "aws ec2 delete-security-group": {"--group-id", "--region", "--output"},
    "aws ec2 delete-vpc-endpoints": {"--vpc-endpoint-ids", "--region", "--output"},
    "aws ec2 describe-network-acls": {"--filters", "--region", "--output"},
    "aws ec2 describe-subnets": {"--subnet-ids", "--filters", "--query", "--region", "--output"},
    "aws ec2 describe-managed-prefix-lists": {"--prefix-list-ids", "--region", "--output", "--filters", "--query"},
    "aws rds create-db-instance": {
        "--db-instance-identifier", "--engine", "--db-instance-class", "--db-name", "--master-username",
        "--master-user-password", "--db-subnet-group-name", "--vpc-security-group-ids", "--no-publicly-accessible",
        "--allocated-storage", "--storage-encrypted", "--multi-az", "--backup-retention-period",
        "--deletion-protection",
    },
    "aws rds create-db-subnet-group": {"--db-subnet-group-name", "--db-subnet-group-description", "--subnet-ids"},
    "aws rds describe-db-instances": {"--db-instance-identifier", "--query"},
    "aws rds create-db-snapshot": {"--db-instance-identifier", "--db-snapshot-identifier"},
    "aws rds describe-db-snapshots": {"--query"},
    "aws rds describe-orderable-db-instance-options": {"--engine", "--db-instance-class", "--region", "--output"},
    "aws rds reboot-db-instance": {"--db-instance-identifier", "--force-failover"},
    "aws rds wait db-instance-available": {"--db-instance-identifier"},
    "aws secretsmanager create-secret": {"--name", "--secret-string", "--query"},
    "aws secretsmanager get-random-password": {"--exclude-punctuation", "--query", "--output"},
    "aws ec2 describe-route-tables": {"--filters", "--region", "--output"},
    "aws ec2 describe-vpc-endpoints": {"--filters", "--query", "--region", "--output"},
    "aws ec2 get-managed-prefix-list-entries": {"--prefix-list-id", "--region", "--output"},
    "aws ec2 describe-vpcs": {"--vpc-ids", "--region", "--output"},
    "aws ec2 describe-instance-types": {"--instance-types", "--region", "--output"},
    "aws ecr get-login-password": {"--region"},
    "aws ecs describe-tasks": {"--cluster", "--tasks", "--region", "--output"},
    "aws ecs list-tasks": {"--cluster", "--desired-status", "--region", "--output"},
    "aws ecs update-service": {
        "--cluster", "--service", "--desired-count", "--force-new-deployment", "--region", "--output",
    },
    "aws ecs wait services-stable": {"--cluster", "--services", "--region"},
    "aws eks update-kubeconfig": {"--name", "--region", "--kubeconfig", "--role-arn"},
    "aws iam get-role": {"--role-name", "--region", "--output"},
    "aws iam list-roles": {"--path-prefix", "--region", "--output"},
    "aws iam simulate-principal-policy": {
        "--policy-source-arn", "--action-names", "--context-entries", "--region", "--output",
    },
    "aws acm list-certificates": {"--certificate-statuses", "--includes", "--region", "--output"},
    "aws acm list-tags-for-certificate": {"--certificate-arn", "--region", "--output"},
    "aws route53 list-hosted-zones": {"--region", "--output"},
    "aws route53 list-hosted-zones-by-vpc": {"--vpc-id", "--vpc-region", "--region", "--output"},
    "aws route53 list-resource-record-sets": {
        "--hosted-zone-id", "--start-record-name", "--start-record-type", "--max-items", "--region", "--output",
    },
    "aws servicediscovery list-namespaces": {"--region", "--output"},
    "aws servicediscovery list-tags-for-resource": {"--resource-arn", "--region", "--output"},
    "aws service-quotas get-service-quota": {"--service-code", "--quota-code", "--region", "--output"},
    "aws sts get-caller-identity": {"--region", "--output"},
    "aws secretsmanager get-secret-value": {
        "--secret-id", "--version-stage", "--version-id", "--region", "--output",
    },
    "aws ssm get-parameter": {"--query", "--name", "--with-decryption", "--region", "--output"},
    "aws ssm start-session": {"--target", "--document-name", "--parameters", "--region"},
    "aws acm describe-certificate": {"--certificate-arn", "--region", "--output"},
    "aws dynamodb describe-table": {"--table-name", "--region", "--output"},
    "aws ec2 describe-images": {"--image-ids", "--region", "--output"},
    "aws ecr describe-repositories": {"--registry-id", "--repository-names", "--region", "--output"},
    "aws iam get-policy": {"--policy-arn", "--region", "--output"},
    "aws iam get-user": {"--user-name", "--region", "--output"},
    "aws kms describe-key": {"--key-id", "--region", "--output"},
    "aws s3api head-bucket": {"--bucket", "--region", "--output"},
    "aws secretsmanager describe-secret": {"--secret-id", "--region", "--output"},
    "aws sns get-topic-attributes": {"--topic-arn", "--region", "--output"},
    "aws wafv2 get-web-acl": {"--scope", "--name", "--id", "--region", "--output"},
    # https://learn.microsoft.com/en-us/cli/azure/reference-index
    "az ad group show": {"--group", "--output"},
    "az storage account check-name": {"--name", "--output"},
    "az storage container exists": {"--auth-mode", "--account-name", "--name", "--output"},
    "az vm image show": {"--subscription", "--location", "--urn", "--output"},
    "az acr login": {"--name", "--expose-token", "--query", "--subscription", "--output"},
    "az aks get-credentials": {"--name", "--resource-group", "--subscription", "--file"},
    "az account show": {"--subscription", "--output"},
    "az aks get-versions": {"--location", "--subscription", "--output"},
    "az keyvault secret set": {"--vault-name", "--name", "--value", "--subscription", "--output"},
    "az monitor log-analytics query": {"--workspace", "--analytics-query", "--subscription", "--output"},
    "az monitor log-analytics workspace show": {"--ids", "--subscription", "--output"},
    "az vm run-command invoke": {"--command-id", "--ids", "--scripts", "--subscription", "--output"},
    "az vmss list-instances": {"--name", "--resource-group", "--subscription", "--output"},
    "az vmss run-command invoke": {"--command-id", "--ids", "--scripts", "--subscription", "--output"},
    "az feature show": {"--namespace", "--name", "--subscription", "--output"},
    "az keyvault list": {"--resource-group", "--query", "--output"},
    "az resource list": {"--tag", "--resource-type", "--subscription", "--output"},
    "az resource show": {"--ids", "--subscription", "--output"},
    "az keyvault secret show": {"--query", "--id", "--subscription", "--output"},
    "az keyvault set-policy": {"--name", "--object-id", "--secret-permissions"},
    "az network vnet subnet show": {"--ids", "--subscription", "--output"},
    "az network route-table show": {"--ids", "--subscription", "--output"},
    "az network nsg show": {"--ids", "--subscription", "--output"},
    "az network bastion list": {"--subscription", "--output"},
    "az network bastion tunnel": {
        "--name", "--resource-group", "--subscription", "--target-resource-id", "--resource-port", "--port",
    },
    "az rest": {"--url", "--subscription", "--output"},
    "az tag list": {"--resource-id", "--subscription", "--output"},
    "az tag update": {"--resource-id", "--operation", "--tags", "--subscription", "--output"},
    "az vm deallocate": {"--ids", "--subscription"},
    "az vm delete": {"--ids", "--yes", "--subscription"},
    "az vm get-instance-view": {"--ids", "--subscription", "--output"},
    "az vm list": {"--resource-group", "--subscription", "--output"},
    "az vmss get-instance-view": {"--ids", "--subscription", "--output"},
    "az vm list-skus": {"--location", "--size", "--subscription", "--output"},
    "az vm list-usage": {"--location", "--subscription", "--output"},
    # https://docs.digitalocean.com/reference/doctl/reference/
    "doctl compute certificate list": {"--output"},
    "doctl compute image get": {"--output"},
    "doctl compute ssh-key get": {"--output"},
    "doctl projects get": {"--output"},
    "doctl registry get": {"--output"},
    "doctl vpcs get": {"--output"},
    "doctl account get": {"--output"},
    "doctl compute domain list": {"--output"},
    "doctl kubernetes cluster kubeconfig show": set(),
    "doctl compute droplet list": {"--tag-name", "--output"},
    "doctl compute droplet delete": {"--force"},
    "doctl compute droplet-action power-off": {"--wait"},
    "doctl compute droplet get": {"--output"},
    "doctl compute droplet-autoscale get": {"--output"},
    "doctl compute load-balancer get": {"--output"},
    "doctl compute volume get": {"--output"},
    "doctl kubernetes cluster get": {"--output"},
    "doctl compute load-balancer list": {"--output"},
    "doctl compute volume list": {"--output"},
    "doctl kubernetes cluster list": {"--output"},
    "doctl kubernetes options versions": {"--output"},
    "doctl projects list": {"--output"},
    "doctl registry login": {"--expiry-seconds"},
    "doctl vpcs create": {"--name", "--region"},
    "doctl vpcs list": {"--output"},
    "doctl vpcs update": {"--default"},
    # https://cloud.google.com/sdk/gcloud/reference
    "gcloud auth application-default print-access-token": {"--quiet"},
    "gcloud compute images describe": {"--project", "--format", "--quiet"},
    "gcloud compute images describe-from-family": {"--project", "--format", "--quiet"},
    "gcloud compute networks describe": {"--project", "--format", "--quiet"},
    "gcloud compute ssl-certificates describe": {"--global", "--project", "--format", "--quiet"},
    "gcloud dns managed-zones describe": {"--project", "--format", "--quiet"},
    "gcloud iam service-accounts describe": {"--project", "--format", "--quiet"},
    "gcloud kms keys describe": {"--project", "--format", "--quiet"},
    "gcloud secrets versions describe": {"--project", "--format", "--quiet"},
    "gcloud storage buckets describe": {"--project", "--format", "--quiet"},
    "gcloud auth print-access-token": {"--project", "--quiet"},
    "gcloud billing projects describe": {"--project", "--format", "--quiet"},
    "gcloud compute addresses list": {"--filter", "--project", "--format", "--quiet"},
    "gcloud compute networks subnets describe": {"--region", "--project", "--format", "--quiet"},
    "gcloud compute routers list": {"--regions", "--project", "--format", "--quiet"},
    "gcloud compute disks list": {"--filter", "--project", "--format", "--quiet"},
    "gcloud container clusters list": {"--filter", "--project", "--format", "--quiet"},
    "gcloud compute instances list": {"--filter", "--project", "--format", "--quiet"},
    "gcloud compute ssh": {"--zone", "--tunnel-through-iap", "--command", "--ssh-flag", "--project", "--quiet"},
    "gcloud compute instances delete": {"--zone", "--project", "--quiet"},
    "gcloud compute instances stop": {"--zone", "--project", "--quiet"},
    "gcloud secrets describe": {"--project", "--format", "--quiet"},
    "gcloud secrets update": {"--update-annotations", "--remove-annotations", "--etag", "--project", "--quiet"},
    "gcloud container get-server-config": {"--location", "--project", "--format", "--quiet"},
    "gcloud logging read": {"--bucket", "--location", "--view", "--project", "--format", "--quiet"},
    "gcloud secrets versions add": {"--data-file", "--project", "--format", "--quiet"},
    "gcloud compute project-info describe": {"--project", "--format", "--quiet"},
    "gcloud compute regions describe": {"--project", "--format", "--quiet"},
    "gcloud compute start-iap-tunnel": {"--local-host-port", "--zone", "--project", "--quiet"},
    "gcloud container clusters get-credentials": {"--location", "--project", "--quiet"},
    "gcloud container clusters update": {"--location", "--enable-secret-sync"},
    "gcloud secrets versions access": {"--secret", "--project", "--quiet"},
    "gcloud services list": {"--project", "--format", "--quiet"},
    # https://kubernetes.io/docs/reference/kubectl/generated/
    "kubectl auth can-i": {"--kubeconfig", "--context", "--namespace", "--all-namespaces"},
    "kubectl create namespace": set(),
    "kubectl create secret generic": {"-n", "--from-literal"},
    "kubectl create": {"--kubeconfig", "--context", "--namespace", "--filename", "--raw"},
    "kubectl delete statefulset": {"--kubeconfig", "--context", "--namespace", "--ignore-not-found"},
    "kubectl label": {"--kubeconfig", "--context", "--namespace", "--overwrite"},
    "kubectl delete node": set(),
    "kubectl delete pod": {
        "-n", "--selector", "--kubeconfig", "--context", "--namespace", "--ignore-not-found", "--force", "--wait",
    },
    "kubectl delete pvc": {"-n", "--wait"},
    "kubectl config view": {"--kubeconfig", "--context", "--namespace", "--minify", "--output"},
    "kubectl delete persistentvolumeclaims": {"--kubeconfig", "--context", "--namespace", "--selector", "--timeout"},
    "kubectl get persistentvolumeclaims": {"--kubeconfig", "--context", "--namespace", "--selector", "--output"},
    "kubectl get statefulsets,services,persistentvolumeclaims": {
        "--kubeconfig", "--context", "--namespace", "--selector", "--output",
    },
    "kubectl get pods": {"--kubeconfig", "--context", "--namespace", "--selector", "--output"},
    "kubectl get service": {"--kubeconfig", "--context", "--namespace", "--ignore-not-found", "--output"},
    "kubectl logs": {
        "--kubeconfig", "--context", "--namespace", "--selector", "--ignore-errors", "--all-containers", "--prefix",
        "--timestamps", "--tail", "--since-time", "--container", "--previous",
    },
    "kubectl get apiservices": {"--kubeconfig", "--context", "--namespace", "--output"},
    "kubectl get storageclasses": {"--kubeconfig", "--context", "--namespace", "--output"},
    "kubectl get pvc": {"-n", "-l", "-o"},
    "kubectl get secret": {"--ignore-not-found", "--kubeconfig", "--context", "--namespace", "--output"},
    "kubectl get": {
        "--kubeconfig", "--context", "--namespace", "--selector", "--field-selector", "--ignore-not-found", "--output",
        "-n", "-o", "--raw", "--request-timeout",
    },
    "kubectl patch": {"-n", "-p", "--kubeconfig", "--context", "--namespace", "--type", "--patch", "--patch-file"},
    "kubectl port-forward": {"--kubeconfig", "--context", "--namespace", "--address"},
    "kubectl replace": {"--force", "--cascade", "-f"},
    "kubectl scale": {"-n", "--kubeconfig", "--context", "--namespace", "--replicas"},
    "kubectl wait": {"-n", "--for", "--selector", "--timeout", "--kubeconfig", "--context", "--namespace"},
    # https://azure.github.io/kubelogin/cli/convert-kubeconfig.html
    "kubelogin convert-kubeconfig": {"-l", "--login", "--kubeconfig"},
    # https://docs.oracle.com/iaas/tools/oci-cli/latest/oci_cli_docs/
    "oci bv volume delete": {"--volume-id"},
    "oci bv volume get": {"--volume-id", "--region", "--output"},
    "oci ce cluster get": {"--cluster-id", "--region", "--output"},
    "oci lb load-balancer get": {"--load-balancer-id", "--region", "--output"},
    "oci network route-table get": {"--rt-id", "--region", "--output"},
    "oci network subnet get": {"--subnet-id", "--region", "--output"},
    "oci network vcn get": {"--vcn-id", "--region", "--output"},
    "oci bv volume list": {"--compartment-id", "--lifecycle-state"},
    "oci ce cluster create-kubeconfig": {"--cluster-id", "--file", "--region", "--token-version", "--kube-endpoint"},
    "oci ce cluster-options get": {"--cluster-option-id", "--region", "--output"},
    "oci compute instance action": {"--action", "--instance-id", "--wait-for-state", "--region"},
    "oci bastion bastion list": {"--compartment-id", "--all", "--region", "--output"},
    "oci bastion session create-port-forwarding": {
        "--bastion-id", "--target-private-ip", "--target-port", "--ssh-public-key-file", "--wait-for-state",
        "--wait-interval-seconds", "--region", "--output",
    },
    "oci bastion session delete": {"--session-id", "--force", "--region"},
    "oci bastion session get": {"--session-id", "--region", "--output"},
    "oci compute instance get": {"--instance-id", "--region", "--output"},
    "oci compute instance list": {"--compartment-id", "--all", "--region", "--output"},
    "oci compute instance list-vnics": {"--instance-id", "--region", "--output"},
    "oci compute instance terminate": {"--instance-id", "--force", "--region"},
    "oci lb backend-set-health get": {"--load-balancer-id", "--backend-set-name", "--region", "--output"},
    "oci network nsg get": {"--nsg-id", "--region", "--output"},
    "oci network nsg list": {"--compartment-id", "--all", "--region", "--output"},
    "oci network nsg update": {"--nsg-id", "--freeform-tags", "--if-match", "--force", "--region", "--output"},
    "oci search resource structured-search": {"--query-text", "--region", "--output"},
    "oci iam region-subscription list": {"--tenancy-id", "--all", "--region", "--output"},
    "oci limits value list": {"--service-name", "--name", "--compartment-id", "--region", "--all", "--output"},
    "oci secrets secret-bundle get": {"--secret-id", "--region", "--output"},
    "oci certs-mgmt certificate get": {"--certificate-id", "--region", "--output"},
    "oci compute image get": {"--image-id", "--region", "--output"},
    "oci dns zone get": {"--zone-name-or-id", "--region", "--output"},
    "oci iam compartment get": {"--compartment-id", "--region", "--output"},
    "oci vault secret get": {"--secret-id", "--region", "--output"},
    "oci setup config": set(),
    # https://man.openbsd.org/ssh and https://man.openbsd.org/ssh-keygen
    "ssh": {"-o", "-i", "-L", "-N"},
    "ssh-keygen": {"-q", "-t", "-N", "-f"},
}  # fmt: skip
"""The accepted options of each command. The command lines that the package builds were checked with the parsers of
aws 2.36, gcloud 588, az 2.91 and oci 3.95, and against the sources of doctl and of the az extensions `bastion` and
`log-analytics` (as of 2026-12). Those for the lock, the nodes' states, `destroy` and existing resources were not."""
FLAGS = {"--all", "--all-namespaces", "--quiet", "--enable-secret-sync", "--force", "--with-decryption"}
FLAGS |= {
    "--deletion-protection",
    "--exclude-punctuation",
    "--force-failover",
    "--multi-az",
    "--no-publicly-accessible",
    "--storage-encrypted",
    "--all-containers",
    "--previous",
    "--details",
    "--expose-token",
    "--force-new-deployment",
    "--ignore-errors",
    "--ignore-not-found",
}
FLAGS |= {"--global"}
FLAGS |= {"--minify", "--prefix", "--timestamps", "--tunnel-through-iap", "--overwrite", "--wait", "--yes"}
"""Options without a value."""
LISTS = {"--action-names", "--filters", "--instance-types", "--secret-permissions", "--services", "--tasks"}
LISTS |= {"--certificate-statuses", "--ids", "--instance-ids"}
"""Options with several values, which `read_arguments` joins with spaces."""


def read_arguments(executable: str, arguments: list[str]) -> tuple[str, dict[str, str], list[str]]:
    """Parse a command line into the command, its options and its positional arguments."""
    flags = FLAGS | {"ssh": {"-N"}, "ssh-keygen": {"-q"}}.get(executable, set())
    options: dict[str, str] = {}
    words: list[str] = []
    left = list(arguments)
    while left:
        word = left.pop(0)
        if not word.startswith("-"):
            words.append(word)
            continue
        name, equals, value = word.partition("=")
        options[name] = value if equals or name in flags else left.pop(0)
        while name in LISTS and left and not left[0].startswith("-"):
            options[name] += f" {left.pop(0)}"
    line = " ".join([executable, *words])
    command = next((name for name in COMMANDS if line == name or line.startswith(f"{name} ")), "")
    if not command or options.keys() - COMMANDS[command]:
        sys.exit(f"{executable}: unknown arguments: {line} {sorted(options)}")
    return command, options, line.removeprefix(command).split()


_MODELS: dict[str, Any] = {}


def aws_service_model(service: str) -> Any:
    """Return botocore's model of a service, from which the real AWS CLI generates its commands."""
    from botocore.session import get_session

    if service not in _MODELS:
        _MODELS[service] = get_session().get_service_model(service.removesuffix("api"))
    return _MODELS[service]


def aws_operation(command: str) -> Any:
    """Return the API operation behind a command of the AWS CLI; None for waiters and other custom commands."""
    _, service, name, *_ = command.split()
    model, wanted = aws_service_model(service), name.replace("-", "")
    return next(
        (model.operation_model(each) for each in model.operation_names if each.lower() == wanted), None
    )


def _check_shape(value: Any, shape: Any) -> None:
    if shape.type_name == "structure":
        for name, member in value.items():
            assert name in shape.members, f"{shape.name} has no member {name}"
            _check_shape(member, shape.members[name])
    elif shape.type_name == "list":
        for item in value:
            _check_shape(item, shape.member)
    elif choices := getattr(shape, "enum", None):
        assert value in choices, f"{shape.name} is never {value}"


def install(directory: Path, answers: dict[str, Any]) -> None:
    """Write all executables and their answers into a directory. AWS responses must match the real API."""
    from direct_cli import call_directly
    from python_executable import write_python_executable

    for each in (answers, *(later for _, later in answers.get("then", ()))):
        for command, response in each.items():
            if command.startswith("aws ") and response and command != "aws ecr get-login-password":
                _check_shape(response, aws_operation(command).output_shape)
    directory.mkdir(exist_ok=True)
    for name in {command.split()[0] for command in COMMANDS} | {"session-manager-plugin"}:
        write_python_executable(directory / name, "import cloud_cli\ncloud_cli.main()\n")
        call_directly(directory / name, respond)
    (directory / "answers.json").write_text(json.dumps(answers), "utf-8")


def read_calls(directory: str | Path, *commands: str) -> list[dict[str, Any]]:
    """Return the recorded calls of the given commands, or of all commands."""
    log = f"{directory}/log"
    calls = map(json.loads, _read(log).splitlines() if os.path.exists(log) else ())
    return [call for call in calls if not commands or call["command"] in commands]


def _read(path: str) -> str:
    with open(path, encoding="utf-8") as file:
        return file.read()


def _read_answers(directory: str) -> dict[str, Any]:
    answers = json.loads(_read(f"{directory}/answers.json"))
    steps = answers.get("then", [])
    for call in read_calls(directory) if steps else ():
        if steps and call["command"] == steps[0][0]:
            answers |= steps.pop(0)[1]
    return answers


def _tunnel_ports(command: str, options: dict[str, str], words: list[str]) -> tuple[str, str] | None:
    """Return the local and the remote port, if the command opens a tunnel."""
    match command:
        case "aws ssm start-session":
            ports = json.loads(options["--parameters"])
            host = "".join(f"{each}:" for each in ports.pop("host", ()))
            assert (
                options["--document-name"] == f"AWS-StartPortForwardingSession{'ToRemoteHost' * bool(host)}"
            )
            assert ports.keys() == {"portNumber", "localPortNumber"}
            return ports["localPortNumber"][0], host + ports["portNumber"][0]
        case "az network bastion tunnel":
            return options["--port"], options["--resource-port"]
        case "gcloud compute start-iap-tunnel":
            return options["--local-host-port"].removeprefix("localhost:"), words[1]
        case "kubectl port-forward":
            return words[1].partition(":")[::2]
        case "ssh" if "-L" in options:
            _, local, _, remote = options["-L"].split(":")
            return local, remote
    return None


def _forward(port: int, target: int | None) -> None:
    """Forward a local port to another one until the process is stopped. Without a target, drop every connection."""
    import select
    import socket
    import socketserver

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with socket.create_connection(("127.0.0.1", target)) as other:
                ends = {self.request: other, other: self.request}
                while True:
                    for end in select.select([*ends], [], [])[0]:
                        if not (data := end.recv(65536)):
                            return
                        ends[end].sendall(data)

    socketserver.ThreadingTCPServer.allow_reuse_address = True
    handler = Handler if target else socketserver.BaseRequestHandler
    socketserver.ThreadingTCPServer(("127.0.0.1", port), handler).serve_forever()


def _answer(answers: dict[str, Any], call: dict[str, Any]) -> Any:
    """Return the output of a call, or None if it names something that does not exist."""
    command, options, words = call["command"], call["options"], call["words"]
    if command == "aws ecs list-tasks":
        tasks = answers.get("aws ecs describe-tasks", {}).get("tasks", ())
        wanted = (
            each for each in tasks if each.get("desiredStatus", "RUNNING") == options["--desired-status"]
        )
        return {
            "taskArns": [each["taskArn"] for each in wanted if each["clusterArn"] == options["--cluster"]]
        }
    names = ("--secret-id", "--id", "--secret", "--name", "--quota-code", "--policy-source-arn")
    names += ("--ids",) if command == "az resource show" else ()
    subject = [*filter(None, map(options.get, names))][:1] + (words[:1] if command == "ssh" else words)
    found = answers.get(" ".join([command, *subject]), answers.get(f"{command} *"))
    if found is None and (read := cli_reads.answer(answers, call)) is not None:
        return read
    if found is None:
        return "" if "--ignore-not-found" in options and command.startswith("kubectl get") else None
    return found if isinstance(found, str) else cli_filters.apply(command, options, found)


def name_permission(call: dict[str, Any]) -> str:
    """Name what a call needs permission for: its command, with the type of object if the command has several."""
    command, words = call["command"], call["words"]
    if command in {"kubectl get", "kubectl label", "kubectl patch"}:
        return f"{command} {words[0].partition('/')[0]}"
    return command


def _reject(answers: dict[str, Any], command: str, options: dict[str, str]) -> None:
    """Exit if the call is meant to fail, or goes to another place than the cluster's."""
    if command.startswith("oci ") and "--region" not in options:
        sys.exit("Abort:")  # without a configuration file, oci 3.95 offers to create one
    if message := answers.get("fail", {}).get(command):
        sys.exit(message)
    for name, value in answers.get("scope", {}).items():
        if options.get(name, value) != value:
            sys.exit(f"{command}: nothing exists in {options[name]}")


def respond(argv: list[str], stdin: str, environment: Mapping[str, str], stdout: TextIO) -> None:
    """Run the CLI that the first argument is named after. A failure raises `SystemExit`."""
    directory, executable = os.path.split(argv[0])
    answers = _read_answers(directory)
    command, options, words = read_arguments(executable, argv[1:])
    for name, value in options.items():  # the files are temporary, so their contents are recorded
        if value.startswith(("file://", "@")) or name == "--patch-file":
            options[name] = _read(value.removeprefix("file://").removeprefix("@"))
    call = {"command": command, "options": options, "words": words, "arguments": argv[1:]}
    call |= {"stdin": stdin, "pid": os.getpid(), "aws_key": environment.get("AWS_ACCESS_KEY_ID")}
    with open(f"{directory}/log", "a", encoding="utf-8") as log:
        log.write(json.dumps(call) + "\n")

    _reject(answers, command, options)
    if name_permission(call) not in answers.get("permitted", [name_permission(call)]):
        sys.exit(f"Forbidden: {name_permission(call)}")
    if (output := cli_locks.answer(directory, call)) is not None:
        print(output, file=stdout)
        return
    if ports := _tunnel_ports(command, options, words):
        host, database_port = answers.get("database", ("", None))
        listeners = {
            **dict.fromkeys(("8070", "8080", "8081"), answers.get("port")),
            f"{host}:5432": database_port,
        }
        assert ports[1] in listeners, "only the applications, the API, the manager and the database listen"
        target = words[0] if words else options.get("--target") or options["--target-resource-id"]
        if target in answers.get("down", []):
            sys.exit(f"{target} is not connected")
        _forward(int(ports[0]), None if target in answers.get("silent", []) else listeners[ports[1]])
    if command.endswith(("kubeconfig", "credentials", "keygen")):
        file = next(filter(None, map(options.get, ("--kubeconfig", "--file", "-f"))), None)
        with open(file or environment["KUBECONFIG"], "w", encoding="utf-8") as output:
            output.write("written by the fake")
        return
    if (found := _answer(answers, call)) is None:
        sys.exit(f"{command}: there is no {' '.join(argv[1:])}")
    print(found if isinstance(found, str) else json.dumps(found), file=stdout)
    if command == "kubectl auth can-i" and found == "no":
        sys.exit(1)


def main() -> None:
    """Run the CLI that this process is named after."""
    respond(sys.argv, sys.stdin.read(), os.environ, sys.stdout)
