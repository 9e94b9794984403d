"""Faults that leave most of a site working, on the real services in virtual time. Each story needs its own process."""

import os
import sys
import tempfile
from pathlib import Path

from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import Fault
from promises.receivers import system_receiver, usual_receivers
from promises.virtual.lazy_routes import analyse_routes_lazily
from promises.virtual.substitution import load_product


def damaged_index(folder):
    teams = Teams(folder, [], Setup([*usual_receivers(), system_receiver()]))
    teams.run("acme", "before", 1, "FAILED")
    stops = [Fault("stop", name, 0, 0) for name in ("validator", "executor", "api")]
    for stop in stops:
        teams.site.begin_fault(stop)
    index = folder / "primary.sqlite"
    os.truncate(index, index.stat().st_size // 2)
    teams.site.end_fault(stops[0])
    teams.site.wait(5)
    teams.run("acme", "truncated", 2, "FAILED")
    os.truncate(index, 0)
    teams.run("acme", "emptied", 3, "FAILED")
    teams.site.wait(20)
    assert [row["data"]["series"] for row in teams.sent("acme")] == ["before", "truncated", "emptied"]
    assert len(teams.request("acme", "jobs")["jobs"]) == 3
    teams.site.wait(150)
    (alert,) = teams.sent("operations")
    assert "the job index was damaged" in str(alert)


def slow_clock(folder):
    """One host's clock is two hours behind. Another host's clock is correct, but its report waited in the spool."""
    teams = Teams(folder, [], Setup(usual_receivers()))
    teams.apply("acme", "all", selector={"series": "*"}, deadline="30m", alerts={"groupBy": "series"})

    def script(name, ident, lag_s, phase="RUNNING"):
        start = teams.site.wall_ns() - lag_s * 10**9
        report = {"name": name, "id": f"{ident:016}", "phase": phase, "start": start, "host": name}
        teams.request("acme", "script-runs", [report | ({} if phase == "RUNNING" else {"end": start + 10**9})])
        return f"acme/script/default/run/{name}@{ident:016}"

    script("wrapped", 1, 7_200, "SUCCEEDED")
    script("spooled", 2, 10_800, "SUCCEEDED")
    teams.site.wait(120)
    jobs = {"wrapped": script("wrapped", 3, 7_200), "spooled": script("spooled", 4, 7_200)}
    jobs["pushed"] = "acme/canonical/prod/run/pushed"
    start = str(teams.site.wall_ns() - 7_200 * 10**9)
    teams.request(
        "acme", "events/canonical", {"job": jobs["pushed"], "series": "pushed", "phase": "RUNNING", "start": start}
    )
    teams.site.wait(150)
    for series, job in jobs.items():
        state = teams.request("acme", f"jobs/{job}/contract-state")
        (message,) = [row for row in teams.sent("acme") if row["data"]["series"] == series]
        shown = teams.request("acme", "operations/jobs/show", {"key": job})
        hints = ["clock is probably behind" in str(view) for view in (state["advice"], message, shown)]
        assert state["outcome"] == "EXPIRED", series
        assert hints == [series != "spooled"] * 3, series


STORIES = {story.__name__: story for story in (damaged_index, slow_clock)}

if __name__ == "__main__":
    load_product()
    analyse_routes_lazily()
    with tempfile.TemporaryDirectory() as temporary:
        STORIES[sys.argv[1]](Path(temporary))
