"""A state that is rebuilt from a saved state and the certified entries agrees with the one that was lost."""

from __future__ import annotations

import json
import random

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
from finality.core.records import COMMAND, KIND
from finality.verify.refolded_state import RefoldedState
from support.histories.attempted_runs import let_timers_fire
from support.histories.drawn import HistoryOptions, build
from support.histories.long_partition import SECOND, START
from support.histories.lost_input import LosingPartition
from support.histories.small_partition import JOB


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
    part = LosingPartition({"settle": "10s"})
    part.event("SUCCEEDED", attempt=1, at=START)
    part.wait(1)
    part.wait(20 * SECOND)
    part.save()
    (lost,) = part.event("FAILED", attempt=2, at=part.time)

    part.lose_input()

    part.wait(1)
    part.wait(10 * SECOND)
    assert lost["outcome"] == "SATISFIED"
    assert part.entries[-1]["outcome"] == "VIOLATED"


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
@pytest.mark.parametrize("has_loss", [False, True])
def test_an_open_job_keeps_the_attempt_that_decides_it(limits, reports, expected, has_loss):
    part = LosingPartition({"settle": "30s", "limits": limits})
    part.wait(reports[0][-1] * SECOND + 1)
    for fields in reports:
        part.event(**report(*fields))
    phase = part.state.jobs[JOB].phase

    if has_loss:
        part.lose_input()

    assert part.state.jobs[JOB].phase == phase
    let_timers_fire(part)
    assert (part.last(JOB).get("outcome"), part.last(JOB)["phase"]) == expected


def test_a_hung_attempt_expires_after_a_retry_has_made_up_for_an_expiry():
    part = LosingPartition({"settle": "none", "deadline": "300s"})
    for fields in (("SKIPPED", 1, 0, 400), ("SUCCEEDED", 2, 401, 411), ("RUNNING", 3, 431, 431)):
        part.wait(START + fields[-1] * SECOND - part.time)
        part.event(**report(*fields))
    assert [entry["outcome"] for entry in part.entries if "outcome" in entry] == ["EXPIRED", "SATISFIED", "SATISFIED"]

    part.lose_input()
    let_timers_fire(part)

    later = [(entry["outcome"], entry["phase"]) for entry in part.entries if "outcome" in entry][3:]
    assert later == [("EXPIRED", "RUNNING")]


@pytest.mark.parametrize(("saved_rows", "lost_rows", "outcome"), [("5", "0", "VIOLATED"), ("0", "5", "UNPROVEN")])
def test_an_open_job_keeps_the_metrics_of_its_last_entry(saved_rows, lost_rows, outcome):
    part = LosingPartition({"settle": "30s", "targetState": {"metrics": {"rows": ">= 1"}}})
    part.event("RUNNING", at=START, metrics={"rows": saved_rows})
    part.save()
    part.wait(10 * SECOND)
    part.event("SUCCEEDED", at=part.time, metrics={"rows": lost_rows})

    part.lose_input()
    let_timers_fire(part)

    assert (part.last(JOB)["outcome"], part.last(JOB)["actual"]["metrics.rows"]) == (outcome, lost_rows)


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
        part = LosingPartition({"settle": "none"} | spec)
        receive(part, saved_reports)
        part.save()
        receive(part, lost_reports)
        if has_loss:
            part.lose_input()
        receive(part, later_reports)
        let_timers_fire(part)

        assert part.last(JOB)["outcome"] == outcome, has_loss


@pytest.mark.parametrize(("fold", "outcome"), [(6, "EXPIRED"), (7, "UNPROVEN")])
def test_a_late_success_that_was_settling_is_not_satisfied(fold, outcome):
    part = LosingPartition({"deadline": "300s", "settle": "30s"}, fold=fold)
    part.wait(400 * SECOND)
    part.event("SUCCEEDED", start=START, at=part.time)

    part.lose_input()
    let_timers_fire(part)

    assert part.last(JOB)["outcome"] == outcome
