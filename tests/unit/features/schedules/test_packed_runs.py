"""An ended run is remembered in packed form, and a later event for it gives the same result as before."""

import json
import random

from finality.features.schedules import started_runs
from finality.features.schedules.started_runs import BegunRuns, PackedRuns, selectors_of
from support.contract_documents import contract

NOW = 1_800_000_000 * 10**9


def events_of(rng, count):
    for _ in range(count):
        optional = {
            "series": rng.choice(["load", "other"]),
            "labels": {rng.choice(["host", "trigger"]): rng.choice(["a", "scheduled", "manual"])},
            "start": str(NOW - rng.randrange(10**12)),
            "slot": str(NOW),
        }
        event = {"job": f"default/s/prod/run/{rng.randrange(count // 3)}", "at": str(NOW - rng.randrange(10**12))}
        event["phase"] = rng.choice(["PENDING", "RUNNING", "FAILED", "CANCELLED", "SUCCEEDED"])
        yield json.dumps(event | {name: value for name, value in optional.items() if rng.random() < 0.5}).encode()


def test_packing_changes_no_result(monkeypatch):
    spec = {"selector": {"series": "load"}, "expect": {"cron": "0 5 * * *"}, "splitBy": ["host"]}
    versions = [selectors_of([contract(spec | {"deadline": deadline})]) for deadline in ("1h", "2h")]
    packing = BegunRuns()
    plain = BegunRuns()
    monkeypatch.setattr(plain, "_pack", plain._known.__setitem__)
    for number, event in enumerate(events_of(random.Random(1), 18_000)):
        selectors = versions[number > 12_000]
        assert packing.take(event, selectors, NOW, NOW) == plain.take(event, selectors, NOW, NOW)
    assert len(packing._ended) > 2_048


def test_only_the_latest_ended_runs_are_kept(monkeypatch):
    monkeypatch.setattr(started_runs, "_KEPT", 2_000)
    selectors = selectors_of([contract({"selector": {"series": "load"}, "expect": {"cron": "0 5 * * *"}})])
    runs = BegunRuns()

    def take(number, **fields):
        event = {"job": f"default/s/prod/run/{number}", "phase": "SUCCEEDED", "at": str(NOW), **fields}
        return runs.take(json.dumps(event).encode(), selectors, NOW, NOW)

    assert all(take(number, series="load") for number in range(5_000))
    assert len(runs._ended) <= 2_000
    assert take(0) is None
    assert take(4_999).run.is_repeat


def test_shared_objects_are_released_with_their_last_run():
    runs = PackedRuns(int)
    shared = (object(),)
    runs.add("a", 1, shared)
    runs.add("b", 2, shared)
    runs.drop_oldest(1)
    assert runs.pop("a") is None
    assert runs.pop("b") == (2, shared)
    assert runs._shared == {}
