"""A failed script is repeated with `exec --retry` and `exec --attempts`, on the real services in virtual time."""

import os
import tempfile
from pathlib import Path

from finality.core.contracts.format_durations import rounded_duration
from finality.features.scripts.command import flush
from finality.features.scripts.reported_run import ReportedRun
from promises.virtual.first_token import TokenlessTeam
from promises.virtual.rebuilt_index import held_rebuild
from promises.virtual.substitution import load_product

WARNINGS = []


def run_script(team, phase, retry=""):
    run = ReportedRun("backup", WARNINGS.append, "acme")
    if retry:
        run.retry(retry)
    run.begin()
    team.site.wait(20)
    run.end(phase, "", "disk full", {})
    return run.id


def attempts_of(team, run_id):
    (job,) = [row for row in team.request("acme", "jobs?series=backup")["jobs"] if row["key"].endswith(run_id)]
    state = team.request("acme", f"jobs/{job['key']}/contract-state")
    return state["outcome"], [(row["number"], row["phase"]) for row in state["attempt_history"]]


def notification_delay_s(team):
    (row,) = team.request("acme", "report")["contracts"]
    return row["notifications"]["median_s"]


def each_retry_adds_one_attempt(team):
    failed = run_script(team, "FAILED")
    failed_ns = team.site.wall_ns()
    assert "disk full" in team.messages(600)
    delay_s = notification_delay_s(team)
    run_script(team, "FAILED", failed)
    team.site.wait(600)  # An attempt that counted from the start of the previous one would miss its deadline.
    run_script(team, "SUCCEEDED", failed)
    failing = rounded_duration(team.site.wall_ns() - failed_ns)
    recovery = team.messages()
    assert '"why": "recovered"' in recovery
    assert f"Recovered after {failing}" in recovery, (failing, recovery)
    assert notification_delay_s(team) == delay_s > 0
    assert attempts_of(team, failed) == ("SATISFIED", [(1, "FAILED"), (2, "FAILED"), (3, "SUCCEEDED")])
    assert team.series()["status"] == "ok", team.series()
    assert team.series()["success_rate"] == 1, team.series()


def only_an_unknown_id_gets_a_warning(team):
    assert WARNINGS == []
    mistyped = run_script(team, "FAILED")[:-1] + "x"
    team.site.wait(60)
    run_script(team, "SUCCEEDED", mistyped)
    (warning,) = WARNINGS
    assert f"has no earlier run backup@{mistyped}" in warning


def spooled_retries_keep_their_order(team):
    failed = run_script(team, "FAILED")
    team.site.wait(600)
    token = os.environ.pop("FINALITY_TOKEN")
    for phase in ("FAILED", "SUCCEEDED"):
        run_script(team, phase, failed)
        team.site.wait(600)
    os.environ["FINALITY_TOKEN"] = token
    flush("acme")
    team.site.wait(180)
    assert attempts_of(team, failed) == ("SATISFIED", [(1, "FAILED"), (2, "FAILED"), (3, "SUCCEEDED")])


def run_with_attempts(team, *phases):
    run = ReportedRun("backup", print, "acme")
    for number, phase in enumerate(phases, 1):
        run.begin()
        team.site.wait(5)
        run.end(phase, "", f"error {number}", {}, will_retry=number < len(phases))
        if number < len(phases):
            assert team.messages(60) == "[]"
            run = run.next_try()
    return run.id


def only_the_last_automatic_attempt_notifies(team):
    team.messages(3_700)
    healed = run_with_attempts(team, "FAILED", "FAILED", "SUCCEEDED")
    assert team.messages() == "[]"
    outcome, attempts = attempts_of(team, healed)
    assert outcome == "SATISFIED"
    assert attempts == [(1, "RETRYING"), (2, "RETRYING"), (3, "SUCCEEDED")], attempts
    run_with_attempts(team, "FAILED", "FAILED")
    assert "error 2" in team.messages()


def a_retry_needs_no_index(team):
    for last, by_hand, outcome in (("SUCCEEDED", "FAILED", "VIOLATED"), ("FAILED", "SUCCEEDED", "SATISFIED")):
        team.messages(3_700)
        run_id = run_with_attempts(team, "FAILED", "FAILED", last)
        team.site.wait(600)
        with held_rebuild(team):
            run_script(team, by_hand, run_id)
        assert attempts_of(team, run_id) == (outcome, [(1, "RETRYING"), (2, "RETRYING"), (3, last), (4, by_hand)])


if __name__ == "__main__":
    load_product()
    with tempfile.TemporaryDirectory() as folder:
        site = TokenlessTeam(Path(folder))
        made = site.command("api", "token", "add", "--name=me", "--role=admin", "--tenant=acme")
        site.tokens["acme"] = os.environ["FINALITY_TOKEN"] = made["token"]
        site.site.wait(30)
        site.apply("acme", "backup", deadline="5m")
        each_retry_adds_one_attempt(site)
        only_an_unknown_id_gets_a_warning(site)
        spooled_retries_keep_their_order(site)
        only_the_last_automatic_attempt_notifies(site)
        a_retry_needs_no_index(site)
