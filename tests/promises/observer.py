"""Records what a user can observe: the API's answers, the reports, and what the receivers got."""

from __future__ import annotations

import csv
import io
import json
from dataclasses import dataclass, field
from datetime import datetime
from typing import NamedTuple
from urllib.parse import quote

from promises.model import TENANTS, iso

POLL_S = 15


class Shown(NamedTuple):
    """How the list of jobs showed a job from the time `at` on."""

    at: float
    outcome: str
    state: str
    phase: str
    marks: tuple


class Notification(NamedTuple):
    """A webhook request that a receiver took. type: opened, reminder or resolved. data: the payload's `data`."""

    at: float
    receiver: str
    id: str
    type: str
    data: dict

    @property
    def keys(self):
        return [job["job"] for job in self.data.get("jobs", ())]


@dataclass
class Seen:
    """All observations. A report maps each job key to how it counts: met, missed, not_judged or neither."""

    jobs: dict[str, list[Shown]] = field(default_factory=dict)
    series: dict[str, str] = field(default_factory=dict)  # of each job
    notifications: list[Notification] = field(default_factory=list)
    heartbeats: list[float] = field(default_factory=list)
    stray_actions: list[str] = field(default_factory=list)  # for jobs that the company never had
    visible: dict[str, set] = field(default_factory=dict)  # the tenants whose data each tenant's token could read
    not_judged: list[tuple] = field(default_factory=list)  # tenant, contract, first slot and last slot
    first_half: dict = field(default_factory=dict)
    first_half_later: dict = field(default_factory=dict)
    whole_day: dict = field(default_factory=dict)
    totals: dict = field(default_factory=dict)  # met and missed, as the figures of the whole day's report give them
    until: float = 0.0


class Observer:
    def __init__(self, day):
        self._day, self._seen = day, day.seen
        self._versions = set()

    def watch(self):
        """Keep reading the jobs that changed last. Open jobs are read too, because time alone can make them late."""
        while True:
            yield (self._day.finality.now() // POLL_S + 1) * POLL_S
            any(self._list(f"jobs?limit={limit}") for limit in (8, 30, 1_000))
            self._list("jobs?outcome=OPEN&limit=1000")

    def report(self, until):
        text = yield from self._day.call("GET", f"report?format=runs-csv&until={iso(until)}", "*")
        rows = [row for row in csv.DictReader(io.StringIO(text.decode("utf-8-sig"))) if row["job"]]
        return {row["job"]: row["category" if row["category"] == "not_judged" else "counts_as"] for row in rows}

    def finish(self):
        """Take the last look at everything."""
        seen, company = self._seen, self._day.company
        seen.until = self._day.finality.now()
        page = yield from self._get("jobs?limit=1000")
        jobs = page["jobs"]
        while page["next"]:
            page = yield from self._get(f"jobs?limit=1000&cursor={quote(page['next'])}")
            jobs += page["jobs"]
        gone = seen.jobs.keys() - {job["key"] for job in jobs}
        self._note(
            [*jobs, *({"key": key, "outcome": "", "state": "gone", "phase": "", "marks": ()} for key in sorted(gone))]
        )
        seen.first_half_later = yield from self.report((company.begin + company.end) / 2)
        seen.whole_day = yield from self.report(seen.until)
        figures = (yield from self._get(f"report?until={iso(seen.until)}"))["contracts"]
        seen.totals = {name: sum(row[name] for row in figures) for name in ("met", "missed")}
        for row in (yield from self._get("expected")):
            for period in row["unjudged"]:
                slots = [datetime.fromisoformat(period[edge]).timestamp() for edge in ("first", "last")]
                seen.not_judged.append((row["tenant"], row["contract"], *slots))
        lists = {"jobs?limit=1000": "jobs", "series": "series", "report": "contracts", "job-alerts": "", "expected": ""}
        for tenant in TENANTS:
            for path, name in lists.items():
                rows = yield from self._get(path, tenant)
                seen.visible.setdefault(tenant, set()).update(row["tenant"] for row in (rows[name] if name else rows))

    def _get(self, path, tenant="*"):
        return json.loads((yield from self._day.call("GET", path, tenant)))

    def _list(self, path):
        """Return False if further jobs may have changed beyond this page."""
        answer = self._day.request("GET", path, "*")
        jobs = json.loads(answer)["jobs"] if answer else []
        self._note(jobs)
        versions = [(job["key"], job["index"], job["changed"]) for job in jobs]
        is_complete = self._versions.issuperset(versions[-3:])
        self._versions.update(versions)
        return is_complete

    def _note(self, jobs):
        for job in jobs:
            shown = Shown(self._day.finality.now(), job["outcome"], job["state"], job["phase"], tuple(job["marks"]))
            self._seen.series.setdefault(job["key"], job.get("series"))
            history = self._seen.jobs.setdefault(job["key"], [])
            if not history or history[-1][1:] != shown[1:]:
                history.append(shown)
