"""Tags, as the AWS CLI prints them for load balancers, certificates and Cloud Map."""

from attrs import field, frozen


@frozen
class Tag:
    """One tag of a resource."""

    key: str
    value: str = ""


@frozen
class Tagged:
    """A response that lists the tags of one resource."""

    tags: list[Tag] = field(factory=list)
