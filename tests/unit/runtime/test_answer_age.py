"""A cached answer has a maximum age."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event
from types import SimpleNamespace

import pytest

from finality.core.errors import DependencyError, Retry
from finality.runtime.cached_results import Answer, KeptAnswer


@pytest.fixture
def source():
    state = SimpleNamespace(seconds=0, value="old", has_read=Event(), may_answer=Event())
    state.may_answer.set()

    def ask():
        value = state.value
        state.has_read.set()
        state.may_answer.wait()
        if value is None:
            raise DependencyError("Kafka is unreachable")
        return value

    with ThreadPoolExecutor(1) as state.pool:
        clock = SimpleNamespace(monotonic_ns=lambda: state.seconds * 10**9)
        state.answer = KeptAnswer("contracts", ask, state.pool, 5, clock)
        yield state
        state.may_answer.set()


def test_first_caller_after_idle_period_gets_a_fresh_value(source):
    source.answer()
    source.value = "new"
    source.seconds = 4
    assert source.answer() == "old"
    source.seconds = 11
    assert source.answer() == "new"


def test_failed_renewals_do_not_extend_the_age(source):
    source.answer()
    source.value = None
    source.seconds = 64
    assert source.answer() == "old"
    source.seconds = 66
    with pytest.raises(DependencyError, match="unreachable"):
        source.answer()


def test_last_cached_value_of_any_age_is_returned_as_stale(source):
    assert source.answer.read() == Answer("old")
    source.value = None
    source.seconds = 3_600
    source.answer.expire()
    assert source.answer.read() == Answer("old", 3_600, is_stale=True)


def test_background_refresh_caches_a_change_before_an_outage(source):
    source.answer.read()
    source.value = "new"
    source.answer.expire()
    source.answer.renew_if_older(15)
    source.pool.submit(int).result()
    source.value = None
    source.seconds = 20
    assert source.answer.read() == Answer("new", 20, is_stale=True)


def test_a_renewal_from_before_a_change_is_discarded(source):
    source.may_answer.clear()
    with pytest.raises(Retry):
        source.answer(0)
    source.has_read.wait()
    source.value = "new"
    source.answer.forget()
    source.may_answer.set()
    source.pool.submit(int).result()
    assert source.answer() == "new"
