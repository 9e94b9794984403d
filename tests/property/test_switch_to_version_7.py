"""Random histories that switch from each earlier fold version to 7 agree in a replica and in the verifier.

Before the switch, a replica of a site that began before version 6 uses the verifier's rules too. The comparison then
checks how the replica wraps them. After the switch, it checks the live fold on jobs that were converted.
"""

from __future__ import annotations

import pytest

from accelerator.plain_jobs import python_alone
from finality.core.quorum.earlier_fold import EarlierState
from finality.core.quorum.replica import Replica
from finality.verify.refold import Refold
from finality.verify.refolded_state import RefoldedState
from support.histories.drawn import HOME
from support.histories.every_generator import histories_of
from support.histories.history_writer import HistoryWriter

pytestmark = pytest.mark.slow

STATE_EVERY = 20  # records
SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.release) for seed in range(100, 340, 6))]


def compare(name, history, state_every=STATE_EVERY):
    replica = Replica(history.genesis, 0, HOME, earlier=RefoldedState)
    refold = Refold(history.genesis, 0, *HOME)
    for number, record in enumerate(history.all):
        replica.feed(record)
        rows = [(row.entry, row.chain.hex(), row.input_chain.hex()) for row in replica.window]
        replica.window.clear()
        expected = refold.feed_input(record.key, record.value, record.headers)
        assert rows == [(row["entry"], row["chain"], row["input_chain"]) for row in expected], f"{name}: {number}"
        if number % state_every == 0:
            assert sorted(replica.fold.state.items()) == sorted(refold.state_items()), f"{name}: {number}"
    return replica.fold.state


@pytest.mark.parametrize("first", range(1, 7))
@pytest.mark.parametrize("seed", SEEDS)
def test_both_implementations_agree_across_the_switch(seed, first):
    switched = 0
    for name, history in histories_of(seed + first, 7, first).items():
        compare(name, history)
        with python_alone():
            state = compare(name, history)
        assert isinstance(state, EarlierState) == (state.fold_version < 7 and first < 6), name
        switched += state.fold_version == 7
    assert switched >= 5


@pytest.mark.parametrize(
    ("seed", "first", "generator"),
    [
        pytest.param(164, 4, "timed", id="a skipped attempt that ran beyond runTime"),
        pytest.param(182, 4, "drawn", id="a converted job with several starts"),
        pytest.param(170, 4, "plain", id="a converted job whose requests change the shown attempt"),
        pytest.param(5010, 3, "scheduled", id="a deadline in the past, and then a source that is behind"),
        pytest.param(298, 6, "drawn", id="too many metrics in a report that is merged"),
    ],
)
def test_both_implementations_agree_on_rare_jobs(seed, first, generator):
    name = f"{generator}, seed {seed}, from version {first} to 7"
    assert compare(name, histories_of(seed, 7, first)[name], state_every=1).fold_version == 7


@pytest.mark.parametrize("seed", SEEDS)
def test_both_implementations_agree_on_accepted_skips_and_lists_of_bounds(seed):
    outcomes = []
    for own_seed in range(seed, seed + 6):
        for name, history in histories_of(own_seed, 7).items():
            if "skips and bounds" in name:
                compare(name, history)
                with python_alone():
                    compare(name, history)
                writer = HistoryWriter(history.genesis)
                for record in history.records:
                    writer.append(record)
                outcomes += [entry for entry in writer.entries if "outcome" in entry]
    skips = [entry for entry in outcomes if (entry["phase"], entry["outcome"]) == ("SKIPPED", "SATISFIED")]
    assert any("MISSING" in entry["actual"].values() for entry in skips)
    assert any(" and " in entry["expected"].get("metrics.rows", "") for entry in outcomes)
