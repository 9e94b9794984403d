"""Renders the recovery time of each takeover, and its parts."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from xml.etree.ElementTree import Element

from finality.features.drills.page.formatting import UNKNOWN, clock_of, duration, time_of
from finality.formats.markup import Part, element, section, users


def takeover_name(number: int, takeover: Mapping[str, Any]) -> list[Part]:
    """Return a takeover's heading, such as `Takeover 1, forced: east → west`."""
    sites: list[Part] = [users(takeover["from"]), " → ", users(takeover["to"])]
    return [f"Takeover {number}, {takeover['kind']}: ", *sites]


def recovery(report: Mapping[str, Any]) -> Element:
    """Render the recovery section, with a group of rows for each takeover."""
    if not report["takeovers"]:
        pause = f"The longest pause of outcomes after the first fault was {duration(report['pause_ms'])}."
        said = element("p", "No takeover happened, so there is no recovery time. ", element("strong", pause))
        return section("recovery", "Recovery time", said)
    groups = [_group(number, row) for number, row in enumerate(report["takeovers"], 1)]
    caption = element("caption", "Duration of each takeover")
    heads = element("tr", element("th", "Part", scope="col"), element("th", "Duration", scope="col", kind="number"))
    note = (
        "The recovery time runs from the fault, or without one from the start of the command, until every partition "
        "has published the outcome of a run that was reported after that. In a switchover, the old site keeps working "
        "until the epoch is recorded, so its pause is shorter. Both include the wait for a run to end. All times are "
        "differences between timestamps in Kafka and in the drill's journal, so they are only as accurate as the "
        "clocks that wrote them."
    )
    limit = (
        "The drill gives a command at once, and moves its own producers as soon as a failover begins. Add the time "
        "that people need to notice a fault and to decide, unless the failover is automatic, and the time that your "
        "producers need to move."
    )
    shown = element("table", caption, element("thead", heads), *groups, kind="groups")
    return section(
        "recovery", "Recovery time", shown, element("p", note, kind="note"), element("p", limit, kind="note")
    )


def _group(number: int, takeover: Mapping[str, Any]) -> Element:
    at = takeover["command_at"]
    is_automatic = takeover["started_by"] == "standby"
    cause = {"command": "Command", "standby": "Automatic failover"}.get(takeover["started_by"], "Unexpected takeover")
    when = f"{cause} at {time_of(at)[:10]} {clock_of(at)} UTC, epoch {takeover['epoch']}"
    head = element("th", *takeover_name(number, takeover), element("span", when), colspan=2, scope="rowgroup")
    if takeover["led_ms"] is None:
        why = "the records do not show when every partition got a leader"
    else:
        why = "the records do not show this for every partition before the epoch or the drill ended"
    start = "the standby's decision" if is_automatic else "the start of the command"
    rows = [_line(element("strong", "Recovery time"), takeover["recovery_ms"], why)]
    if takeover["kind"] == "planned":
        rows.append(_line(element("strong", "Longest pause of outcomes"), takeover["pause_ms"], why))
    if takeover["fault_ms"] is not None:
        rows.append(_line(f"From the fault to {start}", takeover["fault_ms"], why))
    rows.append(_line(f"From {start} until outcomes were published", takeover["published_ms"], why))
    if (checks_ms := takeover["epoch_at"] - at) > 0:
        rows.append(_line("Of that, start-up and checks until the epoch was recorded", checks_ms, why))
    rows.append(_line(f"From {start} to the first certified entry", takeover["certified_ms"], why))
    return element("tbody", element("tr", head), *rows)


def _line(what: Part, ms: int | None, why: str) -> Element:
    """Render a row with a duration. `why` explains a missing value."""
    took: list[Part] = [duration(ms)] if ms is not None else [element("strong", UNKNOWN), f": {why}"]
    return element("tr", element("th", what, scope="row"), element("td", *took, kind="number"))
