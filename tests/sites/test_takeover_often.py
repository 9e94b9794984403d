"""Takeovers again and again, for those who want numbers: how long nobody leads, and what was not copied."""

from __future__ import annotations

from collections.abc import Callable
from statistics import median, quantiles

import pytest

from finality.settings import load_context
from finality.site.fork import fork_of
from support.cases.running import Running
from support.cases.site_case import SiteCase
from support.cases.workload import Load, Workload, borg_rows
from support.command import finality
from support.waiting import until

pytestmark = pytest.mark.release
TIMES = 20
PARTITIONS = 8


def started(here: SiteCase) -> list[Running]:
    """Both sites; the services of the first one."""
    near = [here.launch("reconciler", "--lease-ms", "1000"), here.launch("ingest")]
    here.copier()
    here.launch("reconciler", "--site", "dr", "--lease-ms", "1000")
    return near


def test_the_new_site_certifies_soon_after_the_command(sites: Callable[..., SiteCase]) -> None:
    times: list[int] = []
    missing: list[int] = []
    for number in range(TIMES):
        here = sites(partitions=PARTITIONS)
        work = Workload(borg_rows(2_000))
        near = started(here)
        load: Load = here.raw_load(work, each=20 + number)
        done = len(work.rows) // 2
        until(
            lambda here=here: not any(row.places[1] == 0 for row in [here.compare("log", 0)]),
            "a copy",
            lambda load=load, done=done: load.step(done),
        )
        load.step(done)
        for service in near:
            service.kill()
        told = here.take_over("--forced", "--fenced", "killed")
        times.append(max(row["serving_ms"] for row in told["partitions"]))
        report, trouble = fork_of(load_context(str(here.config)))
        assert not trouble
        missing.append(report["recovery_point"]["records"])
        here.close()
    slowest = quantiles(times, n=20)[-1]
    print(f"command to first certified entry: p50 {median(times)} ms, p95 {slowest:.0f} ms; not copied: {missing}")


def test_two_switchover_round_trips_under_load(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(20_000))
    started(here)
    load = here.raw_load(work, each=200)
    until(lambda: load.sent > 1_000, "some load", load.step)
    here.take_over("--planned")
    here.finality("run", "copier", "--from", "dr", "--site", "primary")
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")
    for site, other in (("primary", "dr"), ("dr", "primary"), ("primary", "dr")):
        load.step(load.sent + 3_000)
        ready = ("site", "takeover", "--planned", "--to", site, "--dry-run")
        until(
            lambda ready=ready: finality("--config", here.config, *ready, folder=here.folder).code == 0, site, load.step
        )
        tool = here.finality("site", "takeover", "--planned", "--to", site, "--wait", "240")
        tool.assert_exits(0, meanwhile=load.step)
        here.finality("run", "copier", "--from", site, "--site", other)
        here.finality("run", "ingest", *(() if site == "primary" else ("--from", "primary", "--site", "dr")))
    load.finish()
    here.flush()
    here.verify_site(here.site, work)
