"""Ingest writes at the active site only: a command that makes another one active ends it for good."""

from __future__ import annotations

from collections.abc import Callable

from finality.core.log.commands import CommandRecord
from finality.kafka.client.read_to_end import end_offsets
from finality.kafka.send_command import append_command
from support.cases.fault_case import Case
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def test_ingest_exits_when_another_site_becomes_active(case: Callable[..., Case]) -> None:
    work = Workload(borg_rows(40))
    here = case(log_time="events")
    load = here.raw_load(work)
    topic = here.site.names.topic("input")
    ingest = here.launch("ingest")
    until(
        lambda: any(end > 1 for end in end_offsets(here.kafka, topic).values()),  # behind genesis
        lambda: f"the first input; {ingest}",
        lambda: load.step(len(work.rows) // 2),  # the others come when the site is not active any more
    )
    append_command(
        here.kafka,
        here.site.names,
        lambda epoch, number: CommandRecord(epoch=epoch + 1, number=0, op="epoch", site="dr", generation=1),
    )
    ingest.assert_exits(5)
    assert "site primary (topic generation 1) is not active, dr is" in ingest.output
    written = end_offsets(here.kafka, topic)
    load.finish()
    here.flush()
    here.launch("ingest").assert_exits(5)
    assert end_offsets(here.kafka, topic) == written
