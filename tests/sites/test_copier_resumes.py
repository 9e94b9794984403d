"""A copier that begins again where retention took the beginning of the copy: the flushed state says what counts."""

from __future__ import annotations

from collections.abc import Callable

from support.cases.fault_case import delete_records
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def test_copier_resumes_after_the_head_of_the_copy_expires(sites: Callable[..., SiteCase]) -> None:
    here = sites(digest_every=50)
    work = Workload(borg_rows(400))
    load = here.feed_load(work, each=4)
    here.launch("reconciler", "--lease-ms", "1000")
    standby = here.launch("reconciler", "--site", "dr")
    copier = here.copier()

    def flushed() -> bool:
        return all((found := here.marker(one, here.dr)) is not None and found.position >= 200 for one in range(2))

    most = len(work.rows) * 2 // 3  # the rest is for the next copier, however long this one and the standby take
    until(flushed, lambda: f"flushes at the second site; {standby}; {copier}", lambda: load.step(most))
    standby.kill()
    copier.kill()
    for partition in range(2):
        found = here.marker(partition, here.dr)
        assert found is not None
        delete_records(here.dr, "input", partition, found.offset)
        delete_records(here.dr, "log", partition, found.block_offset)
    load.each = 50
    here.await_outcomes(work, load)
    here.judge(work)
    again = here.copier()
    for one in range(2):
        until(lambda: here.tips(here.dr, one) == here.tips(here.site, one), lambda: f"the copy; {again}")  # noqa: B023
