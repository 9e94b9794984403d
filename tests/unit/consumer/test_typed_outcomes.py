"""The consumer decodes whatever the state machine can write, and takeover fillers fit the released schema."""

from __future__ import annotations

import json

import pytest

from accelerator.plain_jobs import plain_history
from finality.consumer.outcomes import decode_outcome
from finality.core.log.accept_input import Home
from finality.core.log.genesis import FOLD_VERSIONS
from finality.core.quorum.replica import Replica
from finality.verify.refolded_state import RefoldedState
from support.histories.retried_runs import retried_history
from unit.consumer.model_sites import Sites
from unit.core.results.test_asyncapi import messages_for


def outcomes_of(history):
    replica = Replica(history.genesis, 0, Home("primary", 1), earlier=RefoldedState)
    for record in history.all:
        replica.feed(record)
    return [bytes(row.entry) for row in replica.window if row.kind in ("outcome", "amendment")]


@pytest.mark.parametrize("version", FOLD_VERSIONS)
def test_the_typed_fields_have_the_values_of_the_entry(version):
    values = outcomes_of(plain_history(version, version=version)) + outcomes_of(retried_history(version)[0])
    assert len(values) > 10
    for value in values:
        entry = json.loads(value)
        outcome = decode_outcome(value)
        for name in ("kind", "job", "outcome", "phase", "attempts", "delta", "actual", "expected", "amends"):
            assert getattr(outcome, name) == entry.get(name)
        for name in ("created", "start", "end", "slot", "time"):
            assert getattr(outcome, f"{name}_ns") == (int(entry[name]) if name in entry else None)
        assert [one.number for one in outcome.attempt_history] == [
            one["number"] for one in entry.get("attempt_history", ())
        ]


def test_a_takeover_filler_is_a_mark_by_the_schema():
    sites = Sites()
    sites.switch_over()
    for topic in sites.topics:
        (filler,) = topic.records
        headers = {name: content.decode() for name, content in filler.headers}
        assert messages_for("outcomes", headers, filler.value) == ["mark"]
