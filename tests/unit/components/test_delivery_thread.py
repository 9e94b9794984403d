"""A task that blocks the validator's loop holds up no notification."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Event
from unittest.mock import MagicMock

import pytest

from finality.components import validator_loop
from finality.core.errors import IntegrityFault
from support.api.alert_case import AlertCase, problem
from support.api.kept_notes import InMemoryNotes
from support.waiting import TIMEOUT_S, until


@pytest.fixture
def case():
    with closing(AlertCase("webhook")) as made:
        yield made


@pytest.fixture
def tasks(monkeypatch):
    for name in ("open_lease", "KafkaSettings", "Names", "SiteUpkeep", "ActiveTasks"):
        monkeypatch.setattr(validator_loop, name, MagicMock())
    validator_loop.SiteUpkeep().awaits_contracts.return_value = False
    made = validator_loop.ActiveTasks()
    made.step.return_value = made.read_outcomes.return_value = made.schedules.unjudged = 0
    return made


@pytest.fixture
def shared():
    made = MagicMock()
    made.index().step.return_value = made.index().behind.return_value = 0
    made.index().jobs.catching_up = ""
    return made


@pytest.fixture
def validator(case, tasks, shared):
    with closing(validator_loop.Validator(shared, case.alerting, InMemoryNotes(), case, pool=MagicMock())) as made:
        made.step()
        assert made.tells
        yield made


def test_known_and_new_misses_are_sent_while_a_task_is_stuck(case, tasks, validator):
    server = case.servers["webhook"]
    is_stuck = Event()
    release = Event()

    def block():
        is_stuck.set()
        release.wait(2 * TIMEOUT_S)
        return 0

    tasks.step.side_effect = block
    with ThreadPoolExecutor(1) as loop:
        step = loop.submit(validator.step)
        try:
            assert is_stuck.wait(TIMEOUT_S)
            case.alerting.broken(problem(1, case.now))
            until(lambda: len(server.notifications) == 1, "the alert that was already in the outbox")
            tasks.read_outcomes.side_effect = lambda: case.alerting.broken(problem(2, 0, "EXPIRED")) or 0
            case.now += 2_000
            until(lambda: len(server.notifications) == 2, "the alert for a new outcome")
            assert not step.done()
        finally:
            release.set()


def test_nothing_is_sent_once_another_site_is_active(case, shared, validator):
    shared.active_site().may_act.return_value = False
    case.alerting.broken(problem(1, case.now))
    checks = shared.active_site().may_act.call_count
    until(lambda: shared.active_site().may_act.call_count > checks + 2, "some steps of the delivery")
    assert case.servers["webhook"].requests == 0


def test_a_fatal_error_in_the_delivery_ends_the_validator(case, validator, monkeypatch):
    monkeypatch.setattr(case.alerting, "step", MagicMock(side_effect=IntegrityFault("LOG_INVALID", "planted")))
    with pytest.raises(IntegrityFault, match="planted"):
        until(lambda: False, "the error", validator.step)
