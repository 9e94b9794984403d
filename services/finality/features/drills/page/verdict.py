"""Renders the drill's verdict in one sentence, and each goal with its target and result."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from xml.etree.ElementTree import Element

from finality.features.drills.page.formatting import bound, count, figure, name_of, plural
from finality.formats.markup import Part, element, section, table, users

_SIGNS = {"met": "✓ Goals met", "missed": "✗ Goals missed", "broken": "! Drill aborted"}
_MISSED = {
    "unexpected_takeovers": "takeovers that the scenario did not expect: {}",
    "lost": "records lost: {}",
    "doubled": "jobs with two outcomes: {}",
    "wrong": "jobs with an unexpected outcome: {}",
    "equal": "the sites' logs or a second computation disagree",
    "untouched": "something outside the drill changed",
    "clean": "some of the drill's resources were not removed",
    "unnotified": "failures that were not notified: {}",
    "not_rerun_once": "failures that were not rerun exactly once: {}",
    "healthy_touched": "healthy jobs that were reported or rerun: {}",
    "consumer_missed": "outcomes that the consumer missed: {}",
    "consumer_extra": "outcomes that the consumer applied twice or kept although they were withdrawn: {}",
    "unready": "missing or disabled receivers and actions: {} (raw/journal.ndjson names them)",
}


def sentence(report: Mapping[str, Any]) -> list[Part]:
    """Return the one-sentence summary of the drill."""
    rows = report["goals"]
    if report["verdict"] == "broken":
        why: Part = users(report["trouble"]) if report["trouble"] else "the report gives no reason."
        return ["The drill did not finish, so it proves none of its goals: ", why]
    if report["verdict"] == "met":
        return [f"The drill met {'its only goal' if len(rows) == 1 else f'all of its {len(rows)} goals'}."]
    missed = [row for row in rows if not row["met"]]
    said: list[Part] = [f"The drill missed {len(missed)} of its {plural(len(rows), 'goal')}: "]
    for number, row in enumerate(missed):
        said += ["; " if number else "", users(_miss(row["figure"], row["wanted"], row["found"]))]
    return [*said, "."]


def _miss(name: str, wanted: int, found: int | None) -> str:
    """Describe a missed goal in a few words."""
    if found is not None and name in _MISSED:
        return _MISSED[name].format(count(found))
    called = name_of(name)
    if called != name:
        called = called[0].lower() + called[1:]
    return f"{called}: {figure(name, found)} (goal: {bound(name, wanted)})"


def verdict(report: Mapping[str, Any]) -> Element:
    """Render the summary with its symbol. The border style differs by verdict too, so that colour is not needed."""
    kind = report["verdict"]
    return element(
        "div", element("p", _SIGNS[kind], kind="sign"), element("p", *sentence(report)), kind=f"verdict {kind}"
    )


def _result(met: bool, broken: bool) -> Part:
    if broken:
        return "not proven"
    return element("strong", "✓ met" if met else "✗ missed", kind="met" if met else "missed")


def goals(report: Mapping[str, Any]) -> Element:
    """The table of goals."""
    rows: list[list[Part]] = [
        [
            users(name_of(row["figure"])),
            bound(row["figure"], row["wanted"]),
            figure(row["figure"], row["found"]),
            _result(row["met"], report["verdict"] == "broken"),
        ]
        for row in report["goals"]
    ]
    broken = "The drill was aborted. The results cover only the time until then and prove none of the goals."
    notes = [element("p", broken)] if report["verdict"] == "broken" else []
    caption = "Goals and results. With several takeovers, the worst result counts."
    return section("goals", "Goals", *notes, table(caption, ["Goal", "Target", "Measured", "Result"], rows))
