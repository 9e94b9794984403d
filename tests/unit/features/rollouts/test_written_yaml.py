"""What `contracts show` prints, and what a backtest sends to the API, is read back as the same contract."""

from __future__ import annotations

import json

import pytest

from finality.core.contracts.read_yaml import load_contract
from finality.core.contracts.write_yaml import write_yaml
from support.across_runs.dependent_runs import contract


@pytest.mark.parametrize("text", ["06:00", "1e3", "0o17", "y", "1_000", "2026-01-01", "a\u00a0b", "é😀", "1.0", "null"])
def test_string_values_round_trip_through_yaml(text):
    expect = {"cron": "0 2 * * *", "finishBy": "06:00"}
    first = contract("load", {"selector": {"job": "load", "labels": {"a": text}}, "expect": expect})
    again, faults = load_contract(write_yaml(json.loads(first.document)), "shown")
    assert faults == []
    assert again.version == first.version
