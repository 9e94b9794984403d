"""The bytes of history: the fold of recorded input gives the very chain that it gave when it was written down.

A change of any hashed byte is a new fold version, never an accident. `tests/golden/borg_chain.txt` holds the figures;
this file run as a program writes them again.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator

import msgspec
import pytest

from accelerator.plain_jobs import plain_history
from finality.core.hashing import encode
from finality.core.jobs.fold import Fold
from finality.core.jobs.state import State
from finality.core.quorum.replica import Replica
from finality.core.records import Record
from support.histories.borg_history import (
    CONTRACT,
    HOME,
    EncodedEvent,
    ReplicaSummary,
    event_records,
    feed_and_summarize,
    genesis,
    initial_records,
    pack_records,
    sample_events,
)
from support.histories.retried_runs import retried_history
from support.histories.timed_runs import timed_history
from support.histories.varied_history import varied_records
from support.tree import ROOT

GOLDEN = ROOT / "tests" / "golden" / "borg_chain.txt"
VARIED = {"log_time": "ticks", "digest_every": 500, "memory": str(3600 * 10**9), "hold_for": str(15 * 10**9)}
CONTRACTS = {"borg-contract": CONTRACT, "borg-default": None}
VERSION_2 = ("varied-2", "borg-packs-2")
VERSION_3 = ("varied-3", "borg-packs-3", "described-3")
VERSION_4 = ("varied-4", "borg-packs-4", "described-4", "timed-4", "common-4", "switched-4")
VERSION_5 = ("varied-5", "borg-packs-5", "described-5", "retried-5", "numbered-5", "switched-5")
VERSION_6 = ("varied-6", "borg-packs-6", "described-6", "retried-6", "numbered-6", "unnumbered-6", "switched-6")
RETRIED_SEEDS = {"retried": 1, "numbered": 3, "unnumbered": 6, "switched": 8}
TIMED_SEEDS = {"timed-4": 1, "common-4": 3, "switched-4": 4}


def fold(first: bytes, records: list[Record]) -> ReplicaSummary:
    """A history through a new replica."""
    return feed_and_summarize(Replica(first, 0, HOME), first, records)


def fold_restored(first: bytes, records: list[Record], every: int) -> ReplicaSummary:
    """The same with a fold that is thrown away and restored from its items after every `every` records."""
    replica = Replica(first, 0, HOME)
    for number, record in enumerate(records, 1):
        replica.feed(record)
        if number % every == 0:
            state = replica.fold.state
            restored = State.restore(replica.genesis, list(state.items()), state.index)
            replica.fold = Fold(replica.genesis, restored)
    return feed_and_summarize(replica, first, [])


def varied() -> tuple[bytes, list[Record]]:
    """The crooked history and its genesis."""
    first = genesis(**VARIED)
    return first, initial_records(first) + varied_records(7, 6_000)


def of_version_2(name: str) -> ReplicaSummary:
    """The crooked history, or the sample's beginning in packs, at a site that began with fold version 2."""
    first = encode(msgspec.json.decode(genesis(**VARIED) if name == "varied-2" else genesis()) | {"fold_version": 2})
    if name == "varied-2":
        return fold(first, initial_records(first) + varied_records(7, 6_000))
    return fold(first, initial_records(first, CONTRACT) + pack_records(sample_events(limit=40_000)))


def of_version_3(name: str) -> ReplicaSummary:
    """The same two in ticks mode, and jobs with descriptions, timers, limits, reruns and rollouts."""
    if name == "described-3":
        history = plain_history(3, 4_000, 3)
        return fold(history.genesis, list(history.all))
    first = encode(msgspec.json.decode(genesis(**VARIED)) | {"fold_version": 3})
    if name == "varied-3":
        return fold(first, initial_records(first) + varied_records(7, 6_000))
    return fold(first, initial_records(first, CONTRACT) + pack_records(sample_events(limit=20_000)))


def of_version_4(name: str) -> ReplicaSummary:
    """The timed histories have limits, imports and gaps. One has only common features, and one starts on version 3."""
    first = encode(msgspec.json.decode(genesis(**VARIED)) | {"fold_version": 4})
    if name == "varied-4":
        return fold(first, initial_records(first) + varied_records(7, 6_000))
    if name == "borg-packs-4":
        return fold(first, initial_records(first, CONTRACT) + pack_records(sample_events(limit=10_000)))
    history = (
        plain_history(4, 2_000, 4)
        if name == "described-4"
        else timed_history(TIMED_SEEDS[name], 3_000, version=4, first=4 - (name == "switched-4"))[0]
    )
    return fold(history.genesis, list(history.all))


def of_version_5_or_later(name: str) -> ReplicaSummary:
    """The name ends with the version. The retried histories have runs with many attempts, and one starts earlier."""
    kind = name[:-2]
    version = int(name[-1])
    first = encode(msgspec.json.decode(genesis(**VARIED)) | {"fold_version": version})
    if kind == "varied":
        return fold(first, initial_records(first) + varied_records(7, 6_000))
    if kind == "borg-packs":
        return fold(first, initial_records(first, CONTRACT) + pack_records(sample_events(limit=10_000)))
    if kind == "described":
        history = plain_history(5, 2_000, version)
    else:
        history = retried_history(RETRIED_SEEDS[kind], 1_500, version=version, first=version - (kind == "switched"))[0]
    return fold(history.genesis, list(history.all))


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


@pytest.fixture(scope="module")
def events() -> list[EncodedEvent]:
    return sample_events(revisions=False)


@pytest.fixture(scope="module")
def told(events: list[EncodedEvent]) -> ReplicaSummary:
    """The sample in file order, against its contract."""
    first = genesis()
    return fold(first, initial_records(first, CONTRACT) + event_records(events))


@pytest.mark.slow
def test_the_sample_reproduces_the_golden_chain(told: ReplicaSummary) -> None:
    assert list(lines("borg-contract", told)) == expected("borg-contract")


@pytest.mark.slow
def test_the_sample_reproduces_the_golden_chain_of_the_built_in_contract(events: list[EncodedEvent]) -> None:
    first = genesis()
    assert list(lines("borg-default", fold(first, initial_records(first) + event_records(events)))) == expected(
        "borg-default"
    )


@pytest.mark.slow
def test_a_repeatedly_restored_fold_reproduces_the_golden_chain(events: list[EncodedEvent]) -> None:
    first = genesis()
    told = fold_restored(first, initial_records(first, CONTRACT) + event_records(events), 64_999)
    assert list(lines("borg-contract", told)) == expected("borg-contract")


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("every", [7_000_000, 307])
def test_the_varied_history_reproduces_the_golden_chain(every: int) -> None:
    first, records = varied()
    assert list(lines("varied", fold_restored(first, records, every))) == expected("varied")


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("name", VERSION_2)
def test_fold_version_2_reproduces_the_golden_chains(name: str) -> None:
    assert list(lines(name, of_version_2(name))) == expected(name)


@pytest.mark.parametrize("name", VERSION_3)
def test_fold_version_3_reproduces_the_golden_chains(name: str) -> None:
    assert list(lines(name, of_version_3(name))) == expected(name)


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("name", VERSION_4)
def test_fold_version_4_reproduces_the_golden_chains(name: str) -> None:
    assert list(lines(name, of_version_4(name))) == expected(name)


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("name", VERSION_5 + VERSION_6)
def test_fold_versions_5_and_6_reproduce_the_golden_chains(name: str) -> None:
    assert list(lines(name, of_version_5_or_later(name))) == expected(name)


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
    first, records = varied()
    made = list(lines("varied", fold(first, records)))
    first = genesis()
    for name, contract in CONTRACTS.items():
        made += lines(
            name, fold(first, initial_records(first, contract) + event_records(sample_events(revisions=False)))
        )
    for name in VERSION_2:
        made += lines(name, of_version_2(name))
    for name in VERSION_3:
        made += lines(name, of_version_3(name))
    for name in VERSION_4:
        made += lines(name, of_version_4(name))
    for name in VERSION_5 + VERSION_6:
        made += lines(name, of_version_5_or_later(name))
    GOLDEN.write_text("\n".join(sorted(made)) + "\n")


if __name__ == "__main__":
    sys.exit(write())
