"""Checks the timeline routes on the real services in virtual time. Each story needs its own process."""

import sys
import tempfile
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path

from promises.managed_series import Teams
from promises.model import Fault
from promises.virtual.substitution import load_product

EVERY_5_MINUTES = {"cron": "*/5 * * * *", "grace": "1m"}
SECOND = 10**9


def seconds(text):
    return datetime.fromisoformat(text).timestamp()


def now_s(teams):
    return teams.site.wall_ns() // SECOND


def wait_for_next_slot(teams):
    slot_s = now_s(teams) // 300 * 300 + 300
    teams.site.wait(slot_s - now_s(teams))
    return slot_s


def period(since_s, until_s):
    since, until = (f"{datetime.fromtimestamp(time_s, UTC):%Y-%m-%dT%H:%M:%SZ}" for time_s in (since_s, until_s))
    return f"since={since}&until={until}"


def rows(teams, query="", tenant="acme"):
    return {row["name"]: row for row in teams.request(tenant, f"timeline?{query}")["rows"]}


def event(series, ident, phase, start_s=None, end_s=None, **fields):
    times = {name: str(time_s * SECOND) for name, time_s in (("start", start_s), ("end", end_s)) if time_s}
    return {"job": f"acme/canonical/prod/run/{ident}", "series": series, "phase": phase, **times, **fields}


def send(teams, *events):
    teams.request("acme", "events/canonical", list(events))
    teams.site.wait(40)


def links(teams, ident):
    found = teams.request("acme", f"jobs/acme/canonical/prod/run/{ident}/dependencies")
    return [
        [
            (one["series"], one["key"].rpartition("/")[2], one["is_met"], one["through"])
            for one in found[side]
            if not one["uses_another_run"]
        ]
        for side in ("waited_for", "needed_by")
    ]


def night(teams):
    """A backup succeeds, fails, skips a run, is paused, is due during an outage, and gets a new schedule."""
    begin_s = now_s(teams)
    teams.apply("acme", "backup", expect=EVERY_5_MINUTES, deadline="2m", owner="databases")
    slots = []
    for phase, host in (("SUCCEEDED", "db1"), ("FAILED", "db2")):
        slots.append(wait_for_next_slot(teams))
        teams.site.wait(30)
        send(teams, event("backup", phase, phase, slots[-1] + 10, slots[-1] + 25, labels={"host": host}))
    slots.append(wait_for_next_slot(teams))
    teams.site.wait(150)
    teams.command("series", "pause", "backup", "--for", "5m")
    paused = wait_for_next_slot(teams)
    teams.site.wait(280)
    teams.site.begin_fault(fault := Fault("stop", "api", 0, 0))
    teams.site.wait(120)
    teams.site.end_fault(fault)
    teams.site.wait(60)
    slots.append(paused + 300)
    teams.apply("acme", "backup", expect={"cron": "*/10 * * * *", "grace": "1m"}, deadline="3m", owner="databases")
    changed_s = now_s(teams)
    send(teams, event("load", "open", "RUNNING", changed_s - 100))

    until_s = changed_s + 1_200
    timeline = teams.request("acme", f"timeline?{period(begin_s, until_s)}")
    backup = rows(teams, period(begin_s, until_s))["backup"]
    assert [(run["state"], seconds(run["start"]), seconds(run["end"]), run["host"]) for run in backup["runs"]] == [
        ("succeeded", slots[0] + 10, slots[0] + 25, "db1"),
        ("failed", slots[1] + 10, slots[1] + 25, "db2"),
        ("missed", slots[2], slots[2], ""),
    ]
    assert [run["deadline"] and seconds(run["deadline"]) for run in backup["runs"]] == [
        slots[0] + 120,
        slots[1] + 120,
        "",
    ]
    assert backup["counts"] == Counter(
        run["state"] for run in teams.request("acme", "series?text=backup")["series"][0]["runs"]
    )
    assert list(map(seconds, backup["slots"])) == [*slots, *range(changed_s // 600 * 600 + 600, until_s, 600)]
    (pause,) = backup["pauses"]
    assert seconds(pause["since"]) < paused < seconds(pause["until"])
    (outage,) = timeline["outages"]
    assert slots[3] - 40 < seconds(outage["since"]) < slots[3] < slots[3] + 90 < seconds(outage["until"]) < changed_s

    later = rows(teams, period(changed_s, until_s))
    assert [(run["state"], run["end"]) for run in later["load"]["runs"]] == [("running", "")]
    assert later["backup"]["runs"] == []
    assert teams.request("acme", f"timeline?{period(changed_s, until_s)}")["outages"] == []
    for query, names in (("owner=databases", ["backup"]), ("text=oa", ["load"]), ("status=running", ["load"])):
        assert list(rows(teams, query)) == names
    assert rows(teams, tenant="beta") == rows(teams, "tenant=acme", "beta") == {}
    for query in (period(begin_s, begin_s + 27 * 3_600), period(begin_s, begin_s), "since=0001-01-01T00:00:00Z"):
        assert teams.site.request("GET", f"/api/v1/timeline?{query}", teams.tokens["acme"], b"")[0] == 400


def busy_series(teams):
    """Two failures among 600 runs stay visible, and 51 series need two pages."""
    until_s = now_s(teams)
    since_s = until_s - 6_000
    phases = {100: "FAILED", 401: "FAILED"}
    starts = enumerate(range(since_s, until_s, 10))
    send(teams, *(event("poll", number, phases.get(number, "SUCCEEDED"), at, at + 1) for number, at in starts))
    send(teams, *(event(f"other-{number}", f"o{number}", "SUCCEEDED", since_s, since_s + 1) for number in range(50)))
    first = teams.request("acme", f"timeline?{period(since_s, until_s)}")
    second = teams.request("acme", f"timeline?{period(since_s, until_s)}&cursor={first['next']}")
    assert len(first["rows"]) == 50
    assert len(second["rows"]) == 1
    assert second["next"] is None
    poll = rows(teams, f"{period(since_s, until_s)}&text=poll")["poll"]
    assert (poll["is_summed_up"], len(poll["runs"]), poll["counts"]) == (True, 120, {"failed": 2})
    failed = [
        (run["key"].rpartition("/")[2], seconds(run["start"])) for run in poll["runs"] if run["state"] == "failed"
    ]
    assert failed == [("100", since_s + 1_000), ("401", since_s + 4_000)]
    zoomed = rows(teams, f"{period(since_s + 1_000, since_s + 1_100)}&text=poll")["poll"]
    assert (zoomed["is_summed_up"], zoomed["counts"]) == (False, {"failed": 1, "succeeded": 9})


def pipeline(teams):
    """A failed import blocks the report and, through it, the mail. A later success blocks nothing."""
    teams.apply("acme", "report", after=[{"series": "import", "within": "6h"}])
    teams.apply("acme", "mail", after=[{"series": "report", "within": "6h"}])

    def run(series, ident, phase="SUCCEEDED"):
        teams.site.wait(10)
        send(teams, event(series, ident, phase, now_s(teams) - 5, now_s(teams) - 1))

    run("import", "i1")
    run("report", "r1")
    assert links(teams, "i1") == [[], [("report", "r1", True, "")]]
    run("import", "i2", "FAILED")
    assert links(teams, "i2") == [[], [("report", "", None, ""), ("mail", "", None, "report")]]
    send(teams, event("report", "r2", "PENDING"))
    assert links(teams, "i2")[1][0] == ("report", "r2", None, "")
    run("report", "r2")
    run("mail", "m2")
    held = [("report", "r2", False, ""), ("mail", "m2", False, "report")]
    assert links(teams, "i2") == [[], held]
    assert links(teams, "r2") == [[("import", "i2", False, "")], [("mail", "m2", False, "")]]

    run("import", "i3", "FAILED")
    run("import", "i4")
    assert [links(teams, ident)[1] for ident in ("i2", "i3", "i4")] == [held, [], [("report", "", None, "")]]
    (link,) = teams.request("acme", "jobs/acme/canonical/prod/run/i3/dependencies")["needed_by"]
    assert (link["series"], link["uses_another_run"]) == ("report", True)
    path = "/api/v1/jobs/acme/canonical/prod/run/i2/dependencies"
    assert teams.site.request("GET", path, teams.tokens["beta"], b"")[0] == 404


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        story = {one.__name__: one for one in (night, busy_series, pipeline)}[sys.argv[1]]
        story(Teams(Path(folder), []))
