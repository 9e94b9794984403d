"""Everything that Finality says about its series at one moment: status, alerts, budgets and report."""

from __future__ import annotations

import csv
import io
import json
from datetime import datetime
from typing import NamedTuple
from urllib.parse import quote

from promises.model import iso
from promises.receivers import MISSES

TROUBLED = ("failing", "late")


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
    """The API's documents. `receipts` has those of each run that makes a series failing or late, by its key."""

    at: float
    series: list[dict]
    alerts: list[dict]
    objectives: list[dict]
    report: list[ReportRow]
    receipts: dict[str, list[dict]]
    explanations: dict[str, str]  # the sentences that come with those receipts
    outcomes: dict[str, dict] | None = None  # each job's last record on the output topic, at the end of a replay

    def firing(self, tenant, name):
        """The open alerts that still call a series failing."""
        alerts = [alert for alert in self.alerts if alert["cause"] in MISSES and not alert["recovered"]]
        return [alert for alert in alerts if alert["tenant"] == tenant and name in alert["affected"]]

    def keys_of(self, key):
        """The keys that the report counts as one run with this one."""
        return next((row.keys for row in self.report if key in row.keys), (key,))


def status_run(series):
    """The run from which a series has its status."""
    return series["status_run"] or series["last_run"]


def read_views(get, since, now):
    """`get` returns the body for a path of the API at once. The report starts at `since`."""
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
        if series["status"] in TROUBLED and not views.firing(series["tenant"], series["name"]):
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
    """A run without a contract is listed with its outcome only, and is no miss if it was skipped."""
    if cells["category"] != "without_contract":
        return cells["counts_as"]
    if cells["outcome"] == "SATISFIED":
        return "met"
    return "missed" if cells["outcome"] in MISSES and "got SKIPPED" not in cells["unmet"] else "neither"
