"""A request that awaits approval notifies the receivers that ask for it, until it is decided or expires."""

from contextlib import closing

import pytest

from finality.features.actions.request_history import APPROVALS, ORDERS, Approval, Done
from finality.features.alerts.rules.approvals import Approvals
from finality.index.job_query import JobQuery
from finality.settings import AlertOptions
from support.api.alert_case import MINUTE, AlertCase
from support.api.api_case import ApiCase, model_events


@pytest.fixture
def jobs(tmp_path):
    with closing(ApiCase(tmp_path, model_events())) as case:
        case.read()
        yield case.jobs


def ask(case, jobs, ident, number=0):
    key = jobs.page(JobQuery(), 2)[0][number].run.job
    request = Done(key, "rerun", 1, "awaiting approval", case.now, approval=Approval(case.now + 10 * MINUTE))
    ORDERS.put(case.kept.notes, ident, request, case.wall_ns())


def run(case, jobs, minutes):
    task = Approvals(AlertOptions(receivers=case.receivers), jobs, case.alerting, case.kept.notes, case)
    for _ in range(2 * minutes):
        task.step()
        case.run(MINUTE // 2, 10_000)
    return [kind for kind, _ in case.servers["webhook"].notifications]


def test_each_request_is_announced_once_and_the_alert_ends_with_the_last(jobs):
    with closing(AlertCase("webhook", causes=("APPROVAL",))) as case:
        bodies = case.servers["webhook"].bodies
        ask(case, jobs, "first")
        assert run(case, jobs, 1) == ["opened"]
        assert "finality actions approve first" in str(bodies[0])
        case.restart()
        assert run(case, jobs, 1) == ["opened"]
        ask(case, jobs, "second", 1)
        assert run(case, jobs, 2) == ["opened", "reminder"]
        assert "finality actions approve second" in str(bodies[1])
        APPROVALS.put(case.kept.notes, "second", Approval(0, "approved"), case.wall_ns())
        assert run(case, jobs, 1) == ["opened", "reminder"]
        assert run(case, jobs, 6) == ["opened", "reminder", "resolved"]


def test_a_receiver_must_list_the_cause(jobs):
    with closing(AlertCase("webhook")) as case:
        ask(case, jobs, "first")
        assert run(case, jobs, 1) == []
