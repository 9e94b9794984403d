"""Reads every view of the series at one moment: status, alerts, budgets and report."""

from __future__ import annotations

import csv
import io
import json
from datetime import datetime
from typing import NamedTuple
from urllib.parse import quote

from promises.model import iso
from promises.receivers import MISS_OUTCOMES

UNHEALTHY_STATUSES = ("failing", "late")


class ReportRow(NamedTuple):
    """A run in the report. `keys` has its job, and then the late run if that job is a missed slot.

    verdict: met, missed or neither. A run that is not judged, because a report may have been lost, is neither.
    """

    keys: tuple[str, ...]
    tenant: str
    contract: str
    at: float
    verdict: str
    is_judged: bool = True


class Views(NamedTuple):
    """The API's responses at one moment. `receipts` covers each run that makes a series failing or late, by job key."""

    at: float
    series: list[dict]
    alerts: list[dict]
    objectives: list[dict]
    report: list[ReportRow]
    receipts: dict[str, list[dict]]
    explanations: dict[str, str]  # the sentences that come with those receipts
    outcomes: dict[str, dict] | None = None  # each job's last record on the output topic, at the end of a replay

    def firing(self, tenant, name):
        """Return the open alerts that still report a series as failing."""
        alerts = [alert for alert in self.alerts if alert["cause"] in MISS_OUTCOMES and not alert["recovered"]]
        return [alert for alert in alerts if alert["tenant"] == tenant and name in alert["affected"]]

    def keys_of(self, key):
        """Return the job keys that the report counts as the same run as this key."""
        return next((row.keys for row in self.report if key in row.keys), (key,))


def status_run(series):
    """Return the run that determines the status of a series."""
    return series["status_run"] or series["last_run"]


def read_views(get, since, now):
    """Read all views. `get` synchronously returns the body for an API path. The report starts at `since`."""
    text = get(f"report?since={iso(since)}&until={iso(now)}&format=runs-csv").decode("utf-8-sig")
    views = Views(
        at=now,
        series=json.loads(get("series"))["series"],
        alerts=json.loads(get("job-alerts")),
        objectives=json.loads(get("objectives")),
        report=[_row(cells) for cells in csv.DictReader(io.StringIO(text)) if cells["job"]],
        receipts={},
        explanations={},
    )
    for series in views.series:
        if series["status"] in UNHEALTHY_STATUSES and not views.firing(series["tenant"], series["name"]):
            key = status_run(series)["key"]
            answers = [json.loads(get(f"jobs/{quote(own)}/notifications")) for own in views.keys_of(key)]
            views.receipts[key] = [receipt for answer in answers for receipt in answer["notifications"]]
            views.explanations[key] = " ".join(answer["text"] for answer in answers)
    return views


def _row(cells):
    keys = tuple(filter(None, (cells["job"], cells["late_job"])))
    at = datetime.fromisoformat(cells["counted_at"]).timestamp()
    return ReportRow(keys, cells["tenant"], cells["contract"], at, _verdict(cells), cells["category"] != "not_judged")


def _verdict(cells):
    """Return a row's verdict. A run without a contract has only an outcome, and is not a miss if it was skipped."""
    if cells["category"] != "without_contract":
        return cells["counts_as"]
    if cells["outcome"] == "SATISFIED":
        return "met"
    return "missed" if cells["outcome"] in MISS_OUTCOMES and "got SKIPPED" not in cells["unmet"] else "neither"
