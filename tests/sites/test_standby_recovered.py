"""A standby flushes the state that it folds from copies, and goes on from it when the copied input is gone."""

from __future__ import annotations

from collections.abc import Callable

from support.cases.fault_case import delete_records
from support.cases.site_case import SiteCase
from support.cases.workload import Workload, borg_rows
from support.waiting import until


def test_standby_recovers_from_its_own_saved_state(sites: Callable[..., SiteCase]) -> None:
    here = sites(digest_every=50)
    work = Workload(borg_rows(400))
    load = here.feed_load(work, each=4)
    here.launch("reconciler")
    here.copier()
    words = ("reconciler", "--site", "dr", "--flush-ms", "0")
    standby = here.launch(*words)
    for partition in range(2):
        until(lambda one=partition: here.marker(one, here.dr), lambda: f"a flush of {standby}", load.step)
    standby.kill()
    for partition in range(2):
        marker = here.marker(partition, here.dr)
        assert marker is not None
        delete_records(here.dr, "input", partition, marker.offset)
    again = here.launch(*words)
    again.wait_for_line("recovered 2 partitions", load.step)
    assert "2 from the state" in again.output
    load.each = 50
    here.await_outcomes(work, load)
    here.judge(work)
