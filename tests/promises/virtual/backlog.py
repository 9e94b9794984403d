"""A site has a backlog in virtual time, and its index or its alert rules are held up. Each story needs a process."""

import re
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

from finality.components import validator_interim
from finality.features.alerts.rules import log_cursor
from finality.features.alerts.rules.misses_from_entries import Problems
from finality.features.interim_alerts import misses
from finality.index.follow_log import WriteSchedule
from finality.index.pending_changes import batch_of
from promises.configuration import Setup
from promises.managed_series import Teams
from promises.receivers import system_receiver, usual_receivers
from promises.virtual.rebuilt_index import BY_SERIES, STOP, assert_sent, fail_and_retry, report
from promises.virtual.substitution import load_product

FAR_ENTRIES = 50


def import_runs(teams, count):
    ended_ns = teams.site.wall_ns() - 3_600 * 10**9
    for number in range(count):
        phase = "FAILED" if number % 10 == 0 else "SUCCEEDED"
        report(teams, f"old-{number}", f"old-{number % 7}", phase, at=str(ended_ns + number), history=True)
    teams.site.wait(10)


@contextmanager
def held_index(teams):
    """Import runs, of which the index reads all and writes none until the block ends."""
    with (
        patch.object(WriteSchedule, "decide", lambda *arguments: None),
        patch.object(WriteSchedule, "next_batch", lambda schedule: batch_of([])),
    ):
        import_runs(teams, 2 * FAR_ENTRIES)
        yield
    teams.site.wait(90)


@contextmanager
def held_rules(teams):
    """Import runs, of which the alert rules process none until the block ends."""
    with patch.object(log_cursor, "_AT_ONCE", 1), patch.object(log_cursor, "_AT_LEAST", 1):
        teams.run("acme", "other", "other")  # The cursor now reads one entry at a time.
        with patch.object(Problems, "_ready", lambda problems, rows: []):
            import_runs(teams, 20)
            yield
    teams.site.wait(90)


def failure_behind(teams, held, what_is_left):
    teams.apply("acme", "all", selector={"series": "*"}, alerts=BY_SERIES)
    teams.run("acme", "broken", "broken", "FAILED")
    assert_sent(teams, ("opened", "broken"))
    with held(teams):
        teams.run("acme", "live", "live", "FAILED")
        teams.run("acme", "broken", "repaired")
        assert_sent(teams, ("opened", "live"))
        teams.site.wait(120)
        (alert,) = teams.sent("operations")
        assert re.search(f"the validator is busy: {what_is_left}.* leave it running", alert["data"]["summary"]), alert
    assert_sent(teams, ("resolved", "broken"))
    teams.site.wait(120)
    assert [row["type"].rpartition(".")[2] for row in teams.sent("operations")] == ["opened", "resolved"]


def rules(teams):
    """A live failure overtakes the imported runs that the alert rules have yet to read."""
    failure_behind(teams, held_rules, r"the alert rules are catching up with the job index \(\d+ entries left\)")


def index(teams):
    """A live failure overtakes the imported runs that the index has yet to write."""
    failure_behind(teams, held_index, r"the job index is catching up .* \(about \d+ entries left\)")


def restart(teams):
    """A validator that starts in the middle of an import sends a live failure before its index is current."""
    teams.apply("acme", "all", selector={"series": "*"}, alerts=BY_SERIES)
    teams.run("acme", "first", "first")
    with held_index(teams):
        teams.site.begin_fault(STOP)
        teams.run("acme", "live", "live", "FAILED")
        teams.site.end_fault(STOP)
        teams.site.wait(15)
        assert_sent(teams, ("opened", "live"))
        teams.site.wait(150)
        (alert,) = teams.sent("operations")
        assert "the validator is busy" in alert["data"]["summary"], alert
    assert_sent(teams)


def settling(teams):
    """A failure that was settling when the import began is sent, unless the index knows of its retry."""
    teams.apply("acme", "all", selector={"series": "*"}, settle="2m", alerts=BY_SERIES)
    report(teams, "plain", "plain", "FAILED")
    fail_and_retry(teams, "retried")
    teams.site.wait(20)
    report(teams, "later", "later", "RUNNING")
    teams.site.wait(20)
    with held_index(teams):
        teams.site.wait(120)
        assert_sent(teams, ("opened", "plain"))
    assert_sent(teams)


def storm(teams):
    """Only some misses of a contract are read ahead, and they leave room for those of other contracts."""
    teams.apply("acme", "many", selector={"series": "many-*"})
    teams.apply("acme", "single", alerts=BY_SERIES)
    with patch.object(misses, "MAX_AHEAD", 5), held_index(teams):
        for number in range(20):
            report(teams, f"many-{number}", f"many-{number}", "FAILED")
        teams.run("acme", "single", "single", "FAILED")
        counts = {row["data"]["contract"]: row["data"]["count"] for row in teams.sent("acme")}
        assert counts == {"many": 5, "single": 1}, counts
    assert {row["contract"]: row["jobs"] for row in teams.request("acme", "job-alerts")} == {"many": 20, "single": 1}


if __name__ == "__main__":
    load_product()
    validator_interim.FAR_ENTRIES = FAR_ENTRIES
    with tempfile.TemporaryDirectory() as folder:
        story = {one.__name__: one for one in (rules, index, restart, settling, storm)}[sys.argv[1]]
        story(Teams(Path(folder), [], Setup([*usual_receivers(), system_receiver()], digest_every=20)))
