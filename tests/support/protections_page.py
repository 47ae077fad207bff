"""Reads the table of mistakes in "Review a change"."""

from doc_pages import ROOT

COLUMNS = ("cli", "terraform", "team")
EXCEPTIONS = {
    "DigitalOcean": {"digitalocean", "digitalocean-vm"},
    "Google Cloud VMs, Oracle VMs and Droplets": {"gcp-vm", "oracle-vm", "digitalocean-vm"},
}


def read_table() -> dict[str, dict[str, str]]:
    """The cells of each mistake, by column."""
    page = (ROOT / "docs/how-to/review.md").read_text("utf-8")
    section = page.partition("## Which tool blocks which mistake")[2].partition("\n## ")[0]
    rows = [line.strip("| ").split(" | ") for line in section.splitlines() if line.startswith("|")][2:]
    return {mistake: dict(zip(COLUMNS, cells, strict=True)) for mistake, *cells, _ in rows}


def promises(mistake: str, column: str, compute: str) -> bool:
    """Whether the page says that a mistake, given by the start of its row, is stopped on a compute type."""
    [cells] = [cells for row, cells in read_table().items() if row.startswith(mistake)]
    verb, _, exception = cells[column].partition(", except on ")
    assert verb in {"blocks", "asks for its name", "no"}
    return verb != "no" and (not exception or compute not in EXCEPTIONS[exception])
