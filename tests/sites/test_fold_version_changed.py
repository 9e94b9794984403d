"""Another fold version may rule only when the voters of every site can compute it."""

from __future__ import annotations

from collections.abc import Callable

from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def test_stopped_standby_blocks_a_fold_version_change(sites: Callable[..., SiteCase]) -> None:
    here = sites(partitions=1, fold_version=2)

    def told(code: int, words: str) -> Callable[[], bool]:
        """Asked again, since a busy machine may take a voter for dead."""

        def ended() -> bool:
            command = here.finality("site", "fold", "3")
            until(lambda: command.code is not None, lambda: f"the end of {command}")
            return command.code == code and words in command.output

        return ended

    work = Workload(borg_rows(20))
    here.launch("reconciler").wait_for_line("ready")
    here.copier()
    here.await_outcomes(work, here.feed_load(work))
    until(told(1, "at site dr are not running a release that supports version 3: r1"), "the standby to be missed")
    here.launch("reconciler", "--site", "dr").wait_for_line("ready")
    until(told(0, "processed by 1 of 1 partition"), "the version to be taken")
    here.judge(work)
