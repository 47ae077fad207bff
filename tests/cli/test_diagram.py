"""`aether-infra diagram`."""

import re
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from aether_infra.cli.diagram import draw, render, to_d2, to_mermaid
from aether_infra.clouds import load_config, load_config_text

EXAMPLES = sorted((Path(__file__).parents[2] / "apps/examples").glob("*.toml"))


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)
def test_arrows_connect_boxes(path: Path) -> None:
    config = load_config(path)
    for section in config.sections.values():
        diagram = draw(section)
        paths = set[str]()
        boxes = [("", box) for box in diagram.boxes]
        for parent, box in boxes:
            box_path = f"{parent}.{box.id}".lstrip(".")
            paths.add(box_path)
            boxes += [(box_path, inner) for inner in box.boxes]
        assert {end for arrow in diagram.arrows for end in (arrow.source, arrow.target)} <= paths
        assert all(node_id in to_mermaid(diagram) for node_id in config.aether_cluster(section).node_ids)


def test_the_diagram_shows_who_can_access_the_cluster() -> None:
    text = (
        '[cloud]\ndomain = "shop.example.com"\n[cloud.aws]\nmanagement_cidrs = ["10.1.0.0/16"]\nspot = true\n'
    )
    lines = to_d2(draw(load_config_text(text).section("aws"))).splitlines()
    assert 'users -> cloud.network.load-balancer: "443"' in lines
    assert 'operators: "operators\\n10.1.0.0/16" {' in lines
    assert 'operators -> cloud.network.load-balancer: "8080"' in lines
    assert 'workers: "0 to 7 workers\\non spot capacity" {' in lines


@pytest.mark.parametrize(
    ("table", "arrows", "is_public"),
    [
        ("[cloud.kubernetes]", ["pods -->|8070| service"], False),
        ('[cloud.kubernetes]\nallowed_cidrs = ["0.0.0.0/0"]', ["pods -->|8070| service"], True),
        (
            '[cloud.kubernetes]\nmanagement_cidrs = ["10.0.0.0/8"]',
            ["pods -->|8070| service", "operators -->|8080| load-balancer"],
            False,
        ),
        (
            '[cloud.kubernetes]\nservice_type = "NodePort"\nplain_http = true',
            ["users -->|node port| service"],
            True,
        ),
        ('[cloud.kubernetes]\nservice_type = "LoadBalancer"', ["users -->|80| load-balancer"], False),
        (
            '[cloud.kubernetes]\nservice_type = "LoadBalancer"\nplain_http = true',
            ["users -->|80| load-balancer"],
            True,
        ),
        (
            '[cloud.azure]\nsubscription_id = "00000000-0000-0000-0000-000000000000"\nplain_http = true',
            ["users -->|80| load-balancer"],
            True,
        ),
        (
            '[cloud.gcp]\nproject = "my-project"\ncompute = "vm"\nallowed_cidrs = ["10.0.0.0/8"]',
            ["users -->|8070| load-balancer"],
            False,
        ),
    ],
)
def test_clients_connect_to_what_is_deployed(table: str, arrows: list[str], *, is_public: bool) -> None:
    [section] = load_config_text(f'cloud.domain = "shop.example.com"\n{table}').sections.values()
    text = to_mermaid(draw(section))
    assert re.findall(r"(?:pods|users|operators) -->.*", text) == arrows
    assert ("load-balancer" in text) == ("load-balancer" in str(arrows))
    assert ("0.0.0.0/0" in text) == is_public
    assert ("none admitted" in text) == section.is_closed_by_default


@pytest.mark.emulated
def test_the_svg_embeds_icons_and_supports_dark_mode() -> None:
    pytest.importorskip("diagrams")
    svg = render(draw(load_config_text("[cloud.aws]\n").section("aws")))
    assert ET.fromstring(svg).tag == "{http://www.w3.org/2000/svg}svg"  # noqa: S314 - our own output
    assert svg.count("data:image/png;base64") >= 10
    assert "prefers-color-scheme: dark" in svg
