"""A watcher takes over by itself, once the site that leads is gone for long enough and everybody agrees."""

from __future__ import annotations

from collections.abc import Callable

from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows


def test_watcher_fails_over_when_the_site_is_down_and_the_witness_agrees(sites: Callable[..., SiteCase]) -> None:
    here = sites()
    work = Workload(borg_rows(300))
    near = [here.launch("reconciler", "--lease-ms", "1000"), here.launch("ingest")]
    here.copier()
    here.launch("reconciler", "--site", "dr", "--lease-ms", "1000")
    here.finality("run", "ingest", "--from", "primary", "--site", "dr")  # stands by
    load = here.raw_load(work, each=5)
    load.step(len(work.rows) // 2)

    unfenced = here.finality("site", "watch")
    unfenced.assert_exits(2)
    assert "--fence" in unfenced.output
    assert "--accept-fork" in unfenced.output

    word = here.folder / "it is gone"
    fenced = here.folder / "fenced"
    witness = f"test -e '{word}'"
    fence = f"touch '{fenced}'"
    watcher = here.finality("site", "watch", "--after", "10", "--witness", witness, "--fence", fence)
    watcher.wait_for_line("primary is active and reachable", meanwhile=load.step)
    for service in near:
        service.kill()
    watcher.wait_for_line("primary is down: no voter is running there")
    watcher.wait_for_line("no failover: the witness test -e")
    assert not fenced.exists()
    word.touch()
    watcher.assert_exits(0)
    assert fenced.exists()
    load.finish()
    here.flush()
    here.verify_site(here.dr, work)
