"""The list of expected runs computes a schedule again only when its first slot has passed."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from finality.features.schedules import expected_runs
from finality.features.schedules.validation_and_slots import next_slots
from support.contract_documents import contract

HOUR = 3_600 * 10**9
START = 500_000 * HOUR


def test_slots_are_reused_until_the_first_one_passes(monkeypatch: pytest.MonkeyPatch) -> None:
    hourly = contract({"selector": {"job": "a"}, "expect": {"cron": "0 * * * *"}})
    assert hourly.expect is not None
    expected_runs._upcoming.cache_clear()
    monkeypatch.setattr(expected_runs, "next_slots", computed := Mock(wraps=next_slots))
    counts = []
    for now in (START + 1, START + HOUR - 1, START + HOUR, START + HOUR + 1, START - 1):
        assert expected_runs.outlook([hourly], {}, now)[0].next == next_slots(hourly.expect, now, 3)
        counts.append(computed.call_count)
    assert counts == [1, 1, 2, 2, 3]
