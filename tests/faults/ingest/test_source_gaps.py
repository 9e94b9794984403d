"""Holes between a source and the input: what stands behind one waits for what is missing, or for a command.

A broker may take a later batch although an earlier one was lost. The fold refuses what is behind the hole, so that the
earlier records do not look like repeats when they come again. A hole that retention made in the source itself can only
be named.
"""

from __future__ import annotations

import json
from collections.abc import Callable

from finality.core.job_key import partition_of
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.group_reader import progress_of
from finality.kafka.client.read_to_end import end_offsets
from support.cases.fault_case import Case
from support.cases.workload import SOURCE, Workload, borg_rows
from support.waiting import until


def test_records_after_a_gap_are_processed_once_all_are_resent(case: Callable[..., Case]) -> None:
    """The input itself shows the hole: rows 40 to 59 never arrived, later ones did, then a new session repeats all."""
    work = Workload(borg_rows(60))
    here = case(log_time="events")
    here.feed(work, range(100), lost=range(40, 60))
    here.feed(work, range(30, len(work.rows)), session=30)
    here.launch("reconciler")
    here.await_outcomes(work)
    dropped = here.judge(work).dropped
    assert dropped == {"repeat": 10, "gap": 40}


def test_rejected_batch_stops_ingest_before_offsets_are_committed(case: Callable[..., Case]) -> None:
    work = Workload(borg_rows(300))
    here = case(log_time="events")
    load = here.raw_load(work, each=1)
    ingest = here.launch("ingest")
    until(
        lambda: here.events() > 30,
        lambda: f"the first input; {ingest}",
        lambda: load.step(limit=200),
    )
    here.set_input("max.message.bytes", 100)
    ingest.assert_exits(3, meanwhile=load.step)
    assert "the broker rejected a record" in ingest.output
    here.set_input("max.message.bytes", 1_179_660)
    load.finish()
    here.launch("ingest")
    here.launch("reconciler")
    here.await_outcomes(work)
    print(f"dropped on the way: {dict(here.judge(work).dropped)}")


def test_retention_gap_is_recorded_in_the_log_and_ingest_resumes(case: Callable[..., Case]) -> None:
    rows = borg_rows(60)
    everything = Workload(rows)
    part = [partition_of(event.job.encode(), 2) for event in everything.events]
    third = len(rows) // 3
    lost = [row for row, place in zip(rows, part, strict=True) if place == 0][part[:third].count(0) :][:20]
    kept = Workload([row for row in rows if row not in lost])
    here = case(log_time="events", fold_version=6)  # Under version 7, the outcomes depend on when the command arrives.
    load = here.raw_load(everything, each=third)
    load.step()
    here.flush()
    topic = here.site.names.raw(SOURCE)
    group = here.site.names.group("ingest")
    ingest = here.launch("ingest")
    ends = end_offsets(here.kafka, topic)
    until(
        lambda: {partition: progress_of(here.kafka, group, topic, partition).committed for partition in ends} == ends,
        lambda: f"all of the first third; {ingest}",
    )
    ingest.stop()
    load.finish()
    here.flush()
    stands = progress_of(here.kafka, group, topic, 0).committed
    here.expire(f"raw.{SOURCE}", 0, stands)
    delete_before(here.kafka, topic, 0, stands + len(lost))
    here.launch("ingest").assert_exits(4)
    for answer in (f"offsets {stands} to {stands + 19} are recorded as lost", "nothing is missing"):
        command = here.finality("sources", "close-gap", SOURCE, "0")
        command.assert_exits(0)
        assert answer in command.output
    here.launch("ingest")
    here.launch("reconciler")
    here.await_outcomes(kept)
    until(
        lambda: all(any(b'"op":"gap"' in (row.value or b"") for row in here.records("log", p)) for p in range(2)),
        "the command in both partitions",
    )
    for report in here.judge(kept).logs:
        named = [json.loads(row.entry) for row in report.attested if b'"op":"gap"' in row.entry]
        assert [(row["since"], row["upto"]) for row in named] == [(stands, stands + 20)], "the loss is in every chain"
