"""An opening waits three seconds from the arrival of its miss, so the batches of a busy site do not delay it."""

from types import SimpleNamespace

import pytest

from finality.features.alerts.alert_state import BrokenJob
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.outbox.receipts import Receiver
from finality.features.alerts.outbox.state_machine import Outbox
from finality.features.alerts.rules import misses_from_entries
from finality.index.runs import StoredRun
from finality.options import ReceiverOptions

NOW = 1_800_000_000_000


@pytest.mark.parametrize(
    ("stored_ago", "certified_ago", "wait"),
    [(0, 0, 3_000), (900, 400, 2_100), (30_400, 400, 2_600), (60_000, 20_000, 3_000), (-5_000, -5_000, 3_000)],
    ids=["at once", "batches", "settle", "backlog", "clock ahead"],
)
def test_the_time_in_batches_shortens_the_wait(monkeypatch, stored_ago, certified_ago, wait):
    monkeypatch.setattr(misses_from_entries, "changed_ms", lambda place: place)
    row = SimpleNamespace(place=NOW - certified_ago)
    waited = misses_from_entries._time_in_batches(row, StoredRun(stored=str((NOW - stored_ago) * 10**6)), NOW)
    outbox = Outbox(60_000, [Receiver("team", ReceiverOptions("webhook"))], {}, (), NOW)
    job = BrokenJob("acme/canonical/prod/run/1", {}, {}, NOW, 1, series="load")
    outbox.add(Miss("acme", "load", "VIOLATED", job, NOW, series="load", key="k", waited=waited), NOW)
    outbox.advance(NOW)
    (backlogs,) = outbox.backlogs.values()
    assert backlogs["team"].due == NOW + wait
