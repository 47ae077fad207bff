"""The manager's dashboard, in a real browser."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from browser import Page, browser
from servers import run_demo_manager

KEY = "admin-key-of-the-test"


@pytest.fixture
def page(tmp_path: Path) -> Iterator[Page]:
    with run_demo_manager(f"{KEY}:admin::ADMIN") as (port, _), browser(tmp_path) as opened:
        yield opened.open(f"http://127.0.0.1:{port}/#key={KEY}")


def test_lists_nodes_and_sets_the_number_of_workers(page: Page) -> None:
    page.until("document.querySelectorAll('#nodes tr').length >= 3")
    assert "key=" not in page.run("location.href")
    page.run("$('more').click()")
    page.until("$('workers').textContent.includes('fixed')")
    page.run("$('automatic').click()")
    page.until("$('workers').textContent.includes('automatic')")
    page.until("$('nodes').innerText.includes('org.example:demo:1.0.0')")
    hostile = "{applications: ['<b>a</b>'], problems: ['behind'], reason: '<i>'}"
    assert page.run(f"versions({hostile}).textContent") == "<b>a</b>behind<i>"
    assert page.errors == []


def test_shows_health_first_and_confirms_core_node_termination(page: Page) -> None:
    def terminate() -> None:
        page.run("document.querySelector('#nodes tr button:last-child').click()")
        page.until("$('confirm').open")

    page.until("document.getElementById('quorum')?.textContent === 'Healthy'")
    assert page.run(
        "[...document.querySelectorAll('main h2')].slice(0, 2).map(each => each.textContent)"
    ) == [
        "Quorum",
        "Applications",
    ]
    assert page.run("$('applications').textContent") == "Healthy"
    assert page.run("health.slices = []; showHealth(); $('applications').textContent") == "None deployed"

    terminate()
    assert page.run("$('proceed').disabled")
    assert page.run("$('consequence').textContent").startswith("2 of 3 core nodes stay ready")
    # The browser sends the event with its next frame, which would otherwise cancel the next dialog.
    page.run(
        "new Promise(done => { $('confirm').addEventListener('close', () => done()); $('cancel').click(); })"
    )
    assert page.run("call('/operations').then(all => all.filter(each => each.kind === 'terminate'))") == []

    terminate()
    page.call("Input.insertText", text="node-1")
    page.run("$('proceed').click()")
    page.until("$('quorum').textContent === 'Degraded'")

    slices = (
        "[{artifact: '<b>a</b>', active: 3, target: 3}, {artifact: 'b', active: 0, failed: 1, target: 3}]"
    )
    shown = page.run(
        f"health.slices = {slices}; showHealth(); [$('applications').textContent, $('slices').textContent]"
    )
    assert shown == ["1 of 2 slices unhealthy", "<b>a</b>3 of 3 activeb0 of 3 active, 1 failed"]
    assert page.errors == []
