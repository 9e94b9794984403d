"""The shared job index: one step at a time for all callers, late subscribers, and one writer for each file."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from threading import Event
from types import SimpleNamespace

import pytest

from finality.core.errors import DependencyError, IntegrityFault, Retry
from finality.index import job_index
from finality.index.job_index import JobIndex, Subscriber
from finality.settings import Context
from support.waiting import until


class Follower:
    """Stands in for the reader of the log. `next_step` is what its next step does."""

    rows = 0
    indexed_records = 1
    is_backfilling = False
    is_holding = False

    def __init__(self):
        self.next_step = lambda: 1
        self.steps = self.opened = 0

    def follow(self, site, path, tell, other, retention_ms):
        path.write_bytes(b"index")  # The job index checks at every step that its file still exists.
        self.tell = tell
        self.opened += 1
        return self

    def step(self):
        self.steps += 1
        count = self.next_step()
        self.tell([], {0: self.steps})
        return count

    def numbers(self):
        return {0: self.steps}

    def work(self, waits_for):
        return []

    def __getattr__(self, name):
        return lambda *_: 1


class Calls(Subscriber):
    def __init__(self):
        self.calls = []

    def started(self, site, numbers, epoch):
        self.calls.append(("started", numbers[0]))

    def written(self, changes, numbers, epoch):
        self.calls.append(("written", numbers[0]))


@pytest.fixture
def follower(monkeypatch):
    made = Follower()
    monkeypatch.setattr(job_index, "open_site", lambda *words, **options: SimpleNamespace(names="same"))
    monkeypatch.setattr(job_index, "follow_site", made.follow)
    return made


@pytest.fixture
def index(follower, tmp_path):
    made = JobIndex(Context(sites={}), "primary", tmp_path / "new" / "index")
    yield made
    made.close()


def test_a_caller_that_arrives_during_a_step_receives_its_error(follower, index):
    inside = Event()
    release = Event()

    def slow():
        inside.set()
        release.wait(60)
        raise Retry("no broker")

    follower.next_step = slow
    with ThreadPoolExecutor(2) as pool:
        first = pool.submit(index.step)
        assert inside.wait(60), first
        second = pool.submit(index.step)
        until(lambda: index._running._condition._waiters, "the second caller to wait")
        release.set()
        assert [str(caller.exception()) for caller in (first, second)] == ["no broker"] * 2
    assert follower.steps == 1
    follower.next_step = lambda: 7
    assert index.step() == 7


def test_subscribers_get_start_position_also_after_index_restart(follower, index):
    early = Calls()
    late = Calls()
    index.subscribe(early)
    index.step()
    index.subscribe(late)
    index.unsubscribe(early)
    index.step()

    def diverges():
        raise IntegrityFault("LOG_SHRUNK", "gone")

    follower.next_step = diverges
    with pytest.raises(Retry, match="LOG_SHRUNK"):
        index.step()
    assert (index.behind(), index.leads()) == (-1, False)
    follower.next_step = lambda: 1
    index.step()
    assert early.calls == [("started", 0), ("written", 1)]
    assert late.calls == [("started", 1), ("written", 2), ("started", 3), ("written", 4)]


def test_a_second_writer_of_a_file_waits_for_the_first(follower, index, tmp_path):
    index.step()
    second = JobIndex(Context(sites={}), "primary", tmp_path / "new" / "index")
    with pytest.raises(DependencyError, match="another process is using"):
        second.step()
    index.close()
    assert second.step() == 1
    second.close()


def test_a_caller_with_other_work_waits_neither_for_records_nor_for_another_step(follower, index):
    waits_s = []
    follower.read = waits_s.append
    index.step(may_wait=False)
    index.step()
    assert waits_s[0] < 0.01 < waits_s[1]

    inside = Event()
    release = Event()
    follower.next_step = lambda: inside.set() or int(release.wait(10))
    with ThreadPoolExecutor(1) as pool:
        other = pool.submit(index.step)
        assert inside.wait(60)
        assert index.step(may_wait=False) == 0
        release.set()
        assert other.result() == 1
