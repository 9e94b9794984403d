"""Renders the timeline: faults and commands above one lane for each partition, and each takeover in detail.

A lane is a line after the command, and a bar that grows with the partition's leader, its first certified entry and its
first published outcome of a new report. It is dotted where the report has no data on the partition: before the first
command, and from a fault to the next command.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple
from xml.etree.ElementTree import Element

from finality.features.drills.page.formatting import UNKNOWN, clock_of, duration, plural, time_of
from finality.features.drills.page.recovery import takeover_name
from finality.features.drills.page.svg_elements import drawing, figure_of, label, share, time_line
from finality.formats.markup import Part, element, section, table, users

_MARK = 18  # pixels for a row of marks
_STATES = {"silent": 0, "ordered": 2, "led": 0.3, "certified": 0.55, "published": 0.85}  # pixels, or parts of a lane


class Mark(NamedTuple):
    """A fault, repair or command on the timeline. Its `sign` is a number, which for a command follows a T."""

    sign: str
    at: int
    kind: str
    what: Sequence[Part]


def marks_of(report: Mapping[str, Any]) -> list[Mark]:
    """Return all faults, repairs and commands in chronological order."""
    told = [
        Mark("", row["at"], "fault" if row["fault"] else "repair", [users(row["what"])]) for row in report["events"]
    ]
    for number, takeover in enumerate(report["takeovers"], 1):
        told.append(Mark(f"T{number}", takeover["command_at"], "command", takeover_name(number, takeover)))
    told.sort(key=lambda mark: mark.at)
    numbers = iter(range(1, len(told) + 1))
    return [mark if mark.sign else mark._replace(sign=str(next(numbers))) for mark in told]


def timeline(report: Mapping[str, Any]) -> Element:
    """Render the timeline section: the overview, the table of marks and the detailed charts."""
    began = report["began"]
    marks = marks_of(report)
    rows: list[list[Part]] = [
        [mark.sign, clock_of(mark.at), duration(mark.at - began), mark.kind, element("span", *mark.what)]
        for mark in marks
    ]
    heads = ["Mark", "#Time (UTC)", "#Since the start", "Kind", "What"]
    times = f"The drill started at {time_of(began)} and ended at {time_of(report['ended'])}."
    parts = [element("p", times), _legend(), _whole(report, marks)]
    if rows:
        parts.append(table("Faults, repairs and commands", heads, rows, "rows marks"))
    near = [
        _near(number, row, report["ended"]) for number, row in enumerate(report["takeovers"], 1) if row["partitions"]
    ]
    if near:
        parts += [element("h3", "Each takeover in detail"), element("div", *near, kind="near")]
    return section("timeline", "Timeline", *parts)


def _whole(report: Mapping[str, Any], marks: Sequence[Mark]) -> Element:
    began = report["began"]
    span = max(report["ended"] - report["began"], 1)
    numbers = sorted({row["partition"] for takeover in report["takeovers"] for row in takeover["partitions"]})
    placed, rows = _placed(marks, began, span)
    top = rows * _MARK + 6
    lane, bottom = _lanes(numbers, top)
    parts = time_line(span, top, bottom)
    for place, number in enumerate(numbers):
        y = top + place * lane + lane / 2
        for begin, end, state in _states(report, number):
            parts.append(_bar(state, share(begin - began, span), share(end - begin, span), y, lane))
    parts += _names(numbers, top, lane)
    signs = []
    for mark, row in placed:
        x = share(mark.at - began, span)
        parts.append(element("line", x1=x, x2=x, y1=(row + 1) * _MARK - 1, y2=bottom, kind=f"mark {mark.kind}"))
        signs.append(label(mark.sign, x, (row + 1) * _MARK - 5, "middle", f"sign {mark.kind}"))
    says = (
        f"{plural(len(marks), 'mark')} across {plural(len(numbers), 'partition')}; the tables below contain the same "
        "data."
    )
    caption = f"The whole drill, {duration(span)}: faults and commands, with one lane for each partition"
    return figure_of([caption], drawing("whole", "Timeline of the drill", says, bottom + 20, *parts, *signs))


def _near(number: int, takeover: Mapping[str, Any], ended: int) -> Element:
    """Chart one takeover, from its command until shortly after the last partition has recovered.

    If no partition got a leader, the chart extends to the end of the drill.
    """
    rows = takeover["partitions"]
    known = [row[name] for row in rows for name in ("led_ms", "certified_ms", "published_ms") if row[name] is not None]
    last = max(max(known) if known else ended - takeover["command_at"], 1)
    span = last + max(last // 12, 1)
    numbers = [row["partition"] for row in rows]
    lane, bottom = _lanes(numbers, 4)
    parts = time_line(span, 4, bottom)
    for place, row in enumerate(rows):
        for begin, end, state in _steps(row, span):
            parts.append(_bar(state, share(begin, span), share(end - begin, span), 4 + place * lane + lane / 2, lane))
    parts += _names(numbers, 4, lane)
    led = [row["led_ms"] for row in rows if row["led_ms"] is not None]
    certified = [row["certified_ms"] for row in rows if row["certified_ms"] is not None]
    published = [row["published_ms"] for row in rows if row["published_ms"] is not None]
    says = (
        f"Led: {_range(led, len(rows))}. Certified: {_range(certified, len(rows))}. "
        f"Published: {_range(published, len(rows))}."
    )
    name = f"Takeover {number} by partition"
    return figure_of(
        [*takeover_name(number, takeover), element("span", f"Time since the command. {says}")],
        drawing(f"near-{number}", name, says, bottom + 20, *parts),
    )


def _range(times: Sequence[int], partitions: int) -> str:
    if not times:
        return f"{UNKNOWN} in all {partitions}" if partitions > 1 else UNKNOWN
    first = duration(min(times))
    last = duration(max(times))
    after = f"after {first}" if first == last else f"after {first} to {last}"
    others = f", {UNKNOWN} in {partitions - len(times)}" if len(times) < partitions else ""
    return f"{len(times)} of {plural(partitions, 'partition')} {after}{others}"


def _states(report: Mapping[str, Any], partition: int) -> Iterator[tuple[int, int, str]]:
    """Yield the start, end and state of each period of a partition, in ms since 1970."""
    takeovers = report["takeovers"]
    at = report["began"]
    for takeover, after in zip(takeovers, [*takeovers[1:], None], strict=False):
        command = takeover["command_at"]
        yield at, command, "silent"
        end = report["ended"] if after is None else after["command_at"] - max(after["fault_ms"] or 0, 0)
        at = max(end, command)
        row = next((row for row in takeover["partitions"] if row["partition"] == partition), None)
        if row is not None:
            yield from ((command + begin, command + to, state) for begin, to, state in _steps(row, at - command))
    yield at, report["ended"], "silent"


def _steps(row: Mapping[str, Any], until: int) -> Iterator[tuple[int, int, str]]:
    """Yield the start, end and state of each period of a partition in one takeover, in ms since its command."""
    led = until if row["led_ms"] is None else min(max(row["led_ms"], 0), until)
    certified = until if row["certified_ms"] is None else min(max(row["certified_ms"], led), until)
    published = until if row["published_ms"] is None else min(max(row["published_ms"], certified), until)
    yield 0, led, "ordered"
    yield led, certified, "led"
    yield certified, published, "certified"
    yield published, until, "published"


def _bar(state: str, x: str, width: str, y: float, lane: int) -> Element:
    if state == "silent":
        return element(
            "svg", element("line", x1=0, x2="100%", y1=1, y2=1, kind=state), x=x, y=y - 1, width=width, height=2
        )
    thick = _STATES[state]
    high = thick if thick > 1 else round(lane * thick, 1)
    return element("rect", x=x, width=width, y=round(y - high / 2, 1), height=high, kind=state)


def _lanes(numbers: Sequence[int], top: int) -> tuple[int, int]:
    """Return the height of a lane, and the y coordinate at which the last one ends."""
    lane = 18 if len(numbers) <= 12 else 9
    return lane, top + max(len(numbers), 1) * lane


def _names(numbers: Sequence[int], top: int, lane: int) -> list[Element]:
    """Return the labels of as many partitions as fit."""
    each = 1 if lane > 12 else 4
    return [
        label(f"p{number}", -6, top + place * lane + lane / 2 + 4, "end")
        for place, number in enumerate(numbers)
        if place % each == 0
    ]


def _placed(marks: Sequence[Mark], began: int, span: int) -> tuple[list[tuple[Mark, int]], int]:
    """Assign each mark a row, so that none overlap even on a narrow page. Also return the number of rows."""
    ends: list[float] = []
    placed = []
    for mark in marks:
        at = (mark.at - began) / span
        row = next((row for row, end in enumerate(ends) if end <= at), len(ends))
        ends[row : row + 1] = [at + 0.08]
        placed.append((mark, row))
    return placed, max(len(ends), 1)


def _legend() -> Element:
    """What the thickness of a lane means."""
    words = {
        "silent": "not measured by partition",
        "ordered": "command started, no leader yet",
        "led": "leader elected, nothing certified yet",
        "certified": "certifying entries",
        "published": "publishing the outcomes of new reports",
    }
    rows = [
        element(
            "li",
            element("svg", _bar(state, "0", "100%", 9, 18), width=36, height=18, aria_hidden="true"),
            element("span", text),
        )
        for state, text in words.items()
    ]
    return element("ul", *rows, kind="legend")
