"""Writes the tables of the judge's exemptions into the manual: `python -m promises.exemption_tables`."""

from __future__ import annotations

import re

from promises.exemptions import EXEMPTIONS
from support.tree import ROOT

PAGE = ROOT / "docs/internals/PROMISES.md"
_TABLES = {
    "quote": ("Case", "The sentence that allows it"),
    "stories": ("Case", "One story", "Another story with the same input"),
    "fault": ("Case", "Why it is not fixed"),
}


def with_tables(page):
    """Return the page with a new table after each of its markers."""
    for justification in _TABLES:
        marker = f"<!-- Generated from the exemptions with `{justification}` in tests/promises/exemptions.toml. -->\n\n"
        before, found, after = page.partition(marker)
        if not found:
            raise LookupError(f"{PAGE.name} lacks the line {marker.strip()}")
        page = before + marker + _table(justification) + re.sub(r"\A(\|.*\n)*", "", after)
    return page


def _table(justification):
    heads = ("Name", *_TABLES[justification])
    rows = [heads, ["---"] * len(heads)]
    for name, exemption in EXEMPTIONS.items():
        if value := getattr(exemption, justification):
            case = exemption.case + ("" if exemption.is_played else " The company does not play this case.")
            rows.append((f"`{name}`", case, *(value if justification == "stories" else [value])))
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


if __name__ == "__main__":
    PAGE.write_text(with_tables(PAGE.read_text("utf-8")), "utf-8")
