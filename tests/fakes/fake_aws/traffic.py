"""Detects outages while Terraform runs, and logs a line `outages: […]` whenever they change."""

import json
import sys
from collections.abc import Iterator
from ipaddress import ip_address, ip_network
from threading import Lock
from typing import Any

from attrs import frozen
from moto.core.responses import BaseResponse
from moto.ec2.models import ec2_backends
from moto.ecs.models import ecs_backends
from moto.elbv2.models import elbv2_backends

from fake_aws.rules import has_egress
from fake_aws.tasks import current_tasks

CLIENT = "198.51.100.7"


@frozen
class Node:
    """A running task or instance."""

    subnet_id: str
    security_group_id: str
    target_groups: list[str]


def find_nodes(ec2: Any, elb: Any) -> Iterator[Node]:
    for task in current_tasks(ecs_backends[ec2.account_id][ec2.region_name]):
        if task.runs:
            network = task.service.network_configuration["awsvpcConfiguration"]
            arns = [each["targetGroupArn"] for each in task.service.load_balancers]
            yield from (Node(subnet, network["securityGroups"][0], arns) for subnet in network["subnets"])
    for instance in ec2.all_instances():
        if instance.state == "running" and instance.security_groups:
            arns = [arn for arn, group in elb.target_groups.items() if instance.id in group.targets]
            yield Node(instance.subnet_id, instance.security_groups[0].id, arns)


def allows(rules: list[Any], port: int | str, peer: str) -> bool:
    """Whether security group rules allow traffic from or to a peer, which is an IP address or a group id."""
    for rule in rules:
        if rule.ip_protocol == "-1" or int(rule.from_port) <= int(port) <= int(rule.to_port):
            cidr = rule.ip_range.get("CidrIp")
            if peer == CLIENT and cidr and ip_address(peer) in ip_network(cidr):
                return True
            if rule.source_group.get("GroupId") == peer:
                return True
    return False


def is_healthy(ec2: Any, balancer: Any, targets: Any, node: Node) -> bool:
    """A healthy target is in one of the load balancer's zones, and its traffic and health check ports are open.

    Source: botocore's model of Elastic Load Balancing, `TargetHealth.Reason`.
    """
    source, target = map(
        ec2.get_security_group_from_id, (balancer.security_groups[0], node.security_group_id)
    )
    zones = {subnet.availability_zone for subnet in balancer.subnets}
    ports = {targets.port, targets.health_check_port} - {"traffic-port", None}
    return ec2.get_subnet(node.subnet_id).availability_zone in zones and all(
        allows(source.egress_rules, port, target.id) and allows(target.ingress_rules, port, source.id)
        for port in ports
    )


def request(ec2: Any, elb: Any, balancer: Any, port: int) -> Iterator[str]:
    """Yield the reasons why a request from the client would fail, following redirects."""
    if not allows(ec2.get_security_group_from_id(balancer.security_groups[0]).ingress_rules, port, CLIENT):
        yield "the firewall blocks the client"
    listener = next((each for each in balancer.listeners.values() if int(each.port) == port), None)
    if listener is None:
        yield f"no listener on port {port}"
        return
    action = listener.default_actions[0].data
    if action["Type"] == "redirect":
        yield from request(ec2, elb, balancer, int(action["RedirectConfig"]["Port"]))
        return
    targets = elb.target_groups[action["TargetGroupArn"]]
    nodes = [node for node in find_nodes(ec2, elb) if targets.arn in node.target_groups]
    if not any(is_healthy(ec2, balancer, targets, node) for node in nodes):
        yield "no healthy target"


def find_outages(ec2: Any, elb: Any) -> Iterator[str]:
    tasks = current_tasks(ecs_backends[ec2.account_id][ec2.region_name])
    core = [task for task in tasks if task.service.name.startswith("node-") and task.service.desired_count]
    if sum(not task.runs for task in core) > 1:
        yield "several core nodes are down"
    if not all(has_egress(ec2, node.subnet_id) for node in find_nodes(ec2, elb)):
        yield "a node cannot reach AWS"
    # Source: https://github.com/aws/containers-roadmap/issues/1884 (as of 2026-12).
    if any(arn not in elb.target_groups for node in find_nodes(ec2, elb) for arn in node.target_groups):
        yield "ECS cannot replace a task whose target group is gone"
    for balancer in elb.load_balancers.values():
        yield from request(ec2, elb, balancer, 80)


def install() -> None:
    """Serialize moto's EC2, ECS and load balancer requests, and check for outages after each."""
    call, lock, last = BaseResponse.call_action, Lock(), [""]

    def call_action(self: Any) -> Any:
        if self.service_name not in {"ec2", "ecs", "elbv2"}:
            return call(self)
        with lock:
            response = call(self)
            # Tasks start as time passes, which the rollout gate notices by polling ECS. Other reads change nothing.
            if self.service_name != "ecs" and self._get_action().startswith(("Describe", "Get")):
                return response
            ec2, elb = (each[self.current_account][self.region] for each in (ec2_backends, elbv2_backends))
            try:
                outages = json.dumps(sorted(set(find_outages(ec2, elb))))
            except Exception as error:  # noqa: BLE001 - a resource that is in use has been deleted
                outages = json.dumps([repr(error)])
            if outages != last[0]:
                last[0] = outages
                sys.stderr.write(f"outages: {outages} after {self._get_action()}\n")
        return response

    BaseResponse.call_action = call_action
