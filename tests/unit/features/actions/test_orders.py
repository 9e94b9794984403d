"""Each order once, whenever an executor dies, and however its target behaves."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from finality.core.errors import DependencyError
from finality.core.job_key import job_key
from finality.core.notes import note_key
from finality.features.actions.request_history import Done, State, orders_in
from finality.features.actions.request_store import PAUSE, ExecutorState
from support.api.order_case import ExecutorCase, Killed, action_of, enqueue_request
from support.waiting import TIMEOUT_S, until
from support.web.order_target import ActionTarget

SECOND = 10**9


@pytest.fixture
def target() -> Iterator[ActionTarget]:
    made = ActionTarget()
    yield made
    made.close()


def http_case(target: ActionTarget, idempotent: bool = True, **options: object) -> ExecutorCase:
    """Orders that go to a target by HTTP."""
    spec = (
        f'http: {{url: "{target.url}/run/${{id}}", idempotent: {str(idempotent).lower()}, json: {{job: "${{job}}"}}}}'
    )
    return ExecutorCase(action_of(spec), targets=(target.url,), **options)


def states_of(case: ExecutorCase) -> list[State]:
    """Of all orders that are remembered."""
    return sorted(done.state for done in orders_in(case.notes.notes, case.now).values())


@pytest.mark.parametrize("step", ["order.begun", "order.answered", "order.told"])
@pytest.mark.parametrize("idempotent", [True, False])
def test_an_executor_crash_duplicates_no_action(target: ActionTarget, step: str, idempotent: bool) -> None:
    case = http_case(target, idempotent)
    orders = [enqueue_request(case, number) for number in (1, 2, 3)]
    case.crash_at_step = step
    with pytest.raises(Killed):
        case.run(case.begin(), 3)
    until(lambda: case.topic.committed == 3, "the last order", case.begin().step)
    if idempotent:
        assert set(target.effects) == set(orders)
        assert {ident for ident, ok in case.results if ok} == set(orders)
    else:
        keys = [seen.headers["idempotency-key"] for seen in target.seen]
        assert len(keys) == len(set(keys)), "sent twice to a target that does not know keys"
        states = [done.state for done in orders_in(case.notes.notes, case.now).values()]
        assert states.count("in doubt") == 3 if step != "order.told" else "done" in states
    third = case.begin()
    before = (len(target.seen), len(case.results))
    third.step()
    assert (len(target.seen), len(case.results)) == before
    case.close()


def test_two_executors_run_each_request_once_and_only_at_the_active_site(target: ActionTarget) -> None:
    case = http_case(target)
    orders = [enqueue_request(case, number) for number in range(20)]
    both = [case.begin(), case.begin()]
    while len({ident for ident, _ in case.results}) < 20:
        for executor in both:
            executor.step()
    assert set(target.effects) == set(orders)
    case.leads = False
    late = enqueue_request(case, 99)
    for executor in both:
        executor.step()
    assert late not in target.effects, "the other site leads now"
    case.close()


def test_an_unavailable_target_is_retried_until_the_request_expires(target: ActionTarget) -> None:
    case = http_case(target)
    first = enqueue_request(case, 1)
    enqueue_request(case, 2, expires_after=str(600 * SECOND))
    target.answer = lambda seen: (503, {"error": "down"})
    executor = case.begin()
    ends = case.now + 601 * SECOND
    while case.now < ends:
        asked = len(target.seen)
        executor.step()
        for task in executor._tasks.values():
            if task.running is not None:
                task.running.exception(TIMEOUT_S)  # waits until the attempt is over
        executor.step()
        assert len(target.seen) - asked <= 2
        case.now += SECOND
    assert len(target.seen) < 60, "pauses grow"
    assert len([line for line in case.lines if "503" in line]) == 1, "one message for all of it"
    assert list(case.log.states) == ["target_away"]
    target.answer = lambda seen: (200, {})
    case.now += 60 * SECOND
    case.run(executor, 1)
    assert case.results == [(first, True)]
    assert case.log.states == {}, "and the alert ends"
    assert states_of(case) == ["done", "expired"]
    case.close()


def test_requests_wait_while_actions_are_paused(target: ActionTarget) -> None:
    case = http_case(target)
    enqueue_request(case, 1)
    executor = case.begin()
    pause = {"owner": "ada", "reason": "the cluster moves", "since": 0}
    case.notes.notes.put_note(note_key(PAUSE, "actions"), pause, case.now)
    for _ in range(3):
        executor.step()
    assert target.seen == []
    assert any("ada paused all actions: the cluster moves" in line for line in case.lines)
    case.notes.notes.put_note(note_key(PAUSE, "actions"), None, case.now + 1)
    case.run(executor, 1)
    case.close()


def test_unknown_rejected_and_expired_requests_finish_without_a_retry(target: ActionTarget) -> None:
    case = http_case(target, rate_per_minute=1)
    missing = enqueue_request(case, 1, "nobody")
    refused = enqueue_request(case, 2)
    enqueue_request(case, 3, expires_after="1", time="1")
    target.answer = lambda seen: (422, {"error": "no such run"})
    case.run(case.begin(), 2)
    assert sorted(case.results) == [(missing, False), (refused, False)]
    answers = {done.answer for done in orders_in(case.notes.notes, case.now).values()}
    assert answers == {
        "tenant acme has no action 'nobody'",
        '422 {"error": "no such run"}',
        "not started: the request has expired",
    }
    case.close()


def test_a_job_name_cannot_inject_into_commands_or_urls(target: ActionTarget, tmp_path: Path) -> None:
    name = "$(touch x); {{7*7}} ${order} ../../admin"
    key = job_key("acme", "canonical", "prod", "nightly", name)
    spec = f'command: {{run: [/bin/echo, "-n", "job=${{id}}", "$${{id}}"], folder: "{tmp_path}"}}'
    case = ExecutorCase(action_of(spec), commands=("/bin/echo",))
    enqueue_request(case, 1, job=key)
    case.run(case.begin(), 1)
    (done,) = orders_in(case.notes.notes, case.now).values()
    assert done.answer == f"job={name} ${{id}}"
    assert list(tmp_path.iterdir()) == []
    case.close()

    case = http_case(target)
    enqueue_request(case, 1, job=key)
    enqueue_request(case, 2, job=job_key("acme", "canonical", "prod", "nightly", "a b/ü?x=1#f"))
    case.run(case.begin(), 2)
    (done,) = [done for done in orders_in(case.notes.notes, case.now).values() if done.job == key]
    assert done.state == "failed"
    assert target.seen[0].path == "/run/a%20b%2F%C3%BC%3Fx%3D1%23f"
    assert "is not on the list" in done.answer, "its dots could lead out of the path"
    with suppress(Killed):
        case.close()


@pytest.mark.parametrize(
    ("status", "idempotent", "requests", "state"),
    [(0, False, 1, "in doubt"), (504, False, 1, "in doubt"), (429, False, 2, "done"), (0, True, 2, "done")],
)
def test_a_possibly_delivered_request_is_retried_only_if_that_is_safe(
    target: ActionTarget, status: int, idempotent: bool, requests: int, state: State
) -> None:
    case = http_case(target, idempotent)
    enqueue_request(case, 1, expires_after=str(10**6 * SECOND))
    target.answer = lambda seen: (status if len(target.seen) == 1 else 200, {})
    executor = case.begin()

    def step() -> None:
        case.now += SECOND
        executor.step()

    until(lambda: case.topic.committed, "the end of the order", step)
    assert len(target.seen) == requests
    assert states_of(case) == [state]
    case.close()


def test_a_failed_connection_does_not_put_the_request_in_doubt() -> None:
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{deaf.getsockname()[1]}"
        case = ExecutorCase(action_of(f'http: {{url: "{url}/run"}}'), targets=(url,))
        enqueue_request(case, 1)
        until(lambda: case.log.states, "a first try", case.begin().step)
    assert states_of(case) == ["begun"]
    case.close()


@pytest.mark.parametrize(("there", "here"), [("begun", "in doubt"), ("in doubt", "in doubt"), ("expired", "expired")])
def test_a_queued_request_is_not_sent_if_the_other_site_has_started_it(
    target: ActionTarget, there: State, here: State
) -> None:
    case = http_case(target, idempotent=False, rate_per_minute=1)
    enqueue_request(case, 1)
    waits = enqueue_request(case, 2)
    executor = case.begin()
    case.run(executor, 1)
    assert states_of(case) == ["done"], "one a minute"
    case.now += 61 * SECOND
    ExecutorState(case.notes, case).keep({waits: Done("acme/canonical/prod/nightly/2", "rerun", 1, there, 1)})
    executor.step()
    assert len(target.seen) == 1
    assert states_of(case) == ["done", here]
    assert case.topic.committed == 2
    case.close()


def test_a_response_after_a_failover_is_kept_for_the_new_site(target: ActionTarget) -> None:
    case = http_case(target, idempotent=False)
    order = enqueue_request(case, 1)
    target.answer = lambda seen: (200, until(lambda: not case.leads, "the takeover"))
    old = case.begin()
    old.step()
    case.leads = False
    until(lambda: states_of(case) == ["done"], "the answer", old.step)
    assert case.results == []
    case.leads = True
    case.run(case.begin(), 1)
    assert case.results == [(order, True)]
    assert len(target.seen) == 1
    case.close()


@pytest.mark.parametrize("name", ["夜間", "two\nlines"])
def test_a_name_that_is_invalid_in_a_header_fails_only_its_own_request(target: ActionTarget, name: str) -> None:
    case = ExecutorCase(
        action_of(f'http: {{url: "{target.url}/", headers: {{X-Job: "${{id}}"}}}}'), targets=(target.url,)
    )
    odd = enqueue_request(case, 1, job=job_key("acme", "canonical", "prod", "nightly", name))
    usual = enqueue_request(case, 2)
    case.run(case.begin(), 2)
    assert sorted(case.results) == [(odd, False), (usual, True)]
    assert len(target.seen) == 1
    case.close()


def test_a_request_is_sent_only_after_its_start_is_recorded(target: ActionTarget) -> None:
    case = http_case(target, idempotent=False)
    order = enqueue_request(case, 1)
    executor = case.begin()
    case.notes.trouble = "no room"
    with pytest.raises(DependencyError):
        executor.step()
    case.notes.trouble = ""
    case.run(executor, 1)
    assert case.results == [(order, True)]
    assert len(target.seen) == 1
    case.close()


@pytest.mark.parametrize(("idempotent", "state"), [(False, "in doubt"), (True, "done")])
def test_a_request_that_a_lost_site_may_have_run_is_sent_only_if_that_is_safe(target, idempotent, state):
    case = http_case(target, idempotent)
    lost_at = case.now
    old, new = (enqueue_request(case, number, time=str(lost_at - age)) for number, age in enumerate((1, 0), 1))
    case.run(case.begin(lost_at=lambda: lost_at), 1 + idempotent)
    assert {ident: row.state for ident, row in orders_in(case.notes.notes, case.now).items()} == {
        old: state,
        new: "done",
    }
