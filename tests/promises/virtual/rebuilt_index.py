"""A site loses its job index in virtual time, and the rebuild is held up. Each story needs a process of its own."""

import json
import re
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

from finality.components import validator_interim
from finality.core.log.read_entries import LogView
from finality.index import follow_log
from promises.configuration import Setup
from promises.managed_series import Teams
from promises.model import Fault
from promises.receivers import system_receiver, usual_receivers
from promises.virtual.substitution import load_product

BY_SERIES = {"groupBy": "series"}
BUSY = r"the validator is busy: the job index is catching up with the certified log \(\d+ records left\)"
CONTINUES = "finality.continues"
STOP = Fault("stop", "validator", 0, 0)


@contextmanager
def held_rebuild(teams):
    """Delete the index. The new one reads nothing until the block ends, and is complete soon afterwards."""
    teams.site.delete_index()
    with patch.object(follow_log, "_RECORDS", 0):
        teams.site.wait(10)
        yield
    teams.site.wait(90)


def assert_sent(teams, *wanted):
    """Compare the type and the series of the messages since the last call, in any order."""
    found = [(row["type"].rpartition(".")[2], row["data"].get("series", "")) for row in teams.sent("acme")]
    teams.posts[:] = [post for post in teams.posts if post[0] != "acme"]
    assert sorted(found) == sorted(wanted), found


def failures(teams):
    """New misses are sent at once. Old ones are not repeated, and recoveries and thresholds wait for the index."""
    teams.apply("acme", "all", selector={"series": "*"}, deadline="1m", alerts=BY_SERIES)
    teams.apply("acme", "flaky", alerts=BY_SERIES | {"failureThreshold": 2})
    for number, (series, phase) in enumerate([("old", "FAILED"), ("old", "SUCCEEDED"), ("broken", "FAILED")]):
        teams.run("acme", series, number, phase)
    teams.run("acme", "flaky", "flaky-1", "FAILED")
    assert_sent(teams, ("opened", "broken"), ("opened", "old"), ("resolved", "old"))
    teams.site.begin_fault(STOP)
    teams.run("acme", "unread", "unread", "FAILED")
    teams.run("acme", "retired", "retired", "FAILED")
    teams.command("series", "retire", "retired", "--tenant", "acme", "--reason", "replaced")
    teams.site.wait(150)  # The reconciler saves its state, so this failure is found by reading backwards.
    teams.site.end_fault(STOP)
    with held_rebuild(teams):
        assert_sent(teams, ("opened", "unread"))
        job = teams.run("acme", "new", "new", "FAILED", message="disk full")
        assert "disk full" in json.dumps(teams.sent("acme"))
        teams.run("acme", "broken", "repaired")
        teams.run("acme", "flaky", "flaky-2", "FAILED")
        teams.run("acme", "imported", "imported", "FAILED", history=True)
        teams.run("acme", "hung", "hung", "RUNNING", end="")
        teams.site.wait(120)
        assert_sent(teams, ("opened", "hung"), ("opened", "new"))
        assert "records left" in teams.request("acme", "series")["catching_up"]
        for path in ("report", "objectives", f"jobs/{job}/contract-state"):
            assert teams.site.request("GET", f"/api/v1/{path}", teams.tokens["acme"], b"")[0] == 503, path
        teams.site.begin_fault(STOP)
        teams.site.end_fault(STOP)
        teams.run("acme", "restarted", "restarted", "FAILED")
        assert_sent(teams, ("opened", "restarted"))
    assert_sent(teams, ("opened", "flaky"), ("resolved", "broken"))
    assert [one["state"] for one in teams.request("acme", f"jobs/{job}/notifications")["notifications"]] == ["sent"]
    teams.run("acme", "new", "recovery")
    assert_sent(teams, ("resolved", "new"))
    teams.site.wait(120)
    told = [(row["type"].rpartition(".")[2], "busy" in row["data"]["summary"]) for row in teams.sent("operations")]
    assert told == [("opened", False), ("resolved", False), ("opened", True), ("resolved", True)], told


def slots(teams):
    """An empty slot is sent at once and only once, unless its route needs labels. A slot with a run is never missed."""
    expect = {"cron": "*/5 * * * *", "grace": "1m"}
    routes = [{"labels": {"team": "data"}, "receivers": ["acme"]}, {"receivers": ["beta"]}]
    names = ("healthy", "absent", "routed")

    def run_at_next_slot(*series):
        slot_s = (teams.site.now() // 300 + 1) * 300
        teams.site.wait(slot_s - teams.site.now())
        for name in series:
            event = {"job": f"acme/canonical/prod/run/{name}-{slot_s:.0f}", "series": name, "phase": "SUCCEEDED"}
            times = dict.fromkeys(("start", "end"), str(teams.site.wall_ns()))
            teams.request("acme", "events/canonical", event | times | {"labels": {"team": "data"}})
        teams.site.wait(110)

    for name in names:
        teams.apply("acme", name, expect=expect, alerts=BY_SERIES | ({"routes": routes} if name == "routed" else {}))
    teams.apply("acme", "paused", expect=expect, alerts=BY_SERIES)
    teams.command("series", "pause", "paused", "--tenant", "acme", "--for", "1d")
    run_at_next_slot(*names)
    run_at_next_slot(*names)
    assert_sent(teams)
    with held_rebuild(teams):
        run_at_next_slot("healthy")
        assert_sent(teams, ("opened", "absent"))
        (alert,) = teams.sent("operations")
        assert re.search(BUSY, alert["data"]["summary"]), alert
    assert_sent(teams, ("opened", "routed"))
    rows = teams.command("report", "--since", "1h")["contracts"]
    counts = {row["contract"]: (row["runs"]["met"], row["runs"]["missed"]) for row in rows}
    assert counts == {"healthy": (3, 0), "absent": (2, 1), "routed": (2, 1)}, counts
    amended = {row["contract"]: row["amended"] for row in rows}
    assert amended == {"healthy": 0, "absent": 1, "routed": 0}, amended  # The early placeholder gets its labels later.
    run_at_next_slot(*names)
    assert_sent(teams, ("resolved", "absent"), ("resolved", "routed"))


def one_off(teams):
    """An early miss keeps its contract's alert open until the index shows that its series does not recur."""
    teams.apply("acme", "all", selector={"series": "*"})
    teams.run("acme", "first", "first")
    with held_rebuild(teams):
        teams.run("acme", "once", "once", "FAILED")
        teams.site.wait(200)
        assert_sent(teams, ("opened", ""))
    assert [row["data"]["why"] for row in teams.sent("acme")] == ["aged"]


def report(teams, ident, series, phase, **fields):
    event = {"job": f"acme/canonical/prod/run/{ident}", "series": series, "phase": phase}
    teams.request("acme", "events/canonical", event | {"at": str(teams.site.wall_ns())} | fields)


def fail_and_retry(teams, series):
    """Report a failure, and three seconds later the start of its retry under a new ID."""
    report(teams, f"{series}-first", series, "FAILED")
    teams.site.wait(3)
    report(teams, f"{series}-second", series, "RUNNING", labels={CONTINUES: f"{series}-first"})
    teams.site.wait(3)


def retries(teams):
    """A healthy retry under a new ID pages no one, wherever its link lies. A failed one is sent once."""
    teams.apply("acme", "all", selector={"series": "*"}, settle="30s", alerts=BY_SERIES)
    fail_and_retry(teams, "processed")  # Alerting has read this link, but not the outcome of the failure.
    teams.site.begin_fault(STOP)
    unread = [f"unread-{number}" for number in range(4)]
    for series in unread:
        fail_and_retry(teams, series)
    teams.site.wait(150)
    teams.site.end_fault(STOP)
    with held_rebuild(teams):
        for series in ("healthy", "broken"):
            fail_and_retry(teams, series)
        report(teams, "plain", "plain", "FAILED")
        teams.site.wait(60)
        for series in ("processed", *unread, "healthy"):
            report(teams, f"{series}-second", series, "SUCCEEDED")
        report(teams, "broken-second", "broken", "FAILED")
        teams.site.wait(60)
        assert_sent(teams, ("opened", "plain"))
    assert_sent(teams, ("opened", "broken"))


def relapse(teams):
    """A failure after a recovery is sent, whether the earlier alert opened before the rebuild or during it."""
    teams.apply("acme", "all", selector={"series": "*"}, alerts=BY_SERIES)
    names = ("before", "during")
    teams.run("acme", "before", "before-1", "FAILED")
    with held_rebuild(teams):
        teams.run("acme", "during", "during-1", "FAILED")
        assert_sent(teams, ("opened", "before"), ("opened", "during"))
        for series in names:
            teams.run("acme", series, f"{series}-2")
        teams.site.wait(600)
        for series in names:
            teams.run("acme", series, f"{series}-3", "FAILED", message="disk full")
    told = [row["data"]["series"] for row in teams.sent("acme") if "disk full" in row["data"]["summary"]]
    assert sorted(told) == list(names), teams.sent("acme")


def dependant(teams):
    """The miss of a dependant waits for the index, and then joins the incident of its upstream run."""
    teams.apply("acme", "import", alerts=BY_SERIES)
    teams.apply("acme", "report", after=[{"series": "import"}], alerts=BY_SERIES)
    teams.run("acme", "import", "import-1")
    teams.run("acme", "report", "report-1")
    with held_rebuild(teams):
        teams.run("acme", "import", "import-2", "FAILED")
        job = teams.run("acme", "report", "report-2", "FAILED")
        teams.site.wait(120)
        assert_sent(teams, ("opened", "import"))
    teams.site.wait(60)
    assert_sent(teams, ("reminder", "import"))
    assert [one["state"] for one in teams.request("acme", f"jobs/{job}/notifications")["notifications"]] == ["merged"]


def long_history(teams):
    """The log records that are read before the first notification do not grow with the history."""
    teams.apply("acme", "all", selector={"series": "*"}, alerts=BY_SERIES)
    counts = []
    for first, last in ((0, 30), (30, 300)):
        for number in range(first, last):
            event = {"job": f"acme/canonical/prod/run/old-{number}", "series": "load", "phase": "SUCCEEDED"}
            teams.request("acme", "events/canonical", event)
            teams.site.wait(2 * (number % 2))
        teams.site.wait(150)
        teams.site.begin_fault(STOP)
        teams.run("acme", f"failing-{last}", f"failing-{last}", "FAILED")
        teams.site.end_fault(STOP)
        with patch.object(LogView, "read", autospec=True, side_effect=LogView.read) as read, held_rebuild(teams):
            assert_sent(teams, ("opened", f"failing-{last}"))
            counts.append(read.call_count)
    assert 0 < counts[1] <= 2 * counts[0], counts


if __name__ == "__main__":
    load_product()
    validator_interim.FAR_ENTRIES = 0
    with tempfile.TemporaryDirectory() as folder:
        stories = (failures, slots, one_off, retries, relapse, dependant, long_history)
        story = {one.__name__: one for one in stories}[sys.argv[1]]
        setup = Setup([*usual_receivers(), system_receiver()], digest_every=20)
        story(Teams(Path(folder), [], setup, "2m" if story is one_off else ""))
