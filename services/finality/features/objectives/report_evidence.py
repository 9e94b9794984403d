"""The parts of a report's page that an auditor checks: amendments, excuses, pauses and the positions in the log."""

from __future__ import annotations

from base64 import b64encode
from collections.abc import Iterator
from xml.etree.ElementTree import Element

import msgspec

from finality.features.objectives.documents import Compliance, ComplianceReport
from finality.formats.markup import Part, element, table, users

__all__ = ["change_tables", "how_to_check"]


def change_tables(number: int, row: Compliance) -> Iterator[Element]:
    """Render the amendments, excuses and pauses of a contract as HTML tables. `number` identifies its section."""
    rows: list[list[Part]]
    if row.amendments:
        rows = [
            [
                element("code", one.job),
                f"{one.before} to {one.after}" if one.before != one.after else f"still {one.after}",
                str(one.attempts),
                users(one.sender or "not recorded"),
                element("time", one.arrived or one.certified),
                f"partition {one.partition}, entry {one.index}",
            ]
            for one in row.amendments
        ]
        cut = f" Only the first {len(rows):,} are listed." if len(rows) < row.amended else ""
        yield element("h3", f"Amendments: {row.amended:,}", id=f"c{number}-amendments")
        heads = ("Run", "Outcome", "#Attempts", "Sender", "Arrived", "Entry")
        yield table(f"Changed outcomes come first.{cut}", heads, rows)
    if row.excuses:
        rows = [[element("code", one.job), users(one.by), one.at, users(one.reason)] for one in row.excuses]
        yield element("h3", f"Excuses: {len(rows):,}", id=f"c{number}-excuses")
        yield table("An excused run still uses the budget.", ("Run", "By", "At", "Reason"), rows)
    if row.pauses:
        rows = [
            [users(one.series), one.kind, one.since, one.until or "-", users(one.by), users(one.reason)]
            for one in row.pauses
        ]
        yield element("h3", f"Pauses: {len(rows):,}", id=f"c{number}-pauses")
        yield table("No run was due in these times.", ("Series", "State", "From", "Until", "By", "Reason"), rows)


def how_to_check(report: ComplianceReport) -> Element:
    """Render the HTML section on verifying the report, with its log positions and a JSON download for `finality
    verify`.
    """
    data = f"data:application/json;base64,{b64encode(msgspec.json.encode(report)).decode()}"
    positions: list[list[Part]] = [
        [str(one.partition), str(one.index), element("code", one.chain)] for one in report.positions
    ]
    return element(
        "section",
        element("h2", "How to check this report"),
        element(
            "p",
            "Save ",
            element("a", "this report as JSON", href=data, download="report.json"),
            " and run ",
            element("code", "finality verify --report report.json"),
            ". The command recomputes the counts from the certified log and prints them, so that you can compare them "
            "with this page. Objectives, excuses and pauses rest on the audit trail instead. Slots that were not "
            "judged and notifications rest on the validator's records. ",
            element("code", "finality jobs show KEY"),
            " prints one run's entry with its proof.",
        ),
        table(f"The certified log as of {report.made}.", ("Partition", "#Last entry", "Chain hash"), positions),
        id="check",
    )
