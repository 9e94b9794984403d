"""A collector with the default settings polls runs that end just in time, on the real services in virtual time."""

import json
import sys
import tempfile
from functools import partial
from pathlib import Path

from finality.features.collectors.poller import Poller, starting_position
from finality.features.collectors.systems.base import ListedRun, json_record
from finality.site.collector_positions import save_position
from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import Fault
from promises.virtual.site import Service
from promises.virtual.substitution import load_product

TABLE = '[collectors.hpc]\nkind = "slurm"\ntenant = "acme"\n'
INTERVAL_S = 60
LISTING_DELAY_S = 20
LIMIT_S = 600
NOTICED_S = 270  # The manual allows about four minutes for the poll, and the alert needs a moment.
TICKET = {"on": "EXPIRED", "action": "ticket"}
HOURLY = {"cron": "0 * * * *", "grace": "2m"}
LIMITS = {
    "deadline": {"deadline": "10m"},
    "latency": {"limits": {"latency": "10m"}},
    "runTime": {"limits": {"runTime": "10m"}},
    "slot": {"deadline": "10m", "expect": HOURLY},
    "finishBy": {"expect": {"cron": "0 10 * * *", "grace": "2m", "finishBy": "10:10"}},
}


class Cluster:
    """A polled system and its collector. Only the listing is simulated: the poller and its position are real."""

    max_window_s = 0
    lists_late = False

    def __init__(self, site):
        self._site = site
        self._primary = site.sites["primary"]
        self._notes = self._primary._shared.notes()
        self._attempts = []
        self._poll_at_s = (site.now() // INTERVAL_S + 1) * INTERVAL_S + 5
        options = site.context.collectors["hpc"]
        self._poller = Poller(self, self, options, starting_position(None, options, 1, self._now_ms()), self._now_ms)
        self._primary.services.append(Service("collector", lambda: self))

    def add(self, series, start_s, end_s=None, attempt=1):
        """Plan an attempt of a series' run, and return the run's job key. Without an end, it hangs."""
        job = f"acme/slurm/hpc/job/{series}"
        self._attempts.append(({"job": job, "series": series, "attempt": attempt}, start_s, end_s))
        return job

    def runs(self, window):
        listed_s = window.end - LISTING_DELAY_S
        for head, start_s, end_s in self._attempts:
            event = head | {"phase": "RUNNING"} | dict.fromkeys(("created", "start", "at"), str(start_s * 10**9))
            if end_s is not None and end_s <= listed_s:
                event |= {"phase": "SUCCEEDED"} | dict.fromkeys(("end", "at"), str(end_s * 10**9))
            if start_s <= listed_s:
                yield ListedRun(json.dumps(head), event["phase"], partial(list, [json_record(event)]))

    def write(self, record):
        self._primary.kafka.append("finality.raw.canonical", 0, None, record.value, ())

    def flush(self):
        pass

    def step(self):
        if self._site.now() >= self._poll_at_s:
            self._poll_at_s += INTERVAL_S
            self._poller.poll()
            save_position(self._notes.notes, "hpc", self._poller.position, self._site.wall_ns())
        self._notes.follow()

    def _now_ms(self):
        return self._site.wall_ns() // 10**6


def wait_until(teams, time_s):
    teams.site.wait(time_s - teams.site.now())


def alerted(teams):
    return sorted(row["data"]["series"] for row in teams.sent("acme") if row["type"].endswith(".opened"))


def start_at_ten(teams, **specs):
    """Apply a contract for each series shortly before 10:00, and return that time."""
    ten_s = int(teams.site.now() + 600) // 3_600 * 3_600 + 3_600
    teams.site.jump(ten_s - 600 - teams.site.now())
    teams.site.wait(120)
    for series, spec in specs.items():
        teams.apply("acme", series, **spec, alerts={"groupBy": "series"}, compensations=[TICKET])
    return ten_s


def limit(teams, name):
    """A run that ends just in time is left alone, and one that hangs is noticed. A source that pushes does not wait."""
    ten_s = start_at_ten(teams, **dict.fromkeys(("healthy", "hung", "pushed"), LIMITS[name]))
    cluster = Cluster(teams.site)
    healthy = cluster.add("healthy", ten_s, ten_s + LIMIT_S - 1)
    cluster.add("hung", ten_s)
    wait_until(teams, ten_s)
    event = {"job": "acme/canonical/prod/run/1", "series": "pushed", "phase": "RUNNING"}
    teams.request("acme", "events/canonical", event | dict.fromkeys(("created", "start"), str(ten_s * 10**9)))
    wait_until(teams, ten_s + LIMIT_S + 90)
    early = alerted(teams)
    wait_until(teams, ten_s + LIMIT_S + NOTICED_S)
    assert "healthy" not in json.dumps([teams.sent("acme"), teams.sent("ticket")]), alerted(teams)
    assert teams.outcome(healthy) == "SATISFIED"
    assert (early, alerted(teams)) == (["pushed"], ["hung", "pushed"])


def further_attempt(teams):
    """The same holds for a further attempt of a run that has its outcome."""
    ten_s = start_at_ten(teams, **dict.fromkeys(("healthy", "hung"), LIMITS["runTime"]))
    cluster = Cluster(teams.site)
    for series, end_s in (("healthy", ten_s + LIMIT_S - 1), ("hung", None)):
        cluster.add(series, ten_s - 300, ten_s - 290)
        cluster.add(series, ten_s, end_s, attempt=2)
    wait_until(teams, ten_s + LIMIT_S + NOTICED_S)
    assert alerted(teams) == ["hung"]


def empty_slot(teams):
    """A run that starts at the end of its grace period fills its slot, although it is polled later."""
    ten_s = start_at_ten(teams, healthy={"expect": HOURLY}, absent={"expect": HOURLY})
    Cluster(teams.site).add("healthy", ten_s + 119, ten_s + 130)
    wait_until(teams, ten_s + 120 + NOTICED_S)
    assert alerted(teams) == ["absent"]


def steady_misses(teams):
    """Each of many runs waits for its own poll, even while others keep expiring and the leader restarts."""
    names = [f"{'hung' if number % 2 else 'healthy'}-{number:02}" for number in range(20)]
    ten_s = start_at_ten(teams, all={"selector": {"series": "*"}, **LIMITS["runTime"]})
    cluster = Cluster(teams.site)
    for number, name in enumerate(names):
        start_s = ten_s + 20 * number
        cluster.add(name, start_s, None if number % 2 else start_s + LIMIT_S - 1)
    wait_until(teams, ten_s + LIMIT_S + 20 + NOTICED_S)
    assert names[1] in alerted(teams)
    teams.site.begin_fault(stop := Fault("stop", "reconciler", 0, 0))
    teams.site.end_fault(stop)
    wait_until(teams, ten_s + LIMIT_S + 20 * len(names) + NOTICED_S)
    assert alerted(teams) == names[1::2], alerted(teams)


STORIES = {name: partial(limit, name=name) for name in LIMITS}
STORIES |= {story.__name__: story for story in (further_attempt, empty_slot, steady_misses)}

if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        STORIES[sys.argv[1]](Teams(Path(folder), [], Setup(tables=TABLE)))
