"""Which action requests are withdrawn just before they would run, and when a request expires."""

from __future__ import annotations

from contextlib import closing
from datetime import UTC, datetime

import pytest

from finality.core.event import DELAYED
from finality.features.actions.action_request import Order
from finality.features.actions.request_history import Done, orders_in
from finality.features.actions.still_needed_check import UNMARKED, WAITING, Answerer, NeedCheck, Question, ask_validator
from finality.features.actions.withdrawal_reasons import later_run, reason_to_withdraw
from finality.index.read_index import IndexReader
from finality.index.slot_keys import slot_id
from finality.runtime.failure_alerts import FAILURES
from support.api.order_case import ExecutorCase, action_of, enqueue_request
from support.api.written_runs import HOUR, T0, index_runs, run_entry
from support.waiting import until


@pytest.mark.parametrize(
    ("mark", "hour", "host", "is_outdated"),
    [(DELAYED, 2, "a", True), (DELAYED, 0, "a", False), (DELAYED, 2, "b", False), ("prompt", 2, "a", False)],
)
def test_only_a_later_run_of_the_same_job_counts(tmp_path, mark, hour, host, is_outdated):
    labels = {mark: "true", "host": "a"}
    failed = run_entry("failed", 1, "", series="backup", phase="FAILED", labels=labels)
    other = run_entry("other", hour, series="backup", labels={"host": host})
    index_runs(tmp_path / "index", [other, failed])
    jobs = IndexReader(tmp_path / "index")
    order = Order("again", 1, ("c", "v"), "1", "id", failed["job"], "1", labels)
    assert later_run(jobs, order) == (other["job"] if is_outdated else "")
    jobs.close()


def reason(folder, *entries, sent=(), is_rerun=True):
    """The answer about a request for the first entry's job, made at hour 1.5."""
    index_runs(folder / "index", entries)
    order = Order("again", 1, ("c", "v"), str(HOUR), "id", entries[0]["job"], str(T0 + 3 * HOUR // 2))
    with closing(IndexReader(folder / "index")) as jobs:
        return reason_to_withdraw(jobs, Question(order, is_rerun, (T0 + 2 * HOUR) // 10**6), lambda: sent)


@pytest.mark.parametrize(
    ("entry", "wanted"),
    [
        (run_entry("a", 1), "the job has met its contract since"),
        (run_entry("a", 1, "", phase="SUCCEEDED", delta={}), "the job has met its contract since"),
        (run_entry("a", 1.9, ""), "another attempt of the job is running"),
        (run_entry("a", 1, ""), ""),
        (run_entry("a", 1, "", phase="FAILED"), ""),
    ],
)
def test_a_later_entry_of_the_job_can_make_a_request_obsolete(tmp_path, entry, wanted):
    assert reason(tmp_path, entry | {"time": str(T0 + 2 * HOUR)}) == wanted


@pytest.mark.parametrize(("hour", "slot", "is_needed"), [(1.2, "", False), (0, "", True), (1.2, str(T0), True)])
def test_a_run_that_reports_late_needs_no_make_up_run(tmp_path, hour, slot, is_needed):
    key = "acme/airflow/expected/run/nightly@2026-03-02T01:00Z"
    missed = run_entry("", 1, "", job=key, series="backup", phase="FAILED", slot=str(T0 + HOUR), start="")
    assert (reason(tmp_path, missed, run_entry("late", hour, "", series="backup", slot=slot)) == WAITING) == is_needed


@pytest.mark.parametrize("is_rerun", [True, False])
@pytest.mark.parametrize(
    ("hour", "slot", "sent_text", "is_needed"),
    [
        (1.1, "", "./backup", False),
        (1.3, str(T0 + HOUR), "./backup", False),
        (1.1, "", "", True),
        (1.3, "", "./backup", True),
        (1.1, str(T0 + 2 * HOUR), "./backup", True),
    ],
)
def test_a_run_that_reports_late_shares_its_slots_budget(tmp_path, hour, slot, sent_text, is_needed, is_rerun):
    """The slot was due at hour 1, and its request was handled at hour 1.25."""
    key = "acme/airflow/expected/run/nightly@2026-03-02T01:00Z"
    missed = run_entry("", 1.4, job=key, series="backup", slot=str(T0 + HOUR))
    late = run_entry("late", hour, "", series="backup", phase="FAILED", slot=slot)
    sent = [Done(key, "again", 1, "failed", (T0 + 5 * HOUR // 4) // 10**6, request=sent_text)]
    wanted = "" if is_needed else f"the action has already run for its slot, {key}"
    assert reason(tmp_path, late, missed, sent=sent, is_rerun=is_rerun) == wanted


@pytest.mark.parametrize(("contract", "is_needed"), [("nightly", False), ("other-nightly", True)])
def test_a_slot_that_a_failover_has_lost_still_uses_its_runs_budget(tmp_path, contract, is_needed):
    minute = datetime.fromtimestamp((T0 + HOUR) // 10**9, UTC).strftime("%Y-%m-%dT%H:%MZ")
    late = run_entry("late", 1, "", series="backup", phase="FAILED", slot=str(T0 + HOUR))
    sent = [Done(f"acme/airflow/expected/run/{contract}@{minute}", "again", 1, "done", 1, request="./backup")]
    assert (reason(tmp_path, late, sent=sent) == "") == is_needed


def test_the_action_for_a_slot_of_another_series_leaves_a_runs_budget_alone(tmp_path):
    key = f"acme/airflow/expected/run/{slot_id('nightly', T0 + HOUR)}"
    missed = run_entry("", 1.4, job=key, series="export", slot=str(T0 + HOUR))
    late = run_entry("late", 1, "", series="backup", phase="FAILED", slot=str(T0 + HOUR))
    assert reason(tmp_path, late, missed, sent=[Done(key, "again", 1, "done", 1, request="./export")]) == ""


@pytest.mark.parametrize(
    ("count", "delay_s", "more", "wanted"),
    [(4, 1, {}, UNMARKED), (3, 1, {}, ""), (4, 60, {}, ""), (4, 1, {"slot": "1"}, ""), (4, 1, {"reruns": ["r"]}, "")],
)
def test_runs_that_each_follow_a_request_are_unmarked_reruns(tmp_path, count, delay_s, more, wanted):
    runs = [run_entry(str(age), -age, "", series="backup", phase="FAILED", **more) for age in range(count)]
    times = {run["job"]: (int(run["start"]) + HOUR) // 10**6 - delay_s * 1_000 for run in runs[1:]}
    sent = [Done(job, "again", 1, "failed", at, at, request="./backup") for job, at in times.items()]
    assert reason(tmp_path, *runs, sent=sent) == wanted


@pytest.fixture
def case():
    with closing(ExecutorCase(action_of("command: {run: ['true']}"), commands=("true",))) as made:
        yield made


def test_a_separate_executor_queries_the_validator_and_stops_an_unmarked_series(case):
    executor = case.begin(need=NeedCheck(lambda asked: ask_validator(case.notes.notes, asked, case.now), case))
    validator = Answerer(lambda asked: UNMARKED * asked.order.job.endswith("/1"), case.notes.notes, case)
    validator.step()
    for number, fields in enumerate([{}, {}, {"series": "other"}, {"requested_by": "ann"}], 1):
        enqueue_request(case, number, **{"series": "backup", **fields})
        until(
            lambda number=number: len(case.results) == number, "a result", lambda: (executor.step(), validator.step())
        )
    assert [is_done for _, is_done in case.results] == [False, False, True, True]
    assert any("the action rerun for the series acme/backup is stopped" in row.text for row in FAILURES.current())


def test_a_rerun_waits_for_a_validator_that_is_restarting(case):
    executor = case.begin(need=NeedCheck(lambda asked: ask_validator(case.notes.notes, asked, case.now), case))
    validator = Answerer(lambda _: "its run has met its contract", case.notes.notes, case)
    validator.step()
    ident = enqueue_request(case, 1)
    for _ in range(9):
        executor.step()
        case.now += 10 * 10**9
    assert ident not in orders_in(case.notes.notes, case.now)
    until(lambda: case.results, "a result", lambda: (validator.step(), executor.step()))
    assert orders_in(case.notes.notes, case.now)[ident].answer == "withdrawn, because its run has met its contract"


@pytest.mark.parametrize(("is_rerun", "silent_s"), [(False, 11), (True, 7 * 86_400 + 1)])
def test_a_request_does_not_wait_for_a_silent_validator_without_end(case, is_rerun, silent_s):
    check = NeedCheck(lambda asked: ask_validator(case.notes.notes, asked, case.now), case)
    Answerer(lambda _: "", case.notes.notes, case).step()
    order = Order("rerun", 1, ("c", "v"), "1", "ab" * 16, "acme/s/i/job/1", "1")
    question = Question(order, is_rerun, case.now // 10**6)
    assert check.reason(question) is None
    case.now += (silent_s - 2) * 10**9
    assert check.reason(question) is None
    case.now += 2 * 10**9
    assert check.reason(question) == ""


def test_the_time_to_expire_counts_from_publication_unless_the_request_is_replaced_or_from_another_site(case):
    case.topic.timestamp, stale = case.now // 10**6, str(case.now - 2 * HOUR)
    idents = [enqueue_request(case, number, job="acme/s/i/run/1", time=stale, epoch=2) for number in (1, 2)]
    idents.append(enqueue_request(case, 3, time=stale))
    executor = case.begin(epoch=lambda: 2)
    until(lambda: (idents[1], True) in case.results, lambda: case.results, executor.step)  # A renewal can come first.
    assert [orders_in(case.notes.notes, case.now)[ident].state for ident in idents] == ["expired", "done", "expired"]


@pytest.mark.parametrize(("printed", "is_own"), [("4712", True), ("note\n4712;cluster", True), ("47120", False)])
def test_a_slurm_job_that_an_action_submitted_gets_no_action(tmp_path, printed, is_own):
    cleanup = run_entry("", 1, "", job="acme/slurm/default/job/4712", phase="FAILED")
    request = f"sbatch --parsable --comment=finality:{'a' * 32} cleanup.sh"
    done = Done("acme/slurm/default/job/4711", "again", 1, "done", T0 // 10**6, T0 // 10**6, 1, request, printed)
    wanted = "an action started this job, so it has no budget of its own" if is_own else ""
    assert reason(tmp_path, cleanup, sent=[done]) == wanted


def test_a_restored_site_runs_no_earlier_request_without_a_record(case):
    case.topic.timestamp = case.now // 10**6
    _, recent, new = (
        enqueue_request(case, number, time=str(case.now - age), epoch=1)
        for number, age in enumerate((2 * HOUR, 1, 0), 1)
    )
    case.run(case.begin(restored_at=case.now), 1)
    states = {ident: row.state for ident, row in orders_in(case.notes.notes, case.now).items()}
    assert states == {recent: "in doubt", new: "done"}
