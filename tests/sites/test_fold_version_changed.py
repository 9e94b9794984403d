"""The newest fold version may rule only when the voters of every site can compute it."""

from support.cases.workload import Workload, borg_rows
from support.waiting import until


def test_stopped_standby_blocks_the_switch_of_the_fold_version(sites):
    here = sites(partitions=1, fold_version=2)
    work = Workload(borg_rows(20))
    here.finality("run", "reconciler")
    here.copier()
    here.await_outcomes(work, here.feed_load(work))

    refused = here.finality("site", "fold")
    refused.assert_exits(1)
    assert "the voter r1 at site dr is not running" in refused.output

    def has_switched():
        command = here.finality("site", "fold")
        until(lambda: command.code is not None, lambda: f"the end of {command}")
        return command.code == 0 and "processed by 1 of 1 partition" in command.output

    here.finality("run", "standby", "--site", "dr")
    until(has_switched, "the switch")
    here.judge(work)
