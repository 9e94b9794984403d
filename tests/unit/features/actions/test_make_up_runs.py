"""A make-up run does not start beside another run of its series."""

from contextlib import closing

import pytest

from finality.features.actions.action_request import Order
from finality.features.actions.request_history import orders_in
from finality.features.actions.still_needed_check import NeedCheck, Question
from finality.features.actions.withdrawal_reasons import reason_to_withdraw
from finality.index.read_index import IndexReader
from support.api.order_case import ExecutorCase, action_of, enqueue_request
from support.api.written_runs import HOUR, T0, index_runs, run_entry

WAITING = "the latest run of its series has not ended"


def empty_slot(hour, outcome="", **more):
    key = f"acme/airflow/expected/run/nightly@{hour}"
    fields = {"phase": "FAILED", "start": "", "reason": "NEVER_BEGAN", "slot": str(T0 + hour * HOUR)}
    return run_entry("", hour, outcome, job=key, series="backup", **fields | more)


def real_run(hour, outcome="", instance="prod", **more):
    key = f"acme/airflow/{instance}/run/{hour}"
    return run_entry("", hour, outcome, job=key, series="backup", slot=str(T0 + hour * HOUR), **more)


@pytest.mark.parametrize(
    ("others", "wanted"),
    [
        ([real_run(1)], WAITING),
        ([real_run(1, marks=["OVERDUE"])], WAITING),
        ([real_run(1, "EXPIRED", phase="RUNNING", end="")], WAITING),
        ([real_run(1), real_run(2, "SATISFIED", "staging")], WAITING),
        ([real_run(4)], WAITING),
        ([real_run(1, "UNPROVEN", phase="RUNNING", marks=["CLOSED"])], ""),
        ([real_run(1), real_run(2, "VIOLATED")], ""),
        ([real_run(-200), real_run(2, "SATISFIED", "staging")], ""),
        ([real_run(1, "SATISFIED")], ""),
        ([real_run(4, "SATISFIED")], "a later run has succeeded since, acme/airflow/prod/run/4"),
        ([empty_slot(2)], WAITING),
        ([empty_slot(2, "VIOLATED")], ""),
        ([empty_slot(4)], ""),
        ([empty_slot(4, phase="RUNNING", reason="", start=str(T0 + 4 * HOUR))], WAITING),
        ([empty_slot(2, "SATISFIED", phase="SUCCEEDED", reason="", start=str(T0 + 4 * HOUR))], ""),
    ],
)
def test_a_make_up_run_waits_for_open_runs_and_earlier_make_up_runs(tmp_path, others, wanted):
    index_runs(tmp_path / "index", [slot := empty_slot(3), *others])
    order = Order("again", 1, ("c", "v"), str(HOUR), "id", slot["job"], str(T0 + 5 * HOUR))
    with closing(IndexReader(tmp_path / "index")) as jobs:
        assert reason_to_withdraw(jobs, Question(order, True, (T0 + 5 * HOUR) // 10**6), list) == wanted


def test_a_waiting_request_runs_when_allowed_or_expires_with_the_reason():
    with closing(ExecutorCase(action_of("command: {run: ['true']}"), commands=("true",))) as case:
        first, second = (enqueue_request(case, number) for number in (1, 2))
        answers = dict.fromkeys((first, second), WAITING)
        executor = case.begin(need=NeedCheck(lambda asked: answers[asked.order.id], case))
        for _ in range(3):
            executor.step()
            case.now += 60 * 10**9
        assert not orders_in(case.notes.notes, case.now)
        answers[first] = ""
        case.run(executor, 1)
        case.now += HOUR
        executor.step()
        expired = orders_in(case.notes.notes, case.now)[second]
        assert case.results == [(first, True)]
        assert expired.state == "expired"
        assert WAITING in expired.answer
