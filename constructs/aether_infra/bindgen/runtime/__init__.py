"""The base classes of generated resources, data sources and providers.

A generated class only declares the provider's schema, in descriptors such as `display_name = Text(OPTIONAL)`. The
constructor validates all arguments together. Reading an attribute returns a token, and assigning to it changes the
argument.

cdktf fetches the arguments through a callback into Python (`synthesizeAttributes`), for either JSON or HCL. Using
`add_override` instead would cost one kernel call per argument, which is slower from three arguments on, and would
render blocks as lists of objects in HCL.
"""

from __future__ import annotations  # `inspect.signature` would evaluate names that only type checkers import.

from collections.abc import Callable, Mapping
from functools import wraps
from typing import TYPE_CHECKING, Any, ClassVar, Concatenate, cast

import cdktf
import jsii
from attrs import evolve, frozen
from cdktf import (
    FileProvisioner,
    LocalExecProvisioner,
    RemoteExecProvisioner,
    SSHProvisionerConnection,
    TerraformCount,
    TerraformProvider,
    TerraformResourceLifecycle,
    Token,
    WinrmProvisionerConnection,
)
from constructs import Construct

from aether_infra.bindgen.runtime.arguments import (
    BOOL,
    DYNAMIC,
    NUMBER,
    STRING,
    ArgumentError,
    Block,
    Collection,
    Schema,
    Trait,
    check,
)
from aether_infra.bindgen.runtime.attributes import (
    Anything,
    Attribute,
    Boolean,
    BooleanMap,
    ComputedObject,
    ComputedObjects,
    ComputedObjectsByKey,
    Number,
    NumberList,
    NumberMap,
    NumberSet,
    Object,
    ObjectReference,
    Objects,
    ObjectsByKey,
    Parent,
    Text,
    TextList,
    TextListMap,
    TextMap,
    TextSet,
)
from aether_infra.bindgen.runtime.rendering import Hcl, Json
from aether_infra.errors import Problem

__all__ = [
    "BLOCK",
    "BOOL",
    "COMPUTED",
    "DEPRECATED",
    "DYNAMIC",
    "NUMBER",
    "OPTIONAL",
    "REQUIRED",
    "SECRET",
    "STRING",
    "WRITE_ONLY",
    "Anything",
    "ArgumentError",
    "Block",
    "Boolean",
    "BooleanMap",
    "Collection",
    "ComputedObject",
    "ComputedObjects",
    "ComputedObjectsByKey",
    "Connection",
    "Count",
    "DataSource",
    "Lifecycle",
    "Number",
    "NumberList",
    "NumberMap",
    "NumberSet",
    "Object",
    "ObjectReference",
    "Objects",
    "ObjectsByKey",
    "Provider",
    "ProviderSource",
    "Provisioner",
    "Resource",
    "Text",
    "TextList",
    "TextListMap",
    "TextMap",
    "TextSet",
    "constructor",
]

REQUIRED = Trait.REQUIRED
OPTIONAL = Trait.OPTIONAL
COMPUTED = Trait.COMPUTED
SECRET = Trait.SECRET
DEPRECATED = Trait.DEPRECATED
WRITE_ONLY = Trait.WRITE_ONLY
BLOCK = Trait.BLOCK

Count = float | TerraformCount
Lifecycle = TerraformResourceLifecycle | Mapping[str, Any]
Provisioner = FileProvisioner | LocalExecProvisioner | RemoteExecProvisioner
Connection = SSHProvisionerConnection | WinrmProvisionerConnection


@frozen
class ProviderSource:
    """The provider that a package was generated for."""

    name: str
    """Its local name, such as `oci`."""
    source: str
    """Its source address, such as `oracle/oci`."""
    version: str
    """Its version constraint; empty allows any version."""

    def metadata(self) -> cdktf.TerraformProviderGeneratorMetadata:
        """The provider's name and version in cdktf's format."""
        version = self.version or None
        return cdktf.TerraformProviderGeneratorMetadata(
            provider_name=self.name, provider_version=version, provider_version_constraint=version
        )


def constructor[Instance, **Parameters](
    signature: Callable[Concatenate[Instance, Parameters], None],
) -> Callable[Concatenate[Instance, Parameters], None]:
    """Implement the `__init__` of a generated class, which only declares a signature.

    The implementation accepts any keyword, so that unknown names are reported together with all other problems.
    """

    @wraps(signature)
    def __init__(self: Any, scope: Construct, id_: str, **arguments: Any) -> None:  # noqa: N807
        self.tf_declare(scope, id_, arguments)

    return cast("Callable[Concatenate[Instance, Parameters], None]", __init__)


class _Declared(Schema):
    """A resource, data source or provider."""

    PROVIDER: ClassVar[ProviderSource]
    tf_resource_type: ClassVar[str]
    """The Terraform type name, such as `oci_core_vcn`."""

    _META: ClassVar[frozenset[str]] = frozenset()
    _JSON: ClassVar = Json()
    _HCL: ClassVar = Hcl()
    _arguments: dict[str, Any]

    if not TYPE_CHECKING:  # type checkers would accept every attribute

        def __getattr__(self, name: str) -> Any:
            """Offer the value of each argument as `<name>_input`, as cdktf's bindings do. Aspects rely on that."""
            argument = getattr(type(self), name.removesuffix("_input"), None)
            if name.endswith("_input") and isinstance(argument, Attribute) and argument.is_configurable:
                return self._arguments.get(argument.python_name)
            return object.__getattribute__(self, name)

    def tf_read(self, attribute: Attribute[Any, Any]) -> Any:
        """Return a reference to an attribute. Reading the attribute calls this method."""
        return attribute.refer(cast("Parent", self))

    @property
    def tf_arguments(self) -> Mapping[str, Any]:
        """The arguments that are set, by Python name. They may contain secrets."""
        return dict(self._arguments)

    def tf_change(self, attribute: Attribute[Any, Any], value: Any) -> None:
        """Change an argument, or unset it with None. Assigning to the attribute calls this method.

        Raises:
            ArgumentError: Terraform would reject the value.
        """
        name = attribute.python_name
        problems = list(check({name: attribute}, {name: value}))
        if problems:
            raise ArgumentError(type(self).__name__, problems)
        self._arguments = {**self._arguments, name: value}

    def tf_change_block(self, name: str, **arguments: Any) -> None:
        """Change some arguments of a nested block.

        Raises:
            ArgumentError: Terraform would reject the values.
        """
        block = self._arguments[name]
        changed = {**block, **arguments} if isinstance(block, Mapping) else evolve(block, **arguments)
        setattr(self, name, changed)

    def tf_declare(self, scope: Construct, id_: str, arguments: Mapping[str, Any]) -> None:
        """Validate and store the schema's arguments, and pass the meta-arguments to cdktf.

        Raises:
            ArgumentError: Terraform would reject the arguments.
        """
        own = {name: value for name, value in arguments.items() if value is not None}
        meta = {name: own.pop(name) for name in self._META & own.keys()}
        problems = list(check(self.tf_schema(), own))
        if "count" in meta and "for_each" in meta:
            problems.append(Problem(path="count", message="cannot be combined with for_each"))
        if problems:
            raise ArgumentError(f'{type(self).__name__} "{id_}"', problems)
        self._arguments = own
        self._create(scope, id_, **meta)

    def _create(self, scope: Construct, id_: str, **meta: Any) -> None:
        cast("Any", super()).__init__(  # cdktf's class, the second base of each subclass
            scope,
            id_,
            terraform_resource_type=self.tf_resource_type,
            terraform_generator_metadata=self.PROVIDER.metadata(),
            **meta,
        )

    def _synthesize_attributes(self) -> dict[str, Any]:
        return self._JSON.body(self.tf_schema(), self._arguments)

    def _synthesize_hcl_attributes(self) -> dict[str, Any]:
        return self._HCL.body(self.tf_schema(), self._arguments)


class Resource(_Declared, cdktf.TerraformResource):
    """A resource."""

    _META = frozenset(
        {"connection", "count", "depends_on", "for_each", "lifecycle", "provider", "provisioners"}
    )

    @classmethod
    def generate_config_for_import(
        cls,
        scope: Construct,
        import_to_id: str,
        import_from_id: str,
        provider: TerraformProvider | None = None,
    ) -> cdktf.ImportableResource:
        """Import an existing object for `terraform plan -generate-config-out`.

        Args:
            scope: the stack.
            import_to_id: the construct id of the new resource.
            import_from_id: the provider's id of the existing object.
            provider: the provider configuration to use instead of the default one.
        """
        config = _Import(cls.tf_resource_type, import_from_id, provider)
        return cdktf.ImportableResource(scope, import_to_id, cast("cdktf.IImportableConfig", config))


@jsii.implements(cdktf.IImportableConfig)
class _Import:
    """Identifies the object to import."""

    def __init__(self, type_: str, id_: str, provider: TerraformProvider | None) -> None:
        self._values = (type_, id_, provider)

    @property
    def terraform_resource_type(self) -> str:
        return self._values[0]

    @property
    def import_id(self) -> str:
        return self._values[1]

    @property
    def provider(self) -> TerraformProvider | None:
        return self._values[2]


class DataSource(_Declared, cdktf.TerraformDataSource):
    """A data source."""

    _META = frozenset({"count", "depends_on", "for_each", "lifecycle", "provider"})


class Provider(_Declared, cdktf.TerraformProvider):
    """A provider configuration."""

    _META = frozenset({"alias"})
    _JSON = Json(wrap=Token.as_any)
    _HCL = Hcl(wrap=Token.as_any)
    _alias: str | None = None

    def _create(self, scope: Construct, id_: str, **meta: Any) -> None:
        self._alias = meta.get("alias")
        super()._create(scope, id_, terraform_provider_source=self.PROVIDER.source)

    @property
    def alias(self) -> str | None:
        """The alias of this configuration, or None for the default one."""
        return self._alias

    @alias.setter
    def alias(self, value: str | None) -> None:
        self._alias = value

    def tf_read(self, attribute: Attribute[Any, Any]) -> Any:
        """Return the value of an argument, because a provider has no attributes to reference.

        Raises:
            AttributeError: the argument is not set.
        """
        if attribute.python_name not in self._arguments:
            raise AttributeError(f"{attribute.name} is not set")
        return self._arguments[attribute.python_name]
