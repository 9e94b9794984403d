"""The bytes of history: the fold of recorded input gives the very chain that it gave when it was written down.

A change of any hashed byte is a new fold version, never an accident. `tests/golden/borg_chain.txt` holds the figures;
this file run as a program writes them again. The verifier folds the histories that start before version 6.
"""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Iterator
from random import Random

import msgspec
import pytest

from accelerator.plain_jobs import plain_history
from finality.core.jobs.fold import Fold
from finality.core.jobs.state import State
from finality.core.quorum.replica import Replica
from finality.core.records import Record
from finality.verify.refold import Refold
from finality.verify.refold.hashing import digest_of
from support.histories.borg_history import (
    CONTRACT,
    HOME,
    ReplicaSummary,
    event_records,
    feed_and_summarize,
    genesis,
    initial_records,
    pack_records,
    sample_events,
)
from support.histories.drawn import History
from support.histories.renames import renamed_history
from support.histories.retried_runs import retried_history
from support.histories.skips_and_bounds import with_skips_and_bounds
from support.histories.source_losses import history_with_losses
from support.histories.timed_runs import timed_history
from support.histories.varied_history import varied_records
from support.tree import ROOT

GOLDEN = ROOT / "tests" / "golden" / "borg_chain.txt"
VARIED = {"log_time": "ticks", "digest_every": 500, "memory": str(3600 * 10**9), "hold_for": str(15 * 10**9)}
WHOLE_SAMPLE = {"borg-contract": CONTRACT, "borg-default": None}  # on version 1
# The other names end with their fold version, except for `varied`, which is on version 1.
OF_VERIFIER = (
    *("varied", "varied-2", "borg-packs-2", "varied-3", "borg-packs-3", "described-3"),
    *("varied-4", "borg-packs-4", "described-4", "timed-4", "common-4", "switched-4"),
    *("varied-5", "borg-packs-5", "described-5", "retried-5", "numbered-5", "switched-5", "switched-6"),
)
OF_PRODUCTION = (
    *("varied-6", "borg-packs-6", "described-6", "retried-6", "numbered-6", "unnumbered-6"),
    *("varied-7", "borg-packs-7", "described-7", "retried-7", "numbered-7", "unnumbered-7", "switched-7"),
    *("skips-7", "renamed-7", "losses-7"),
)
RETRIED_SEEDS = {"retried": 1, "numbered": 3, "unnumbered": 6, "switched": 8}
TIMED_SEEDS = {"timed": 1, "common": 3, "switched": 4}
PACKED_EVENTS = {2: 40_000, 3: 20_000}  # by fold version
NEVER = sys.maxsize


def history_of(name: str) -> History:
    """The input of a golden chain. A history with the name `switched` starts one version earlier."""
    if name in WHOLE_SAMPLE:
        return sample_history(
            genesis(fold_version=1), WHOLE_SAMPLE[name], event_records(sample_events(revisions=False))
        )
    kind, version = (name, 1) if name == "varied" else (name[:-2], int(name[-1]))
    start = genesis(fold_version=version, **VARIED)
    first = version - (kind == "switched")
    if kind == "varied":
        return History(start, varied_records(7, 6_000))
    if kind == "borg-packs":
        packs = pack_records(sample_events(limit=PACKED_EVENTS.get(version, 10_000)))
        return sample_history(genesis(fold_version=2) if version == 2 else start, CONTRACT, packs)
    if kind == "described":
        return plain_history(min(version, 5), 4_000 if version == 3 else 2_000, version)
    if kind == "skips":
        return with_skips_and_bounds(timed_history(1, 1_500, version=version)[0], Random(1))
    if kind == "renamed":
        return renamed_history(1)[0]
    if kind == "losses":
        return history_with_losses(3, 1_500)[0]
    if version == 4:
        return timed_history(TIMED_SEEDS[kind], 3_000, version=version, first=first)[0]
    return retried_history(RETRIED_SEEDS[kind], 1_500, version=version, first=first)[0]


def sample_history(first: bytes, contract: object | None, records: list[Record]) -> History:
    return History(first, initial_records(first, contract)[1:] + records)


def fold(history: History, every: int = NEVER) -> ReplicaSummary:
    """The result of the production fold, which is restored from its items after every `every` records."""
    replica = Replica(history.genesis, 0, HOME)
    for number, record in enumerate(history.all, 1):
        replica.feed(record)
        if number % every == 0:
            state = replica.fold.state
            restored = State.restore(replica.genesis, list(state.items()), state.index)
            replica.fold = Fold(replica.genesis, restored)
    return feed_and_summarize(replica, history.genesis, [])


def refold(history: History, every: int = NEVER) -> ReplicaSummary:
    """The same for the verifier."""
    verifier = Refold(history.genesis, 0, *HOME)
    kinds: Counter[str] = Counter()
    jobs = {}
    for number, record in enumerate(history.all, 1):
        for row in verifier.feed_input(record.key, record.value, record.headers):
            entry = msgspec.json.decode(row["entry"])
            kinds[entry["kind"]] += 1
            if entry["kind"] in ("outcome", "amendment"):
                jobs[entry["job"]] = (entry["phase"], entry["outcome"])
        if number % every == 0:
            verifier.resume(verifier.state_items(), verifier.index, verifier.chain, verifier.input)
    digest, _ = digest_of(verifier.state_items())
    outcomes = Counter(outcome for _, outcome in jobs.values())
    return ReplicaSummary(verifier.chain.hex(), verifier.index, digest, kinds, outcomes, jobs)


def lines(name: str, told: ReplicaSummary) -> Iterator[str]:
    """What is written down of a history."""
    yield f"{name} chain {told.chain}"
    yield f"{name} digest {told.digest}"
    yield f"{name} entries {told.entries}"
    for kind, count in sorted(told.kinds.items()):
        yield f"{name} kind {kind} {count}"
    for outcome, count in sorted(told.outcomes.items()):
        yield f"{name} outcome {outcome} {count}"


def expected(name: str) -> list[str]:
    """The lines of one history."""
    return [line for line in GOLDEN.read_text().splitlines() if line.startswith(name + " ")]


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize(("name", "every"), [*((name, NEVER) for name in OF_PRODUCTION), ("varied-6", 307)])
def test_the_production_fold_reproduces_the_golden_chains(name: str, every: int) -> None:
    assert list(lines(name, fold(history_of(name), every))) == expected(name)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "every"), [*((name, NEVER) for name in OF_VERIFIER), ("varied", 307)])
def test_the_verifier_reproduces_the_golden_chains_of_older_versions(name: str, every: int) -> None:
    assert list(lines(name, refold(history_of(name), every))) == expected(name)


@pytest.mark.release
@pytest.mark.parametrize(("name", "every"), [("borg-contract", 64_999), ("borg-default", NEVER)])
def test_the_verifier_reproduces_the_golden_chains_of_the_whole_sample(name: str, every: int) -> None:
    assert list(lines(name, refold(history_of(name), every))) == expected(name)


@pytest.mark.slow(also_in_python=True)
def test_duplicate_records_add_no_entries() -> None:
    first = genesis(digest_every=10**9)
    records = event_records(sample_events(revisions=False, limit=20_000))
    doubled = [record for pair in zip(records, records, strict=True) for record in pair]
    once = Replica(first, 0, HOME)
    twice = Replica(first, 0, HOME)
    feed_and_summarize(once, first, initial_records(first, CONTRACT) + records)
    feed_and_summarize(twice, first, initial_records(first, CONTRACT) + doubled)
    assert [row.entry for row in twice.window] == [row.entry for row in once.window]
    assert twice.fold.counts["source_repeat"] == len(records)


def write() -> None:
    """Write the golden file again."""
    made = [line for name in (*WHOLE_SAMPLE, *OF_VERIFIER) for line in lines(name, refold(history_of(name)))]
    made += [line for name in OF_PRODUCTION for line in lines(name, fold(history_of(name)))]
    GOLDEN.write_text("\n".join(sorted(made)) + "\n")


if __name__ == "__main__":
    sys.exit(write())
