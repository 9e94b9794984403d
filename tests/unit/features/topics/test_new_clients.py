"""A reader of existing topics gives up its clients when its steps have failed for a minute."""

from itertools import count
from types import SimpleNamespace

import pytest

from finality.core.errors import Retry
from finality.features.topics import service
from finality.runtime.run_loop import Stop


def run_steps(monkeypatch, clock, fails_at):
    """Take one step a second for five minutes."""
    stop = Stop()
    seconds = count(1)

    def step():
        clock.now_s = next(seconds)
        if clock.now_s == 300:
            stop.ask()
        if fails_at(clock.now_s):
            raise Retry("ingest: no broker has acknowledged a record for 10 s (1 pending)")
        return 0

    monkeypatch.setattr(service, "time", SimpleNamespace(monotonic=lambda: clock.now_s, sleep=lambda _: None))
    monkeypatch.setattr(service, "clusters_of", lambda context: {"primary": None})
    monkeypatch.setattr(service._Cluster, "_sleep", lambda *_: None)
    site = SimpleNamespace(context=SimpleNamespace(topics=SimpleNamespace(registries={})))
    service._Cluster(site, "primary", stop)._run_steps(SimpleNamespace(step=step))


def test_steps_that_keep_failing_end_after_a_minute(monkeypatch):
    clock = SimpleNamespace(now_s=0)
    with pytest.raises(Retry):
        run_steps(monkeypatch, clock, lambda now_s: now_s >= 100 and now_s % 10 == 0)
    assert clock.now_s == 170


def test_separate_short_outages_keep_the_clients(monkeypatch):
    clock = SimpleNamespace(now_s=0)
    run_steps(monkeypatch, clock, lambda now_s: now_s % 90 < 40)
    assert clock.now_s == 300
