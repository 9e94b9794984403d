"""A team with one series on the virtual site, and what each view shows for that series."""

from __future__ import annotations

from collections import Counter

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import Fault, iso
from promises.views import read_views

SERIES = "load"
_QUIET_S = 90
_DAY = 86_400


class SceneTeam(Teams):
    """`hour` is the next full hour, which is over a minute away when the team starts."""

    def __init__(self, folder, index_url):
        super().__init__(folder, [], Setup(index_url=index_url, skips_idle_time=True))
        self.hour = (self.now // 3_600 + 1) * 3_600
        self.source = "canonical"  # in the keys of its jobs
        self._stop = Fault("stop", "validator", 0, 0)

    @property
    def now(self):
        return self.site.now()

    def wait(self, seconds):
        self.site.wait(seconds)

    def wait_until(self, time):
        self.site.wait(time - self.now)

    def apply_contract(self, **spec):
        self.apply("acme", SERIES, objective={"met": "50%", "over": "30d"}, alerts={"groupBy": "series"}, **spec)

    def report(self, ident, phase, **fields):
        """Send one event, and return its job's key. Times are in seconds."""
        job = f"acme/{self.source}/prod/run/{ident}"
        fields = {"at": fields.get("end") or fields["start"]} | fields
        times = {name: iso(fields[name]) for name in ("at", "start", "end", "slot") if name in fields}
        self.request("acme", "events/canonical", {"job": job, "series": SERIES, "phase": phase} | fields | times)
        return job

    def finish(self, ident, phase, wait_s=40, **fields):
        """Let a run start and end now, and then wait."""
        start = self.now + 1
        self.wait(3)
        job = self.report(ident, phase, start=start, end=self.now, **fields)
        self.wait(wait_s)
        return job

    def await_rerun(self):
        """Return the labels that the rerun must report."""
        for _ in range(60):
            if orders := self.sent("rerun"):
                return {"finality.dev/order": orders[0]["FINALITY_ORDER"]}
            self.wait(2)
        raise AssertionError("Finality has started no rerun.")

    def stop_validator(self):
        self.site.begin_fault(self._stop)

    def start_validator(self):
        self.site.end_fault(self._stop)

    def final_views(self):
        """Return what the views show after a quiet minute."""
        self.wait(_QUIET_S)
        views = read_views(self._get, self.hour - 30 * _DAY, self.now)
        (series,) = views.series
        (budget,) = views.objectives
        verdicts = Counter(row.verdict for row in views.report)
        firing = views.firing("acme", SERIES)
        kinds = [one["type"].rpartition(".")[2] for one in self.sent("acme") if one["data"]["cause"] != "BUDGET"]
        return {
            "status": series["status"],
            "firing_runs": sum(alert["jobs"] for alert in firing),
            "names_missed_slot": any(" slot" in alert["title"] for alert in firing),
            "is_open_at_receiver": kinds.count("opened") > kinds.count("resolved"),
            "listed_runs": len(series["runs"]),
            "success_rate": series["success_rate"],
            "budget": {name: budget[name] for name in ("met", "missed")},
            "report": {name: verdicts[name] for name in ("met", "missed", "neither")},
        }

    def _get(self, path):
        status, body = self.site.request("GET", f"/api/v1/{path}", self.tokens["acme"], b"")
        assert status == 200, (path, body)
        return body
