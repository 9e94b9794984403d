"""Each case plays its reports, and returns the views that the specification's section "One answer" requires."""

from __future__ import annotations

from functools import partial

_HOURLY = {"cron": "0 * * * *", "grace": "20s"}
_RERUN = [{"on": "VIOLATED", "action": "rerun", "expires": "1m"}]
_SCHEDULED = {"trigger": "scheduled"}
_WEEK = 7 * 86_400


def expected_views(status, met=0, missed=0, neither=0):
    """Derive all views from the status and the verdicts. In these cases, the misses are all resolved or all firing."""
    is_firing = status != "ok"
    return {
        "status": status,
        "firing_runs": missed if is_firing else 0,
        "names_missed_slot": status == "late",
        "is_open_at_receiver": is_firing,
        "listed_runs": met + missed + neither,
        "success_rate": met / (met + missed),
        "budget": {"met": met, "missed": missed},
        "report": {"met": met, "missed": missed, "neither": neither},
    }


def many_punctual_runs_reported_late(team):
    team.apply_contract(expect={"cron": "0-17 * * * *", "grace": "20s"})
    slots = [team.hour + 60 * minute for minute in range(18)]
    team.wait_until(slots[14] + 40)
    for number, slot in enumerate(slots):
        team.wait_until(slot + 5)
        team.report(number, "SUCCEEDED", start=slot + 1, end=slot + 5)
    return expected_views("ok", met=18)


def late_start_withdraws_a_recovery(team, stops_validator=False):
    """The success looks like a recovery until its start arrives, which is from before the failure."""
    team.apply_contract()
    start = team.now
    team.wait(5)
    team.finish("first", "FAILED")
    if stops_validator:
        team.stop_validator()
    team.report("second", "SUCCEEDED", end=team.now)
    team.wait(40)
    team.report("second", "RUNNING", start=start)
    team.wait(20)
    team.start_validator()
    return expected_views("failing", met=1, missed=1)


def recovery_gets_a_cancelled_retry(team, stops_validator=False, settle="none", retry_after_s=40):
    team.apply_contract(settle=settle)
    team.finish("first", "FAILED", wait_s=60)
    if stops_validator:
        team.stop_validator()
    team.finish("second", "SUCCEEDED", wait_s=retry_after_s, attempt=1)
    team.finish("second", "CANCELLED", attempt=2)
    team.start_validator()
    return expected_views("ok", met=1, missed=1)


def cancelled_run_after_a_failure(team):
    team.apply_contract()
    team.finish("first", "FAILED")
    team.finish("second", "CANCELLED")
    return expected_views("failing", missed=1, neither=1)


def old_backfill_after_a_missed_slot(team):
    _miss_a_slot(team)
    team.finish("backfill", "SUCCEEDED", slot=team.hour - _WEEK, labels={"trigger": "backfill"})
    return expected_views("late", met=1, missed=1)


def rerun_fails_after_a_recovery(team):
    team.apply_contract()
    job = team.finish("first", "FAILED")
    team.finish("second", "SUCCEEDED")
    code, output = team.site.command("jobs", "rerun", job, "--action", "rerun")
    assert code == 0, output
    team.finish("rerun", "FAILED", labels=team.await_rerun())
    return expected_views("ok", met=1, missed=1)


def success_reported_late(team, start_s=1, names_slot=False):
    _miss_a_slot(team)
    slot = {"slot": team.hour, "labels": _SCHEDULED} if names_slot else {}
    team.report("own", "SUCCEEDED", start=team.hour + start_s, end=team.hour + 10, **slot)
    return expected_views("ok", met=1)


def failure_whose_start_is_reported_late(team):
    _miss_a_slot(team)
    team.report("own", "FAILED", end=team.now)
    team.wait(30)
    team.report("own", "RUNNING", start=team.hour + 1)
    return expected_views("failing", missed=1)


def start_that_empties_a_slot(team, is_in_order):
    """The ending appears to fill the slot, but the run started long before it."""
    team.apply_contract(expect=_HOURLY, deadline="20m")
    reports = [("RUNNING", {"start": team.hour - 40}), ("SUCCEEDED", {"end": team.hour + 10})]
    team.wait_until(team.hour + 10)
    for phase, times in reports if is_in_order else reversed(reports):
        team.report("early", phase, **times)
        team.wait(0 if is_in_order else 60)
    return expected_views("late", met=1, missed=1)


def success_that_started_after_its_grace_period(team):
    _miss_a_slot(team)
    team.finish("own", "SUCCEEDED", slot=team.hour, labels=_SCHEDULED)
    return expected_views("ok", missed=1)


def make_up_run_fails_after_a_late_success(team, after_s=5):
    team.apply_contract(expect=_HOURLY, compensations=_RERUN)
    team.wait_until(team.hour + 20)
    labels = team.await_rerun()
    start = team.now
    team.report("make-up", "RUNNING", start=start, labels=labels)
    team.wait(5)
    team.report("own", "SUCCEEDED", start=team.hour + 1, end=team.hour + 10, slot=team.hour, labels=_SCHEDULED)
    team.wait(after_s)
    team.report("make-up", "FAILED", start=start, end=team.now, labels=labels)
    return expected_views("ok", met=1)


def failure_and_hung_retry(team, is_in_order):
    team.apply_contract(settle="none")
    start = team.now
    team.report("run", "RUNNING", start=start, attempt=1)
    team.wait(20)
    reports = [("FAILED", {"end": start + 10, "attempt": 1}), ("RUNNING", {"start": start + 20, "attempt": 2})]
    for phase, fields in reports if is_in_order else reversed(reports):
        team.report("run", phase, **fields)
        team.wait(1)
    return expected_views("failing", missed=1)


def overrun_that_has_left_running(team):
    team.apply_contract(limits={"runTime": "1m"})
    start = team.now
    team.wait(600)
    for phase, seconds in (("RUNNING", 0), ("RUNNING", 590), ("CANCELLING", 600)):
        team.report("run", phase, start=start, at=start + seconds)
    team.wait(60)
    return expected_views("late", missed=1) | {"names_missed_slot": False}


def overtaken_failure_with_many_metrics(team):
    team.apply_contract()
    metrics = {f"bytes_{number:02}": "1" for number in range(64)}
    start = team.now
    team.wait(10)
    team.finish("run", "CANCELLED", attempt=2, metrics=metrics)
    team.report("run", "FAILED", start=start, end=start + 10, attempt=1, metrics=metrics)
    return expected_views("failing", missed=1)


def older_run_is_repeated(team, names_slot=False):
    """A further attempt repairs its own run, and leaves the later failure."""
    team.apply_contract()
    slot = {"slot": team.now} if names_slot else {}
    team.finish("older", "FAILED", attempt=1, **slot)
    team.finish("later", "FAILED")
    team.finish("older", "SUCCEEDED", attempt=2, **slot)
    return expected_views("failing", met=1, missed=1)


def older_success_is_repeated_after_a_missed_slot(team):
    team.apply_contract(expect=_HOURLY)
    team.finish("older", "SUCCEEDED", wait_s=0, attempt=1)
    team.wait_until(team.hour + 90)
    team.finish("older", "SUCCEEDED", attempt=2)
    return expected_views("late", met=1, missed=1)


def failed_retry_of_an_older_run_is_excused(team):
    team.apply_contract()
    team.finish("older", "SUCCEEDED", attempt=1)
    team.finish("later", "FAILED")
    job = team.finish("older", "FAILED", attempt=2)
    team.request("acme", "excuses", {"job": job, "reason": "It was only a test."})
    return expected_views("failing", missed=2) | {"firing_runs": 1}


def one_of_two_failing_hosts_is_excused(team):
    team.apply_contract(expect={"cron": "0-2 * * * *", "grace": "20s"})
    for number, phase in enumerate(("SUCCEEDED", "SUCCEEDED", "FAILED")):
        team.wait_until(team.hour + 60 * number)
        jobs = [team.finish(f"{host}-{number}", phase, wait_s=5, labels={"host": host}) for host in ("db1", "db2")]
    team.wait(40)
    team.request("acme", "excuses", {"job": jobs[1], "reason": "It was rebooted."})
    return expected_views("failing", met=4, missed=2) | {"firing_runs": 1}


def second_host_under_an_interval(team, rounds=2):
    """Both hosts run in each interval, and the first fails in the last one."""
    team.apply_contract(expect={"every": "2m", "grace": "1h"})
    for number in range(rounds):
        team.wait_until(team.hour + 120 * number)
        team.finish(f"db1-{number}", "FAILED" if number == rounds - 1 else "SUCCEEDED", labels={"host": "db1"})
        team.finish(f"db2-{number}", "SUCCEEDED", labels={"host": "db2"})
    return expected_views("failing" if rounds > 1 else "ok", met=2 * rounds - 1, missed=1)


def pool_of_workers(team, **spec):
    """Two workers take turns, so the next run recovers a failure."""
    team.apply_contract(**spec)
    for number in range(7):
        team.wait_until(team.hour + 120 * number)
        team.finish(number, "FAILED" if number == 5 else "SUCCEEDED", labels={"host": f"worker-{number % 2}"})
    return expected_views("ok", met=6, missed=1)


def branches(team, *runs, status):
    """Each run is a branch and a phase."""
    team.apply_contract()
    team.source = "github"
    for number, (branch, phase) in enumerate(runs):
        team.finish(number, phase, labels={"branch": branch, "trigger": "push"})
    phases = [phase for _, phase in runs]
    return expected_views(status, phases.count("SUCCEEDED"), phases.count("FAILED"), phases.count("CANCELLED"))


def pull_request_after_a_failure_on_main(team):
    return branches(team, ("main", "FAILED"), ("fix", "SUCCEEDED"), status="failing")


def pull_requests_that_cancel_each_other(team):
    runs = [("fix", "CANCELLED"), ("docs", "CANCELLED"), ("fix", "CANCELLED"), ("fix", "SUCCEEDED")]
    return branches(team, *runs, status="ok")


def cancelled_run(team, is_miss, **fields):
    team.apply_contract()
    team.finish("first", "SUCCEEDED")
    team.finish("second", "CANCELLED", **fields)
    return expected_views("failing", met=1, missed=1) if is_miss else expected_views("ok", met=1, neither=1)


def _miss_a_slot(team):
    team.apply_contract(expect=_HOURLY)
    team.wait_until(team.hour + 90)


CASES = {
    "many-punctual-runs-reported-late": many_punctual_runs_reported_late,
    "late-start-withdraws-a-recovery": late_start_withdraws_a_recovery,
    "late-start-while-validator-is-stopped": partial(late_start_withdraws_a_recovery, stops_validator=True),
    "recovery-gets-a-cancelled-retry": recovery_gets_a_cancelled_retry,
    "cancelled-retry-while-validator-is-stopped": partial(recovery_gets_a_cancelled_retry, stops_validator=True),
    "cancelled-retry-before-success-settles": partial(recovery_gets_a_cancelled_retry, settle="30s", retry_after_s=3),
    "cancelled-run-after-a-failure": cancelled_run_after_a_failure,
    "old-backfill-after-a-missed-slot": old_backfill_after_a_missed_slot,
    "rerun-fails-after-a-recovery": rerun_fails_after_a_recovery,
    "success-reported-late": success_reported_late,
    "early-success-reported-late": partial(success_reported_late, start_s=-5),
    "early-success-reported-late-with-its-slot": partial(success_reported_late, start_s=-5, names_slot=True),
    "failure-whose-start-is-reported-late": failure_whose_start_is_reported_late,
    "start-before-a-slot": partial(start_that_empties_a_slot, is_in_order=True),
    "start-before-a-slot-reported-after-the-ending": partial(start_that_empties_a_slot, is_in_order=False),
    "success-that-started-after-its-grace-period": success_that_started_after_its_grace_period,
    "make-up-run-fails-after-a-late-success": make_up_run_fails_after_a_late_success,
    "make-up-run-fails-just-after-a-late-success": partial(make_up_run_fails_after_a_late_success, after_s=0.5),
    "failure-and-hung-retry": partial(failure_and_hung_retry, is_in_order=True),
    "failure-reported-after-its-hung-retry": partial(failure_and_hung_retry, is_in_order=False),
    "overrun-that-has-left-running": overrun_that_has_left_running,
    "overtaken-failure-with-many-metrics": overtaken_failure_with_many_metrics,
    "older-run-is-repeated": older_run_is_repeated,
    "older-run-with-a-slot-is-repeated": partial(older_run_is_repeated, names_slot=True),
    "older-success-is-repeated-after-a-missed-slot": older_success_is_repeated_after_a_missed_slot,
    "failed-retry-of-an-older-run-is-excused": failed_retry_of_an_older_run_is_excused,
    "one-of-two-failing-hosts-is-excused": one_of_two_failing_hosts_is_excused,
    "second-host-in-two-intervals": second_host_under_an_interval,
    "second-host-in-one-interval": partial(second_host_under_an_interval, rounds=1),
    "pool-of-workers": pool_of_workers,
    "pool-of-workers-under-an-interval": partial(pool_of_workers, expect={"every": "2m", "grace": "1h"}),
    "pull-request-after-a-failure-on-main": pull_request_after_a_failure_on_main,
    "pull-requests-that-cancel-each-other": pull_requests_that_cancel_each_other,
    "cancelled-scheduled-run": partial(cancelled_run, is_miss=True, labels=_SCHEDULED),
    "scheduled-run-cancelled-by-a-person": partial(cancelled_run, is_miss=False, labels=_SCHEDULED, reason="USER"),
    "run-cancelled-by-a-timeout": partial(cancelled_run, is_miss=True, reason="TIMEOUT"),
}
