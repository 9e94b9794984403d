"""Two projectors at once, and records that nobody could decode, as a foreign consumer of the plain topics sees them."""

from __future__ import annotations

import json
from collections.abc import Callable

from support.cases.fault_case import Case
from support.cases.plain_topics import await_output_topics, read_output_topics
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def test_two_projectors_at_once_write_everything_once(case: Callable[..., Case]) -> None:
    here = case()
    work = Workload(borg_rows(300))
    here.launch("reconciler", "--lease-ms", "1000")
    load = here.feed_load(work, each=20)
    for _ in range(2):
        here.launch("projector")
    here.await_outcomes(work, load)
    here.judge(work)
    here.launch("projector")
    await_output_topics(here)


def test_dead_letters_keep_their_bytes_and_other_records_are_processed(case: Callable[..., Case]) -> None:
    here = case()
    rows = borg_rows(50)
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("ingest")
    here.launch("projector")
    work = Workload(rows)
    bad = [b"not,a,row", b"\xff\xfe broken"]
    load = here.raw_load(work, rows=[*rows[:20], *bad, *rows[20:]])
    here.await_outcomes(work, load)

    def letters() -> list[bytes | None]:
        found = [row for p in range(2) for row in read_output_topics(here, p)["dead-letters"] if "mark" not in row.type]
        assert all(json.loads(row.entry)["code"] for row in found)
        return sorted([row.value or b"" for row in found])

    until(lambda: letters() == sorted(bad), lambda: f"dead letters are {letters()}", timeout_s=90)
