"""Checks from their processes' status reports whether both production sites could send notifications and run
actions.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from finality.site.changes.process_reports import ProcessReport

__all__ = ["readiness_problems"]


def readiness_problems(reports: Mapping[str, Sequence[ProcessReport]], receivers: Collection[str]) -> list[str]:
    """Return one sentence for each receiver or action that is missing or disabled at a site.

    `reports` is keyed by site. `receivers` are those in the drill's own configuration.
    """
    everyone = [report for rows in reports.values() for report in rows]
    receivers = {*receivers, *(name for report in everyone for name in report.receivers)}
    actions = {name for report in everyone for name in report.actions}
    found = {row.text for report in everyone for row in report.failures if row.name == "RECEIVER_DISABLED"}
    for site, rows in reports.items():
        for name in receivers.difference(*(report.receivers for report in rows)):
            found.add(f"no running validator at {site} reports the receiver {name}")
        for name in actions.difference(*(report.actions for report in rows)):
            found.add(f"no running executor at {site} reports the action {name}")
    return sorted(found)
