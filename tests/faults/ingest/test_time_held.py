"""Log time is held while a source has old records that ingest has not read, and runs on when it has."""

from __future__ import annotations

import json
import time
from collections.abc import Callable

from finality.core.records import KIND, TICK
from support.cases.fault_case import Case
from support.cases.workload import SOURCE, Workload, borg_rows
from support.waiting import until

BOUND_S = 3


def _ticks(here: Case) -> list[int]:
    """Log times of all ticks in the input, ns."""
    records = [record for partition in range(2) for record in here.records("input", partition)]
    return sorted(int(json.loads(row.value or b"")["at"]) for row in records if dict(row.headers)[KIND] == TICK)


def test_no_tick_overtakes_an_unread_source_record(case: Callable[..., Case]) -> None:
    work = Workload(borg_rows(100))
    here = case(settings=[f"max_source_lag_s = {BOUND_S}"])
    reconciler = here.launch("reconciler")
    until(lambda: len(_ticks(here)) > 4, lambda: f"ticks without any source record; {reconciler}")
    here.raw_load(work).finish()
    here.flush()
    sent = time.time_ns()
    reconciler.wait_for_line(f"log time is HELD: {here.site.names.raw(SOURCE)}, partition ")
    until(lambda: time.time_ns() > sent + 4 * BOUND_S * 10**9, "ticks that must not come")
    assert _ticks(here)[-1] < sent + 3 * BOUND_S * 10**9, "twice the bound, and a moment for a busy machine"
    here.launch("ingest")
    reconciler.wait_for_line("log time has resumed")
    until(lambda: _ticks(here)[-1] > sent + 4 * BOUND_S * 10**9, lambda: f"ticks again; {reconciler}")
    here.await_outcomes(work)
    here.judge(work)
