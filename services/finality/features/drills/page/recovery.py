"""Renders the recovery time of each takeover, split into the operator's part and Finality's."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from xml.etree.ElementTree import Element

from finality.features.drills.page.formatting import UNKNOWN, clock_of, duration, time_of
from finality.formats.markup import Part, element, section, users

__all__ = ["recovery", "takeover_name"]

_PEOPLE = "Operator: from the fault to the command"
_PRODUCT = "Finality: from the command to the first certified entry"


def takeover_name(number: int, takeover: Mapping[str, Any]) -> list[Part]:
    """Return a takeover's heading, such as `Takeover 1, forced: east → west`."""
    sites: list[Part] = [users(takeover["from"]), " → ", users(takeover["to"])]
    return [f"Takeover {number}, {takeover['kind']}: ", *sites]


def recovery(report: Mapping[str, Any]) -> Element:
    """Render the recovery section, with two rows for each takeover."""
    if not report["takeovers"]:
        return section(
            "recovery", "Recovery time", element("p", "No takeover was started, so no recovery time was measured.")
        )
    groups = [_group(number, row) for number, row in enumerate(report["takeovers"], 1)]
    caption = element("caption", "Duration of each takeover")
    heads = element("tr", element("th", "Part", scope="col"), element("th", "Duration", scope="col", kind="number"))
    note = (
        "The time to the first certified entry ends when every partition with pending work has certified an entry. "
        "All times are differences between timestamps in Kafka and in the drill's journal, so they are only as "
        "accurate as the clocks that wrote them."
    )
    shown = element("table", caption, element("thead", heads), *groups, kind="groups")
    return section("recovery", "Recovery time", shown, element("p", note, kind="note"))


def _group(number: int, takeover: Mapping[str, Any]) -> Element:
    at = takeover["command_at"]
    command = f"Command at {time_of(at)[:10]} {clock_of(at)} UTC, epoch {takeover['epoch']}"
    head = element("th", *takeover_name(number, takeover), element("span", command), colspan=2, scope="rowgroup")
    if takeover["led_ms"] is None:
        why = "not every partition got a leader"
    else:
        why = "no partition had certified an entry when the drill ended"
    return element(
        "tbody",
        element("tr", head),
        _line(_PEOPLE, takeover["fault_ms"], "the journal has no fault before this command"),
        _line(_PRODUCT, takeover["certified_ms"], why),
    )


def _line(what: str, ms: int | None, why: str) -> Element:
    """Render a row with a duration. `why` explains a missing value."""
    took: list[Part] = [duration(ms)] if ms is not None else [element("strong", UNKNOWN), f": {why}"]
    return element("tr", element("th", what, scope="row"), element("td", *took, kind="number"))
