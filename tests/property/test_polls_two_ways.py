"""Random histories whose ticks say how far a source is polled agree in the fold, the accelerator and the verifier."""

import json
from contextlib import suppress
from random import Random

import pytest

from accelerator.plain_jobs import python_alone
from finality.core.records import KIND, TICK, Record
from property.test_refold_restored import compare as compare_restored
from property.test_switch_to_version_7 import SEEDS, compare
from support.histories.drawn import History
from support.histories.every_generator import histories_of

pytestmark = pytest.mark.slow

LAGS_NS = (0, 1, 20, 30 * 10**9, 180 * 10**9, 3_600 * 10**9, 2**63)


def with_poll(record, rng):
    """Some ticks get a polled time. The largest lag removes the source."""
    if (KIND, TICK) in record.headers and rng.random() < 0.4:
        with suppress(ValueError, LookupError, TypeError):  # The tick is malformed.
            tick = json.loads(record.value)
            until_ns = max(int(tick["at"]) - rng.choice(LAGS_NS), 0)
            polled = [[rng.choice(("default/s", "default/s", "default/other")), str(until_ns)]]
            return Record(0, 0, record.key, json.dumps(tick | {"polled": polled}).encode(), record.headers)
    return record


@pytest.mark.parametrize("first", [5, 6, 7])
@pytest.mark.parametrize("seed", SEEDS)
def test_all_implementations_agree_on_polled_sources(seed, first):
    rng = Random(seed)
    polled = 0
    for name, drawn in histories_of(seed + first + 1, 7, first).items():
        history = History(drawn.genesis, [with_poll(record, rng) for record in drawn.records])
        compare(name, history)
        if first == 7:
            compare_restored(history, rng, 50)
        with python_alone():
            polled += bool(compare(name, history).polled)
    assert polled
