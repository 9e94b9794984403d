"""The scheduled times that the page of a series gets for its grid."""

from __future__ import annotations

from datetime import datetime

import pytest

from finality.api.http.recent_slots import recent_slots
from finality.core.contracts.read_yaml import load_contract

CONTRACT = "{apiVersion: finality.dev/v1alpha1, kind: StatefulJob, metadata: {name: a}, spec: {expect: %s}}"


def slots(expect, latest_start):
    start_ns = int(datetime.fromisoformat(f"{latest_start}Z").timestamp()) * 10**9
    return [slot[:16] for slot in recent_slots(load_contract(CONTRACT % expect, "test")[0], start_ns)]


@pytest.mark.parametrize(
    ("cron", "latest_start", "first", "last"),
    [
        ("*/5 * * * *", "2026-05-04T03:02:00", "2026-05-04T01:55", "2026-05-04T03:00"),
        ("0 3 * * *", "2026-05-20T02:59:30", "2026-05-07T03:00", "2026-05-20T03:00"),
        ("0 3 * * *", "2026-05-20T02:50:00", "2026-05-06T03:00", "2026-05-19T03:00"),
        ("0 0 1 * *", "2026-05-01T00:00:00", "2025-04-01T00:00", "2026-05-01T00:00"),
    ],
)
def test_the_slots_end_with_that_of_the_latest_run(cron, latest_start, first, last):
    found = slots(f"{{cron: '{cron}'}}", latest_start)
    assert len(found) == 14
    assert found[0] == first
    assert found[-1] == last


def test_an_interval_from_the_last_run_has_no_slots():
    assert slots("{every: 1h}", "2026-05-04T03:00:00") == []
    assert recent_slots(None, 10**18) == []
