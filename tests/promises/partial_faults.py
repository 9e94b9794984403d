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
    assert len(teams.ask("acme", "jobs")["jobs"]) == 3
    teams.site.wait(150)
    (alert,) = teams.sent("operations")
    assert "the job index was damaged" in str(alert)


STORIES = {story.__name__: story for story in (damaged_index,)}

if __name__ == "__main__":
    load_product()
    analyse_routes_lazily()
    with tempfile.TemporaryDirectory() as temporary:
        STORIES[sys.argv[1]](Path(temporary))
