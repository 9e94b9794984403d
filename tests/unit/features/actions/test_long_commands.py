"""A command gets the time that its job needs, its request lasts as long, and one that is stopped says so."""

import sys
from contextlib import closing

import pytest

from finality.features.actions.targets import program_end
from support.api.intake_case import IntakeCase
from support.api.order_case import HOUR, ExecutorCase, action_of, enqueue_request
from support.histories.small_partition import Partition
from support.waiting import until


def script_case(tmp_path, script, more=""):
    (tmp_path / "script").write_text(script)
    return closing(
        ExecutorCase(action_of(f"command: {{run: [sh, script], folder: {tmp_path}}}{more}"), commands=("sh",))
    )


def test_only_a_target_that_runs_the_work_gets_six_hours():
    assert action_of("command: {run: [backup]}").spec.timeout_s == 6 * 3_600
    assert action_of("slurm: {submit: [backup]}").spec.timeout_s == 30


def test_the_executor_renews_a_request_while_its_command_runs(tmp_path):
    with script_case(tmp_path, "until test -e done; do sleep 0.05; done", "\n  timeout: 1m") as case:
        ident = enqueue_request(case, 1)
        executor = case.begin()
        for _ in range(7):
            executor.step()
            case.now += HOUR // 6
        (tmp_path / "done").touch()
        assert case.results == [(f"{ident}/running", True)] * 3
        case.run(executor, 4)
        assert case.results[3:] == [(ident, True)]


def requested(fold=7):
    rerun = {"on": "VIOLATED", "action": "rerun", "expires": "30ns"}
    partition = Partition({"settle": "none", "compensations": [rerun]}, fold=fold)
    (request,) = (entry for entry in partition.event("FAILED", at=1, end=1) if entry["kind"] == "command")
    for _ in range(10):
        partition.tick(10)
        partition.event(answers={"command": f"{request['id']}/running", "ok": True})
    return partition


def test_a_renewed_request_expires_only_after_its_last_renewal():
    partition = requested()
    assert partition.outcomes() == []
    partition.tick()
    partition.tick(30)
    assert partition.outcomes() == ["outcome VIOLATED"]
    assert requested(fold=6).outcomes() == ["outcome VIOLATED"]


def test_a_rerun_that_reports_only_its_late_success_satisfies_the_run():
    partition = requested()
    partition.event("SUCCEEDED", attempt=2, at=100, end=100)
    assert partition.outcomes() == ["outcome SATISFIED"]


def test_a_renewal_follows_the_compensation_that_made_the_request():
    reruns = [
        {"on": on, "action": "rerun", "expires": expires} for on, expires in (("VIOLATED", "5ns"), ("EXPIRED", "90ns"))
    ]
    partition = Partition({"settle": "none", "deadline": "50ns", "compensations": reruns})
    partition.tick()
    partition.event("RUNNING", attempt=1, start=1, at=1)
    partition.tick()
    (request,) = (entry for entry in partition.tick(60) if entry["kind"] == "command")
    partition.event(answers={"command": f"{request['id']}/running", "ok": True})
    partition.tick()
    partition.tick(10)
    partition.event("SUCCEEDED", attempt=2, start=65, at=70, end=70)
    assert partition.outcomes() == ["outcome SATISFIED"]


@pytest.mark.parametrize("then", ["exit 0", ":"], ids=["obeys", "ignores"])
def test_a_command_gets_sigterm_first_and_its_request_fails(tmp_path, monkeypatch, then):
    monkeypatch.setattr(program_end, "_GRACE_S", 2.0)
    script = f"trap 'touch stopped; {then}' TERM; while :; do sleep 0.1; done"
    with script_case(tmp_path, script, "\n  timeout: 1s") as case:
        ident = enqueue_request(case, 1)
        case.run(case.begin(), 1)
    assert case.results == [(ident, False)]
    assert (tmp_path / "stopped").exists()


def test_an_executor_that_shuts_down_stops_its_command_and_reports_that(tmp_path, monkeypatch):
    monkeypatch.setattr("finality.features.actions.executor_loop._GRACE_S", 0.0)
    monkeypatch.setattr("finality.features.actions.executor_loop._STOP_S", 60.0)
    with script_case(tmp_path, "touch started; exec sleep 90") as case:
        ident = enqueue_request(case, 1)
        until((tmp_path / "started").exists, "the command", case.begin().step)
    assert case.results == [(ident, False)]
    assert "the executor shut down" in case.lines[-1]


def test_a_wrapped_rerun_that_ignores_sigterm_is_killed_and_reported_as_failed(tmp_path):
    with closing(IntakeCase(True)) as api:
        script = f"""export FINALITY_URL={api.serve()} FINALITY_SPOOL=spool FINALITY_BACKGROUND=none
            exec {sys.executable} -m finality exec --name a --kill-after 0.2s sh -c 'trap "" TERM; kill $PPID; sleep 90'
        """
        with script_case(tmp_path, script) as case:
            ident = enqueue_request(case, 1)
            case.run(case.begin(), 1)
        ending = until(lambda: [event for event in api.events if event.end], "the ending")[0]
    assert case.results == [(ident, False)]
    assert ending.phase == "FAILED"
    assert ending.reason == "SIGNAL"
    assert ending.metrics["signal"] == "9"
