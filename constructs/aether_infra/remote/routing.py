"""Whether a load balancer that other services share sends the cluster its requests."""

from attrs import define, field


@define
class RoutingReport:
    """What keeps requests from the cluster. Each sentence includes its remedy."""

    problems: list[str] = field(factory=list)
    warnings: list[str] = field(factory=list)


class Routing:
    """This default is for a load balancer that serves only the cluster."""

    def check(self) -> RoutingReport:
        """Read the load balancer's rules. A failure to read them is a warning."""
        return RoutingReport()
