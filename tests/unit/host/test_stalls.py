"""The watchdog's rule for stalled stages, on a clock that the test advances."""

import pytest

from finality.core.progress import Work
from finality.features.self_monitoring.problem_grouping import MonitorProblem, group_findings
from finality.host import stalls
from finality.host.stalls import StallWatch
from finality.runtime import stages
from finality.runtime.failure_alerts import Failures
from finality.runtime.stages import Stage

STUCK = [Work("writing outcomes partition 0", 7)]


class Process:
    def __init__(self, monkeypatch):
        self.now = 0.0
        self.timeout_s = 60.0
        self.trouble = ""
        self.rebuilds = []
        self.renewals = []
        self.failures = Failures()
        monkeypatch.setattr(stalls, "STAGES", set())
        monkeypatch.setattr(stalls, "FAILURES", self.failures)
        monkeypatch.setattr(stages, "FAILURES", self.failures)
        monkeypatch.setattr(stalls, "renew_shared_clients", lambda: self.renewals.append(self.now))
        self.watch = StallWatch(lambda: self.timeout_s, lambda origin: self.trouble, lambda: self.now)
        self.use()

    def use(self, **options):
        self.stage = Stage("projector", lambda: self.rebuilds.append(self.now), clock=lambda: self.now, **options)
        stalls.STAGES.clear()
        stalls.STAGES.add(self.stage)

    def run(self, seconds, work, step_s=2):
        """`work` is None while the stage is loading, and so takes no step."""
        for _ in range(seconds // step_s):
            self.now += step_s
            if work is not None:
                self.stage.sample(work if callable(work) else lambda: work)
            self.watch.step()

    def moving(self):
        return [Work(STUCK[0].what, self.now)]

    @property
    def alerts(self):
        return [row.text for row in self.failures.current() if row.name == "COMPONENT_STALLED"]


@pytest.fixture
def process(monkeypatch):
    return Process(monkeypatch)


def test_a_stalled_stage_is_rebuilt_with_a_growing_delay_and_reported_if_that_does_not_help(process):
    process.run(120, STUCK)
    assert process.rebuilds == [62]
    assert process.alerts == []
    process.run(6, STUCK)
    (text,) = process.alerts
    assert "the projector has made no progress in writing outcomes partition 0" in text
    assert "rebuilding it has not helped" in text
    process.run(1_300, STUCK)
    assert process.rebuilds == process.renewals == [62, 184, 426, 908, 1_390]
    assert process.alerts == [text]
    process.run(30, process.moving)
    assert process.alerts == []


def test_a_rebuild_that_helps_raises_no_alert_and_the_next_stall_starts_afresh(process):
    process.run(64, STUCK)
    process.run(70, process.moving)
    process.run(100, STUCK)
    assert process.rebuilds == [62, 196]
    assert process.alerts == []


def test_brief_progress_after_restart_does_not_hide_a_stall(process):
    for _ in range(2):
        process.run(10, process.moving)
        process.run(64, STUCK)
    assert len(process.alerts) == 1


def test_one_stuck_partition_is_a_stall_although_the_others_move(process):
    process.run(64, lambda: [*STUCK, Work("writing outcomes partition 1", process.now)])
    assert process.rebuilds == [62]


@pytest.mark.parametrize("step_s", [2, 200])
def test_a_stage_that_is_idle_or_loading_or_slow_is_left_alone(process, step_s):
    process.run(1_000, [], step_s)
    process.run(1_000, process.moving, step_s)
    process.run(1_000, None, step_s)
    assert process.rebuilds == []
    assert process.renewals == []
    assert process.alerts == []


def test_the_time_in_which_the_process_was_frozen_does_not_count(process):
    process.run(4, STUCK)
    process.run(600, STUCK, step_s=600)
    process.run(20, STUCK)
    assert process.rebuilds == []
    assert process.alerts == []


def test_an_outage_is_reported_as_such_and_the_clients_get_time_to_recover_after_it(process):
    process.trouble = "no answer from kafka:9092 for 8 s"
    process.run(200, STUCK)
    (text,) = process.alerts
    assert text.endswith("a new connection fails too: no answer from kafka:9092 for 8 s")
    process.trouble = ""
    process.run(30, STUCK)
    assert process.rebuilds == []
    process.run(30, STUCK)
    assert len(process.rebuilds) == 1


def test_a_stage_that_backs_off_gets_only_new_shared_clients_and_is_reported_with_its_reason(process):
    process.run(190, [Work("writing the votes", 0, "Redis refused the connection")])
    assert process.rebuilds == []
    assert process.renewals == [62, 182]
    assert process.alerts[0].endswith(": Redis refused the connection")


def test_a_stage_that_waits_for_a_failed_part_adds_no_alert(process):
    process.failures.report("COMPONENT_FAILED", "index", "the job index cannot be written: the disk is full")
    process.run(400, [Work("its work", 0, "the job index cannot be written: the disk is full")])
    assert process.alerts == []


def test_a_former_site_that_is_lost_raises_no_alert(process):
    process.use(origin="primary", origin_may_be_lost=True)
    process.trouble = "no answer"
    process.run(1_000, STUCK)
    assert process.rebuilds == []
    assert process.alerts == []


def test_voters_are_rebuilt_in_turn(process):
    process.use(turn=2)
    process.run(200, STUCK)
    assert process.rebuilds == [182]


def test_a_disabled_watchdog_rebuilds_nothing_but_the_stall_is_still_reported(process):
    process.timeout_s = 0
    process.run(190, STUCK)
    assert process.rebuilds == []
    assert process.renewals == []
    assert len(process.alerts) == 1


def test_a_step_that_hangs_again_after_an_interruption_is_reported(process):
    process.stage.count_rebuild()
    process.stage.stuck_s = 60
    process.run(2, None)
    assert "finishing a step" in process.alerts[0]


def test_an_outage_with_its_own_alert_explains_the_stages_that_wait_for_it():
    stalled = [MonitorProblem("COMPONENT_STALLED", name, "") for name in ("copier", "projector")]

    def groups(*others):
        return {group.removeprefix("component/") for group in group_findings([*stalled, *others])}

    assert groups() == {"copier", "projector"}
    assert groups(MonitorProblem("SITE_SILENT", "primary", "")) == {"projector", "site/primary"}
    assert groups(MonitorProblem("STALLED", "r1", "start r2 (VOTERS)")) == {"copier", "projector", "outcomes"}
    assert groups(MonitorProblem("KAFKA_UNREACHABLE", "", "")) == {"outcomes"}


def test_an_outage_that_interrupts_a_step_leaves_no_alert_behind(process):
    process.trouble = "no answer"
    process.stage.count_rebuild()
    process.run(100, STUCK)
    assert process.alerts == []
    process.stage.count_rebuild()
    process.run(190, STUCK)
    process.stage.count_rebuild()
    assert len(process.alerts) == 1
    process.run(4, process.moving)
    assert process.alerts == []


def test_a_failed_index_explains_the_lost_probe():
    findings = [MonitorProblem("PROBE_LOST", "", ""), MonitorProblem("COMPONENT_FAILED", "index", "")]
    assert list(group_findings(findings)) == ["component/index"]
    assert list(group_findings(findings[:1])) == ["outcomes"]


def test_the_alert_quotes_the_error_of_a_stage_whose_work_is_stalled_too(process):
    process.run(130, [*STUCK, Work("its work", 0, "the brokers reject its records")])
    assert process.alerts[0].endswith(": the brokers reject its records")
