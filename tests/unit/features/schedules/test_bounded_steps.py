"""A step of the schedule checker ends in time however slow its runs are, and decides no slot before it has them all."""

from finality.features.schedules.contract_schedule import ContractSchedule
from finality.runtime.tasks import STEP_BUDGET_NS
from support.contract_documents import contract

HOURLY = contract({"selector": {"job": "hourly"}, "expect": {"cron": "0 * * * *", "grace": "10m"}}, "hourly")


def test_a_slow_batch_takes_several_steps_and_misses_no_run(site, monkeypatch):
    checker = site.validator(HOURLY)
    site.pass_time(10 * 60, runs=True)
    site.pass_time(60)
    look_up = ContractSchedule.look_up
    looked_up = []

    def slowly(schedule, run):
        looked_up.append(run)
        return look_up(schedule, run)

    monkeypatch.setattr(ContractSchedule, "look_up", slowly)
    site.monotonic_ns = lambda: site.now + len(looked_up) * STEP_BUDGET_NS // 2
    counts = []
    for _ in range(6):
        assert site.missed() in ([], [11])
        is_busy = checker.step() > 0
        counts.append((len(looked_up), is_busy))
    assert counts[:4] == [(2, True), (4, True), (6, True), (8, True)]
    assert site.missed() == [11]
