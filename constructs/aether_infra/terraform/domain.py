"""The base class of the `Domain` constructs that create an A record."""

from cdktf import TerraformStack
from constructs import Construct

from aether_infra.terraform.component import Component


class DomainConstruct(Component):
    """A host name that points to one load balancer."""

    _has_record = False

    def _serves_any_provider(self, user: Construct) -> bool:
        """A user in another stack creates the record itself, with its own provider."""
        return TerraformStack.of(user) is self._stack

    def _scope_for(self, user: Construct | None) -> Construct:
        """Choose the scope of a resource that `user` needs, so that two stacks never refer to each other."""
        return user if user and TerraformStack.of(user) is not self._stack else self

    def _claim_record(self, user: Construct | None) -> Construct:
        """Reserve the A record for `user` and return the record's scope."""
        self._reject_second_record()
        self._has_record = True
        return self._scope_for(user)

    def _reject_second_record(self) -> None:
        if self._has_record:
            raise ValueError(f"{self.node.path} already has a record: pass another Domain as host_name=")
