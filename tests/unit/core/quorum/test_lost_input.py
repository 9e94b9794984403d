"""A state that is rebuilt from a saved state and the certified entries agrees with the one that was lost."""

from __future__ import annotations

import json
import random
from functools import partial

import pytest

from finality.core.jobs.describing.entry_fields import described_fields
from finality.core.jobs.fold import Fold
from finality.core.jobs.state import State
from finality.core.log.accept_blocks import LogTip
from finality.core.log.control_topic import ControlLog, Numbered
from finality.core.log.genesis import decode_genesis
from finality.core.log.read_entries import CertifiedEntry
from finality.core.quorum.earlier_fold import fold_of, readable
from finality.core.quorum.replica import AcceptedBlock
from finality.core.quorum.resume_after_input_loss import start_after_loss
from finality.core.records import COMMAND, KIND, TICK
from finality.verify.refolded_state import RefoldedState
from support.histories.attempted_runs import let_timers_fire
from support.histories.drawn import HistoryOptions, build
from support.histories.long_partition import HOUR, SECOND, START, LongPartition
from support.histories.small_partition import JOB, Partition


def fold_all(fold, records, control):
    """The entries of these records. Commands that take effect are added to `control`."""
    entries = []
    for record in records:
        kind = dict(record.headers)[KIND] or b""
        position = fold.state.position + 1
        for made in fold.step(position, kind, record.key, record.value, record.headers):
            entries.append(CertifiedEntry(made.index, position, made.ordinal, made.entry, b"", b"", 0, 1, 1, ()))
            if made.kind == "control":
                said = json.loads(made.entry)
                control.commands.append(Numbered((said["epoch"], said["number"]), record.value, 0))
    return entries


@pytest.mark.slow(also_in_python=True)
@pytest.mark.parametrize("seed", range(60))
def test_no_certified_result_is_lost_or_given_twice(seed):
    rng = random.Random(seed)
    history = build(rng, [rng.randrange(2**32) for _ in range(90)], HistoryOptions())
    genesis = decode_genesis(history.genesis)
    control = ControlLog()
    records = list(history.records)
    saved_at, lost_upto = sorted(rng.sample(range(len(records)), 2))
    fold = Fold(genesis)
    fold_all(fold, records[:saved_at], control)
    saved = State.restore(genesis, list(fold.state.items()), fold.state.index)
    entries = fold_all(fold, records[saved_at:lost_upto], control)
    real = fold.state
    tip = LogTip(b"", real.sites, real.active, fold=real.fold_version, index=real.index, position=real.position)

    rebuilt = start_after_loss(genesis, saved, entries, AcceptedBlock(0, tip, tip, 0, 1), control, {}).state

    assert {key: rebuilt.revive(key).final for key in real.tombstones} == {
        key: real.revive(key).final for key in real.tombstones
    }
    reported = {key: job.phase for key, job in real.jobs.items() if job.signature}
    assert {key: rebuilt.jobs[key].phase for key in reported} == reported
    last = {row["job"]: row for row in (entry.decoded() for entry in entries) if "expected" in row}
    for key, row in last.items():
        job = rebuilt.jobs.get(key) or rebuilt.revive(key)
        restored = described_fields(job) if job is not None else row
        fields = ("name", "series", "parent", "url", "labels", "slot", *(["metrics"] if "outcome" in row else []))
        assert all(restored[field] == row[field] for field in fields if field in row), (row, restored)
        assert restored.get("message") == row.get("message")
    assert rebuilt.jobs.keys() <= real.jobs.keys()
    assert rebuilt.contracts.keys() == real.contracts.keys()
    for name in ("epoch", "active", "control_epoch", "control_number", "fold_version", "namespace"):
        assert getattr(rebuilt, name) == getattr(real, name), name

    later = Fold(genesis, rebuilt)
    final = set(rebuilt.tombstones)
    for record in records[lost_upto:]:
        said = [entry.decoded() for entry in fold_all(later, [record], control)]
        assert not [row for row in said if row["kind"] == "outcome" and row["job"] in final]
        final &= set(rebuilt.tombstones)


@pytest.mark.slow
@pytest.mark.parametrize("first", range(1, 6))
@pytest.mark.parametrize("seed", range(6))
def test_a_site_that_has_not_switched_continues_after_a_loss_and_then_switches(seed, first):
    rng = random.Random(seed)
    history = build(rng, [rng.randrange(2**32) for _ in range(90)], HistoryOptions(fold=first))
    genesis = decode_genesis(history.genesis)
    control = ControlLog()
    records = [record for record in history.records if b'"op": "fold"' not in (record.value or b"")]
    saved_at, lost_upto = sorted(rng.sample(range(len(records)), 2))
    fold = fold_of(genesis, RefoldedState(genesis))
    fold_all(fold, records[:saved_at], control)
    saved = readable(RefoldedState.restore(genesis, list(fold.state.items()), fold.state.index))
    entries = fold_all(fold, records[saved_at:lost_upto], control)
    real = fold.state
    tip = LogTip(b"", real.sites, real.active, fold=first, index=real.index, position=real.position)
    block = AcceptedBlock(0, tip, tip, 0, 1)

    rebuilt = start_after_loss(genesis, saved, entries, block, control, {}, earlier=RefoldedState).state

    assert rebuilt.fold_version == first
    assert set(real.tombstones) <= set(rebuilt.tombstones)
    later = fold_of(genesis, rebuilt)
    final = set(rebuilt.tombstones)
    for record in records[lost_upto:]:
        said = [entry.decoded() for entry in fold_all(later, [record], control)]
        assert not [row for row in said if row["kind"] == "outcome" and row["job"] in final]
        final &= {key for key in final if rebuilt.at_digest("j/" + key)}
    order = {"epoch": rebuilt.control_epoch, "number": rebuilt.control_number + 1, "op": "fold", "fold": 7}
    later.step(rebuilt.position + 1, COMMAND, None, json.dumps(order).encode(), ())
    switched = fold_of(genesis, rebuilt)
    assert isinstance(switched, Fold)
    assert not final & set(switched.state.jobs)
    assert len(switched.state.tombstones) >= min(len(final), genesis.parameters.max_finished)


def test_a_failure_that_waits_for_its_retry_is_still_published():
    part = LongPartition({"settle": "10s"})
    part.event("SUCCEEDED", attempt=1, at=START)
    part.wait(1)
    part.wait(20 * SECOND)
    saved = State.restore(part.genesis, list(part.state.items()), part.state.index)
    (lost,) = part.event("FAILED", attempt=2, at=part.time)
    real = part.state
    entry = CertifiedEntry(real.index, real.position, 0, json.dumps(lost).encode(), b"", b"", 0, 1, 1, ())
    tip = LogTip(b"", real.sites, real.active, fold=real.fold_version, index=real.index, position=real.position)

    start = start_after_loss(part.genesis, saved, [entry], AcceptedBlock(0, tip, tip, 0, 1), ControlLog(), {})

    part.fold = Fold(part.genesis, start.state)
    part.wait(1)
    part.wait(10 * SECOND)
    assert lost["outcome"] == "SATISFIED"
    assert part.entries[-1]["outcome"] == "VIOLATED"


def entries_after_waiting(fold, now):
    ticks = (json.dumps({"at": str(now + wait)}).encode() for wait in (1, HOUR, 2 * HOUR))
    made = [entry for tick in ticks for entry in fold.step(fold.state.position + 1, TICK, None, tick, ())]
    return [json.loads(entry.entry) for entry in made if entry.kind != "digest"]


def rebuild(part, saved, known):
    """Return the state that results from a saved one and all entries after the first `known`."""
    real = part.state
    entries = [
        CertifiedEntry(index, real.position, 0, json.dumps(entry).encode(), b"", b"", 0, 1, 1, ())
        for index, entry in enumerate(part.entries[known:], saved.index + 1)
    ]
    tip = LogTip(b"", real.sites, real.active, fold=real.fold_version, index=real.index, position=real.position)
    return start_after_loss(part.genesis, saved, entries, AcceptedBlock(0, tip, tip, 0, 1), ControlLog(), {}).state


def report(phase, attempt, start_s, at_s):
    start = {} if start_s is None else {"start": START + start_s * SECOND}
    return {"phase": phase, "attempt": attempt, "at": START + at_s * SECOND, **start}


@pytest.mark.parametrize(
    ("limits", "reports", "expected"),
    [
        ({}, [("RUNNING", 2, 115, 115), ("FAILED", 1, 0, 70)], ("VIOLATED", "FAILED")),
        ({"runTime": "100s"}, [("CANCELLED", 2, 420, 430), ("RUNNING", 1, 0, 0)], ("EXPIRED", "RUNNING")),
        ({"latency": "500s"}, [("CANCELLED", 2, 710, 860), ("PAUSED", 1, 0, 70)], ("EXPIRED", "PAUSED")),
        ({}, [("FAILED", 1, None, 10), ("RETRYING", 1, None, 11), ("CANCELLED", 1, None, 13)], ("VIOLATED", "FAILED")),
    ],
    ids=["failure-stands", "overran-before-retry", "paused-beyond-latency", "retry-shares-its-number"],
)
def test_an_open_job_keeps_the_attempt_that_decides_it(limits, reports, expected):
    part = LongPartition({"settle": "30s", "limits": limits})
    saved = State.restore(part.genesis, list(part.state.items()), part.state.index)
    known = len(part.entries)
    part.wait(reports[0][-1] * SECOND + 1)
    for fields in reports:
        part.event(**report(*fields))
    real = part.state
    rebuilt = rebuild(part, saved, known)

    assert rebuilt.jobs[JOB].phase == real.jobs[JOB].phase
    for state in (real, rebuilt):
        last = entries_after_waiting(Fold(part.genesis, state), part.time)[-1]
        assert (last.get("outcome"), last["phase"]) == expected


def test_a_hung_attempt_expires_after_a_retry_has_made_up_for_an_expiry():
    part = LongPartition({"settle": "none", "deadline": "300s"})
    saved = State.restore(part.genesis, list(part.state.items()), part.state.index)
    known = len(part.entries)
    for fields in (("SKIPPED", 1, 0, 400), ("SUCCEEDED", 2, 401, 411), ("RUNNING", 3, 431, 431)):
        part.wait(START + fields[-1] * SECOND - part.time)
        part.event(**report(*fields))
    assert [entry["outcome"] for entry in part.entries if "outcome" in entry] == ["EXPIRED", "SATISFIED", "SATISFIED"]

    later = entries_after_waiting(Fold(part.genesis, rebuild(part, saved, known)), part.time)

    assert [(entry["outcome"], entry["phase"]) for entry in later] == [("EXPIRED", "RUNNING")]


@pytest.mark.parametrize(("saved_rows", "lost_rows", "outcome"), [("5", "0", "VIOLATED"), ("0", "5", "SATISFIED")])
def test_an_open_job_keeps_the_metrics_of_its_last_entry(saved_rows, lost_rows, outcome):
    part = LongPartition({"settle": "30s", "targetState": {"metrics": {"rows": ">= 1"}}})
    part.event("RUNNING", at=START, metrics={"rows": saved_rows})
    saved = State.restore(part.genesis, list(part.state.items()), part.state.index)
    known = len(part.entries)
    part.wait(10 * SECOND)
    part.event("SUCCEEDED", at=part.time, metrics={"rows": lost_rows})

    later = entries_after_waiting(Fold(part.genesis, rebuild(part, saved, known)), part.time)

    assert later[-1]["outcome"] == outcome


ROWS = {"targetState": {"metrics": {"rows": ">= 1"}}}
ONE_ROW = {"metrics": {"rows": "1"}}


@pytest.mark.parametrize(
    ("spec", "saved_reports", "lost_reports", "later_reports", "outcome"),
    [
        ({}, [], [("SUCCEEDED", 0, 70, {})], [("FAILED", 670, 740, {})], "VIOLATED"),
        ({}, [], [("FAILED", 0, 10, {})], [("SUCCEEDED", 670, 740, {})], "SATISFIED"),
        (
            {"deadline": "300s"},
            [],
            [("FAILED", 0, 10, {}), ("SUCCEEDED", 30, 40, {})],
            [("RUNNING", 85, 85, {})],
            "EXPIRED",
        ),
        ({}, [], [("SUCCEEDED", 0, 70, {"attempt": 1})], [("FAILED", 670, 740, {"attempt": 2})], "VIOLATED"),
        ({"deadline": "300s", "settle": "30s"}, [], [("SUCCEEDED", 0, 400, {})], [], "EXPIRED"),
        (
            ROWS,
            [("FAILED", 0, 10, ONE_ROW | {"attempt": 1})],
            [("RUNNING", 12, 12, {"attempt": 2}), ("SUCCEEDED", 12, 22, {"attempt": 2})],
            [("CANCELLED", 600, 610, {"attempt": 3})],
            "UNPROVEN",
        ),
        (
            ROWS | {"settle": "30s", "limits": {"latency": "500s"}},
            [],
            [
                ("RUNNING", 0, 0, {}),
                ("SUCCEEDED", 0, 10, ONE_ROW),
                ("SUCCEEDED", 412, 562, ONE_ROW),
                ("FAILED", 637, 707, {}),
            ],
            [],
            "VIOLATED",
        ),
    ],
    ids=[
        "unnumbered-retry-fails",
        "unnumbered-retry-succeeds",
        "unnumbered-retry-hangs",
        "numbered-retry-fails",
        "late-ending-was-settling",
        "metric-of-an-earlier-attempt",
        "repeat-fails-after-two-successes",
    ],
)
def test_a_run_ends_as_it_would_have_without_the_loss(spec, saved_reports, lost_reports, later_reports, outcome):
    def receive(part, reports):
        for phase, start_s, at_s, fields in reports:
            part.wait(1)
            part.wait(max(START + at_s * SECOND - part.time, 1))
            part.event(phase, start=START + start_s * SECOND, at=START + at_s * SECOND, **fields)

    for has_loss in (False, True):
        part = LongPartition({"settle": "none"} | spec)
        part.record = partial(Partition.record, part)  # The second implementation does not rebuild a state.
        receive(part, saved_reports)
        saved = State.restore(part.genesis, list(part.state.items()), part.state.index)
        known = len(part.entries)
        receive(part, lost_reports)
        if has_loss:
            part.fold = Fold(part.genesis, rebuild(part, saved, known))
        receive(part, later_reports)
        let_timers_fire(part)

        assert part.last(JOB)["outcome"] == outcome, has_loss
