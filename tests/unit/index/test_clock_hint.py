"""An expired run blames its sender's clock only if no delay explains its late first report as well."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import Retry
from finality.core.event import DELAYED
from finality.index.clock_hint import clock_hint
from finality.index.runs import StoredRun

SECOND = 10**9
HOUR = 3_600 * SECOND
NOW = 500_000 * HOUR


def expired(lag=2 * HOUR, stored=NOW, source="canonical", **fields):
    times = {"start": str(stored - lag), "stored": str(stored), "time": str(stored + 60 * SECOND)}
    fields = {"outcome": "EXPIRED", "phase": "RUNNING", "series": "load", **times, **fields}
    return StoredRun("outcome", f"acme/{source}/prod/run/{stored}", ("load", "1"), **fields)


def index_with(*runs):
    return lambda: Mock(runs=lambda query: [SimpleNamespace(run=run) for run in runs])


def test_the_hint_is_one_sentence_with_the_difference():
    assert clock_hint(expired()) == (
        "the sender's clock is probably behind, because the run's first report arrived 2 h after its own timestamp"
    )


@pytest.mark.parametrize(
    "fields",
    [
        {"lag": 30 * SECOND},
        {"lag": -HOUR},
        {"lag": 120 * SECOND, "time": str(NOW + HOUR)},
        {"phase": "SUCCEEDED"},
        {"outcome": "SATISFIED"},
        {"marks": ("HISTORY",)},
        {"source": "slurm"},
        {"source": "kubernetes"},
        {"start": ""},
    ],
    ids=str,
)
def test_there_is_no_hint_if_the_clock_does_not_explain_the_miss(fields):
    assert clock_hint(expired(**fields), index_with(expired(stored=NOW - HOUR, **fields))) == ""


@pytest.mark.parametrize("stored", ["", "0"])
def test_a_prompt_report_gives_no_hint(stored):
    run = expired()
    run.stored = stored
    assert clock_hint(run) == ""


@pytest.mark.parametrize(
    "fields",
    [{"source": "script"}, {"labels": {DELAYED: "true"}}, {"marks": ("GAP_IN_REPORTS",)}, {"lag": 100 * HOUR}],
    ids=str,
)
def test_a_report_that_may_have_been_delayed_needs_an_earlier_one_that_was_equally_late(fields):
    run = expired(**fields)
    lag = fields.get("lag", 2 * HOUR)
    earlier = fields | {"stored": NOW - HOUR}
    unrelated = [
        run,
        expired(**earlier | {"lag": lag + 60 * SECOND}),
        expired(**earlier | {"stored": NOW - SECOND}),
        expired(**earlier | {"labels": {"host": "other"}}),
    ]
    assert clock_hint(run) == clock_hint(run, index_with(*unrelated)) == clock_hint(run, Mock(side_effect=Retry)) == ""
    assert clock_hint(run, index_with(*unrelated, expired(**earlier | {"lag": lag + SECOND})))


def test_a_creation_time_needs_an_earlier_run_because_the_run_may_have_been_queued():
    run, earlier = (expired(stored=at, start="", created=str(at - HOUR)) for at in (NOW, NOW - HOUR))
    assert not bool(clock_hint(run))
    assert bool(clock_hint(run, index_with(earlier)))
