"""Plain topics that retention has taken records of, and dead letters that fill a transaction by themselves."""

from __future__ import annotations

import random
from collections.abc import Callable

from finality.kafka.client.connection import open_admin
from finality.kafka.client.delete_records import delete_before
from finality.kafka.client.read_to_end import last_records
from support.cases.fault_case import Case
from support.cases.plain_topics import await_output_topics, expected_records, read_output_topics
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def take(here: Case, kind: str, before: int) -> None:
    """Do what retention does: remove the records of partition 0 below an offset, -1 = all."""
    delete_before(here.kafka, here.site.names.topic(kind), 0, before)


def test_quiet_topic_keeps_a_tail_and_emptied_topic_stops_the_projector(case: Callable[..., Case]) -> None:
    here = case()
    work = Workload(borg_rows(900))
    load = here.feed_load(work, each=50)
    half = Workload(work.rows[: len(work.rows) * 3 // 4])
    reconciler = here.launch("reconciler", "--lease-ms", "1000")
    first = here.launch("projector")
    until(lambda: load.sent >= len(half.rows), "most of the load", lambda: load.step(len(half.rows)))
    until(
        lambda: read_output_topics(here, 0)["commands"] and read_output_topics(here, 0)["outcomes"],
        "marks in the quiet topic",
    )
    reconciler.stop()
    await_output_topics(here)  # so that no transaction is under way when the projector ends
    first.stop()
    seen = read_output_topics(here, 0)
    assert {row.type for row in seen["commands"]} == {"dev.finality.mark.v1"}
    (mark,) = last_records(here.kafka, here.site.names.topic("commands"), 0, 1, "read_committed")
    take(here, "commands", mark.offset)
    take(here, "outcomes", -1)
    admin = open_admin(here.kafka, "test")  # A site of an earlier release has no reports of the projector's progress.
    next(iter(admin.delete_topics([here.site.names.topic("progress")]).values())).result(60)

    stopped = here.launch("projector")
    stopped.assert_exits(4)
    assert "TAIL_GONE" in stopped.output
    assert "finality setup resume" in stopped.output
    last = str(seen["outcomes"][-1].index)
    here.finality("setup", "resume", "outcomes", "--partition", "0", "--after", last).assert_exits(0)
    again = here.finality("setup", "resume", "outcomes", "--partition", "0", "--after", last)
    again.assert_exits(2)
    assert "the projector resumes automatically" in again.output
    here.launch("projector")
    here.launch("reconciler", "--lease-ms", "1000")
    here.await_outcomes(work, load)
    here.judge(work)
    here.launch("projector")

    def whole(topic: str, known: int) -> bool:
        """What readers saw before and what came after one tail are the projection."""
        rows = seen[topic][:known] + read_output_topics(here, 0)[topic][int(topic == "outcomes") :]
        return [(row.index, row.type, row.entry or row.value) for row in rows] == expected_records(here, 0)[topic]

    until(lambda: whole("outcomes", len(seen["outcomes"])), "every outcome, once")
    until(lambda: whole("commands", len(seen["commands"]) - 1), "every mark, once")


def test_consecutive_large_dead_letters_are_all_published(case: Callable[..., Case]) -> None:
    here = case()
    chance = random.Random(3)
    large = [b"\xff" + chance.randbytes(size) for size in (511_000, 900_000, 511_000, 1_000_000, 10)]
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("ingest")
    projector = here.launch("projector")
    rows = borg_rows(50)
    work = Workload(rows)
    load = here.raw_load(work, rows=[*rows[:20], *large, *rows[20:]])
    here.await_outcomes(work, load)

    def letters() -> list[bytes | None]:
        return sorted([row.value for p in range(2) for row in read_output_topics(here, p)["dead-letters"] if row.entry])

    until(lambda: letters() == sorted(large), lambda: f"letters of {[len(row or b'') for row in letters()]} bytes")

    projector.stop()
    for partition in range(2):
        here.expire("input", partition, here.records("input", partition)[-1].offset)
    here.launch("projector")  # it needs no bytes of letters that are there
    large.append(b"\xff one more")
    here.raw_load(work, rows=large[-1:]).finish()
    until(lambda: letters() == sorted(large), "the letter that came after the input had lost its beginning")
