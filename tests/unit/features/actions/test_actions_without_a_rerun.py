"""An action that starts no rerun does not keep its job waiting."""

from contextlib import closing

from finality.features.actions.request_history import orders_in
from support.api.order_case import ExecutorCase, action_of, enqueue_request

JOB = "acme/canonical/prod/run/1"


def test_an_action_that_starts_no_rerun_ends_the_wait_and_is_not_repeated(tmp_path):
    ticket = action_of(f"{{rerun: false, command: {{run: [sh, -c, 'echo >> {tmp_path}/tickets']}}}}")
    with closing(ExecutorCase(ticket, commands=("sh",))) as case:
        executor = case.begin()
        for number in (1, 2):
            ident = enqueue_request(case, number, job=JOB, attempt=number)
            case.run(executor, len(case.results) + 1)
            assert case.results[-2:] == [(ident, True), (ident, False)]
            assert orders_in(case.notes.notes, case.now)[ident].state == "done"
        assert (tmp_path / "tickets").read_text() == "\n"


def test_a_success_then_a_failure_result_ends_the_wait_with_the_breaker_closed(watched):
    site = watched(db={"compensations": [{"on": "VIOLATED", "action": "ticket", "breaker": 2}]})
    for _ in range(4):
        job = site.run("db", "FAILED").job
        request = site.parts[0].fold.state.jobs[job].extra.command
        for is_ok in (True, False):
            site.event({"job": job, "answers": {"command": request, "ok": is_ok}})
        assert site.jobs.job(job).run.outcome == "VIOLATED"
