"""How the probe values of a second synthesis become variables."""

from aether_infra.export.module_variables import Variables

VARIABLES = Variables(
    replacements={"node:1-variable0": ("node:1", "var.image"), "710": ("7", "var.max_nodes")}
)


def test_a_setting_that_equals_a_probe_value_stays_and_hides_no_variable() -> None:
    merged = VARIABLES.merge("node:1 limit=710 nodes=7", "node:1-variable0 limit=710 nodes=710")
    assert merged == "${var.image} limit=710 nodes=${var.max_nodes}"


def test_a_value_that_is_computed_from_a_key_stays_as_configured() -> None:
    assert VARIABLES.merge("node:1 hash=a", "node:1-variable0 hash=b") == "node:1 hash=a"
