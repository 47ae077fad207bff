"""Introduces the variables of an exported module.

The stack is synthesized twice: once as configured, and once with a unique probe value for each key that becomes a
variable. Wherever a probe value appears in the second stack, the module uses the variable.
With its exported values, the module is therefore always identical to the configured stack.
"""

import json
import re
from functools import cached_property
from typing import Any, Final

from attrs import field, frozen

from aether_infra.cluster.networks import is_private
from aether_infra.config.cluster_facts import RANGES_KEYS, RangesKey
from aether_infra.config.keys import Table, docs_of, keys_of
from aether_infra.config.load import set_attribute
from aether_infra.config.section import CloudSection
from aether_infra.export.hcl import Expression
from aether_infra.output.template import escape_literal

KEYS: Final = frozenset({
    "image", "domain", "min_nodes", "max_nodes", "data_volume_gib",
    "allowed_cidrs", "management_cidrs", "authorized_cidrs", "listener_arn", "rule_priority",
    "vpc_id", "private_subnet_ids", "public_subnet_ids", "subnet_id", "network", "subnetwork", "vcn_id",
    "hosted_zone_id", "dns_zone", "dns_zone_id", "kms_key_arn", "kms_key", "disk_encryption_set_id",
})  # fmt: skip
"""The keys that become variables, in addition to the instance type and the certificate."""
NODE_LIMITS: Final = frozenset({"min_nodes", "max_nodes"})
TYPES: Final = {str: "string", int: "number", bool: "bool", tuple: "list(string)", dict: "map(string)"}


@frozen
class Variable:
    """A variable of the module."""

    name: str
    description: str
    value: Any

    @property
    def default(self) -> str:
        """Its value in HCL."""
        return escape_literal(json.dumps(self.value, ensure_ascii=False))

    @property
    def type(self) -> str:
        """Its type in HCL."""
        return TYPES[type(self.value)]


@frozen
class Variables:
    """The variables of a stack."""

    variables: list[Variable] = field(factory=list)
    replacements: dict[str, tuple[str, str]] = field(factory=dict)
    """Maps each probe value to the configured value and the expression that replaces it."""
    protect: bool = True
    """`cloud.protect`."""
    private_lists: list[RangesKey] = field(factory=list)
    """The variables that may have no public range."""

    @property
    def all(self) -> list[Variable]:
        """The variables for configuration keys, and those that every module has."""
        return [
            *self.variables,
            Variable(
                "protect", "Whether the core nodes and all data are protected against deletion.", self.protect
            ),
            Variable("tags", "Additional tags (labels) for the resources.", {}),
        ]

    def replace_values(self, section: CloudSection) -> None:
        """Set each key that becomes a variable to a probe value. This mutates `section` and its configuration."""
        # Pin the defaults that would otherwise be derived from probe values.
        set_attribute(section.config.cluster, "nodes", section.core_nodes)
        set_attribute(section.config.cluster, "version", section.config.release.name)
        set_attribute(section.config.cloud, "image", section.image)
        exposure = section.exposure
        self.private_lists.extend(
            key for key in RANGES_KEYS if getattr(exposure, key) and exposure.must_be_private(key)
        )
        names = KEYS | {section.machine_type_key, *section.certificate_keys.values()}
        if section.min_nodes == section.max_nodes:
            names -= NODE_LIMITS
        for table in (section.config.cloud, section):
            for key in keys_of(type(table)).values():
                if (
                    key.attribute in names
                    and key.applies_to(section.compute)
                    and getattr(table, key.attribute)
                ):
                    self._add_variable(table, key.attribute, section.core_nodes)

    def _add_variable(self, table: Table, name: str, core_nodes: int) -> None:
        value = getattr(table, name)
        reference = f"var.{name}"
        self.variables.append(Variable(name, docs_of(type(table))[name].partition(" Default:")[0], value))
        if isinstance(value, tuple):
            probes = tuple(self._replace(item, f"{reference}[{index}]") for index, item in enumerate(value))
            set_attribute(table, name, probes)
            return
        probe = self._replace(value, reference)
        set_attribute(table, name, probe)
        if name in NODE_LIMITS:  # many arguments count the workers only
            self.replacements[f"{probe - core_nodes}"] = (
                f"{value - core_nodes}",
                f"{reference} - {core_nodes}",
            )

    def _replace(self, value: Any, expression: str) -> Any:
        """Choose a valid probe value for a key or a list item."""
        number = len(self.replacements)
        other: Any = f"{value}-variable{number}"
        if isinstance(value, int):
            other = 700 + 10 * number
        elif expression == "var.domain":  # stays in its DNS zone
            other = f"variable{number}-{value}"
        elif re.fullmatch(r"[\d.]+/\d+", value):
            other = (
                f"10.{99 + number // 256}.{number % 256}.0/24"
                if is_private(value)
                else f"203.0.{113 + number // 256}.{number % 256}/32"
            )
        self.replacements[str(other)] = (str(value), expression)
        return other

    def merge(self, configured: Any, other: Any) -> Any:
        """Substitute the variables in a part of a stack's JSON. `other` is the same part with the probe values."""
        if isinstance(configured, dict) and isinstance(other, dict):
            return self._merge_tables(configured, other)
        if isinstance(configured, list) and isinstance(other, list):
            if len(configured) != len(other):
                return configured
            return list(map(self.merge, configured, other, strict=True))
        return configured if configured == other else self._merge_value(configured, other)

    def _merge_tables(self, configured: dict[str, Any], other: dict[str, Any]) -> dict[str, Any]:
        if len(configured) == len(other):  # resource names can contain probe values, so match by position
            other = dict(zip(configured, other.values(), strict=True))
        return {name: self.merge(value, other.get(name, value)) for name, value in configured.items()}

    def _merge_value(self, configured: Any, other: Any) -> Any:
        text = str(other)
        starts = self._find_probes(str(configured), text)
        if not starts:
            return configured
        if isinstance(other, str):
            return self._pattern.sub(
                lambda match: self._use_in_text(match) if match.start() in starts else match[0], text
            )
        return Expression(self.replacements[text][1]) if text in self.replacements else configured

    def _find_probes(self, configured: str, other: str) -> set[int]:
        """Where the probe values start in a string; empty if it also differs from the configured one in another way.

        A setting can equal a probe value by chance, and is then the same in both strings.
        """
        starts = set()
        restored = ""
        end = 0
        for match in self._pattern.finditer(other):
            restored += other[end : match.start()]
            end = match.end()
            if configured.startswith(match[0], len(restored)):
                restored += match[0]
            else:
                restored += self.replacements[match[0]][0]
                starts.add(match.start())
        return starts if restored + other[end:] == configured else set()

    @cached_property
    def _pattern(self) -> re.Pattern[str]:
        texts = sorted(map(re.escape, self.replacements), key=len, reverse=True)
        return re.compile(rf"(?<![\d.])({'|'.join(texts) or '(?!)'})(?!\d)")

    def _use_in_text(self, match: re.Match[str]) -> str:
        """Replace a probe value in a template with its variable."""
        _, expression = self.replacements[match[1]]
        before = match.string[: match.start()]
        return expression if _ends_in_expression(before) else f"${{{expression}}}"


def _ends_in_expression(start: str) -> bool:
    """Whether the start of a template ends inside an interpolation, and outside its quoted strings."""
    parts = re.split(r'(?<!\\)"', start)
    code = "".join(parts[::2])
    return start.startswith("${") and len(parts) % 2 == 1 and code.count("{") > code.count("}")
