"""Random histories of the frozen fold versions give the same bytes as in release e615541a.

The release's own source folds the same input records, so a generator can change without any pinned file. A trace has,
for each record, its entries with their chain and input hashes, and at intervals a hash of all state items. The digest
entries are among the entries. Production is compared on version 6, and the verifier on versions 1 to 6.
"""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
from hashlib import sha256
from pathlib import Path

import pytest

from accelerator.plain_jobs import python_alone
from finality.core.quorum.replica import Replica
from finality.verify.refold import Refold
from support.histories import released_fold
from support.histories.drawn import HOME
from support.histories.every_generator import histories_of
from support.released_source import unpack_source

pytestmark = pytest.mark.slow

RELEASE = "e615541a"  # the release that froze version 6
STATE_EVERY = 20  # records
RELEASE_CHECK = pytest.mark.release
SEEDS = [range(3, 9), *(pytest.param(range(first, first + 25), marks=RELEASE_CHECK) for first in range(100, 600, 25))]
SOME_SWITCHES = [(1, 2), (2, 3), (3, 4), (4, 5), (5, 6), (1, 6)]  # the first and the last version of a history
ALL_SWITCHES = [(first, last) for first in range(1, 6) for last in range(first, 7)]
OLDER = [(1, SOME_SWITCHES), *(pytest.param(seed, ALL_SWITCHES, marks=RELEASE_CHECK) for seed in range(100, 560, 23))]


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    return unpack_source(RELEASE, tmp_path_factory.mktemp("release"))


def released_traces(source, histories):
    """The release's trace of each history, computed without the accelerator."""
    records = [[(row.key, row.value, row.headers) for row in history.all] for history in histories.values()]
    done = subprocess.run(
        [sys.executable, "-P", released_fold.__file__],
        input=pickle.dumps((records, STATE_EVERY)),
        stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": str(source / "services"), "FINALITY_FAST": "0"},
        check=True,
    )
    package, traces = pickle.loads(done.stdout)
    assert Path(package).is_relative_to(source)
    return dict(zip(histories, traces, strict=True))


class Production:
    def __init__(self, genesis):
        self._replica = Replica(genesis, 0, HOME)

    def feed(self, record):
        self._replica.feed(record)
        rows = [(row.entry, row.chain.hex(), row.input_chain.hex()) for row in self._replica.window]
        self._replica.window.clear()
        return rows

    def items(self):
        return self._replica.fold.state.items()


class Verifier:
    def __init__(self, genesis):
        self._refold = Refold(genesis, 0, *HOME)

    def feed(self, record):
        rows = self._refold.feed_input(record.key, record.value, record.headers)
        return [(row["entry"], row["chain"], row["input_chain"]) for row in rows]

    def items(self):
        return self._refold.state_items()


class RestoredVerifier(Verifier):
    """Continues from its own state items after each comparison of them, as it does from a saved state."""

    def items(self):
        refold = self._refold
        refold.resume(refold.state_items(), refold.index, refold.chain, refold.input)
        return refold.state_items()


def compare(implementation, histories, traces):
    for name, history in histories.items():
        fold = implementation(history.genesis)
        for number, (record, (rows, state)) in enumerate(zip(history.all, traces[name], strict=True)):
            assert fold.feed(record) == rows, f"{name}: the entries of record {number}"
            if state:
                own = sha256(b"\n".join(sorted(fold.items()))).hexdigest()
                assert own == state, f"{name}: the state after record {number}"


@pytest.mark.parametrize("seeds", SEEDS, ids=lambda seeds: f"{seeds.start}-{seeds.stop - 1}")
def test_version_6_keeps_its_hashes_in_production_and_in_the_verifier(source, seeds):
    histories = {}
    for seed in seeds:
        histories |= histories_of(seed, 6)
    traces = released_traces(source, histories)
    compare(Production, histories, traces)
    with python_alone():
        compare(Production, histories, traces)
    compare(Verifier, histories, traces)


@pytest.mark.parametrize(("first_seed", "switches"), OLDER)
def test_versions_1_to_5_and_their_switches_keep_their_hashes_in_the_verifier(source, first_seed, switches):
    histories = {}
    for seed, (first, last) in enumerate(switches, first_seed):
        histories |= histories_of(seed, last, first)
    traces = released_traces(source, histories)
    compare(Verifier, histories, traces)
    compare(RestoredVerifier, histories, traces)
