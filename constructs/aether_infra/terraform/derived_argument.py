"""An argument that a construct computes again after later calls, unless the team has assigned its own value."""

from cdktf import TerraformResource


class DerivedArgument:
    """A string argument of a resource. Create this while the argument still has the construct's value."""

    def __init__(self, resource: TerraformResource, name: str) -> None:
        self._resource = resource
        self._name = name
        self._derived = self.value

    @property
    def value(self) -> str:
        """The present value, whoever has set it."""
        return getattr(self._resource, f"{self._name}_input") or ""

    @property
    def is_assigned(self) -> bool:
        """Whether the team has replaced the construct's value."""
        return self.value != self._derived

    def update(self, value: str) -> None:
        """Set the construct's new value, unless the team has its own."""
        if not self.is_assigned:
            setattr(self._resource, self._name, value)
            self._derived = value
