"""A manager gets a daily summary of one tenant, and reads the report on the same period."""

from __future__ import annotations

import json
from datetime import datetime, timedelta
from itertools import pairwise
from typing import NamedTuple
from zoneinfo import ZoneInfo

from promises.model import iso
from promises.receivers import Receiver

_ZONE = "Europe/Zurich"


class SummaryPlan(NamedTuple):
    """A daily summary for `tenant`, which is due at the local time of `first`."""

    tenant: str
    first: float

    def table(self, url):
        """Return the TOML table of the summary's receiver."""
        table = Receiver("manager", self.tenant, causes=("SUMMARY",)).table(url)
        return f'{table}summary = "{self._local():%H:%M}"\nsummary_zone = "{_ZONE}"\n'

    def periods(self, since, until):
        """Return the periods that end between two times. A repeated local hour counts at its first occurrence."""
        days = range(-2, int(until - self.first) // 86_400 + 2)
        ends = [(self._local() + timedelta(days=day)).replace(fold=0).timestamp() for day in days]
        return [period for period in pairwise(ends) if since < period[1] <= until]

    def _local(self):
        return datetime.fromtimestamp(self.first // 60 * 60, ZoneInfo(_ZONE))


class ReceivedSummary(NamedTuple):
    """A summary that the manager's webhook accepted. `data` is from the payload."""

    at: float
    id: str
    data: dict

    @property
    def period(self):
        return tuple(datetime.fromisoformat(self.data[edge]).timestamp() for edge in ("since", "until"))


def read_reports(day):
    """Read the report for a period repeatedly while its summary is due, and once more when it arrives.

    Runs continue to finish meanwhile, so the summary must equal any one of these readings.
    """
    plan = day.company.summary
    seen = day.seen
    compared_count = 0
    while True:
        yield day.finality.now() // 1 + 1
        now = day.finality.now()
        periods = [summary.period for summary in seen.summaries[compared_count:]]
        last = max((summary.period[1] for summary in seen.summaries), default=day.company.begin)
        faults = (fault for fault in day.company.faults if fault.kind != "jump")  # After a jump, the site is running.
        is_down = any(fault.stops_site and fault.begin <= now < fault.end for fault in faults)
        awaited = [] if is_down else plan.periods(last, now)
        if all(_read(day, period) for period in {*periods, *awaited[:1]}):
            compared_count = len(seen.summaries)


def _read(day, period):
    """Record the report's counts for a period. Return False if the API is unavailable."""
    query = f"tenant={day.company.summary.tenant}&since={iso(period[0])}&until={iso(period[1])}"
    if (response := day.request("GET", f"report?{query}", "*")) is None:
        return False
    report = json.loads(response)
    counts = {"without_contract": sum(row["runs"] for row in report["without_contract"])}
    for row in report["contracts"]:
        counts |= {name: counts.get(name, 0) + count for name, count in row["runs"].items()}
    day.seen.report_counts.setdefault(period, []).append({name: count for name, count in counts.items() if count})
    return True
