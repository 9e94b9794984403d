"""What a process reports about stages that are starting or make no progress, on a clock that the test advances."""

from contextlib import closing
from types import SimpleNamespace
from unittest.mock import Mock

import msgspec
import pytest

from finality.components.launch import Launch
from finality.components.reloading import process_status_reports
from finality.core.alerts import COMPONENT_STALLED, Failure
from finality.core.errors import UsageError
from finality.core.interfaces import SinkReport
from finality.core.progress import Work
from finality.core.sink_buffer import Transfer
from finality.runtime.stages import Stage
from finality.settings import Context
from finality.settings.flattened import flatten
from finality.site.changes.process_reports import current_reports, running_voters, stage_problems


class Process:
    """A process with a projector that writes one output partition."""

    def __init__(self, monkeypatch, **options):
        self.now = 0.0
        self.stage = Stage("projector", lambda: None, clock=lambda: self.now, **options)
        self.stage.open(is_starting=True)
        self.close = self.stage.close
        self.sink = Mock(**{"poll.return_value": []})
        self.link = Transfer("outcomes partition 0", self.sink, 10)
        monkeypatch.setattr(process_status_reports, "STAGES", {self.stage})
        monkeypatch.setattr(process_status_reports, "needed_plugins", lambda good: {})
        good = SimpleNamespace(context=Context({}), flat=flatten(Context({})), selected=(), since=0.0)
        reloader = SimpleNamespace(good=good, restart_needed=(), error="", action_names=tuple)
        shared = SimpleNamespace(site="primary", index_path="")
        self.reports = process_status_reports.Reports(reloader, Launch(shared), "serve/r1")

    def run(self, seconds, work=None):
        for _ in range(seconds // 2):
            self.now += 2
            self.stage.sample(work or self.link.work)

    def queue(self, index):
        self.link.put(SimpleNamespace(place=index, value=b""))

    def confirm(self, index):
        self.sink.poll.side_effect = [[SinkReport(index, self.link.tail < 0)]]
        self.link.poll()

    def published(self):
        report = self.reports.report()
        return current_reports([msgspec.json.encode(report)], report.at)

    def problem(self):
        """What the site's status says about the stage, without the name of the process."""
        return "".join(line.split(" ", 4)[4] for line in stage_problems(self.published()))


@pytest.fixture
def process(monkeypatch):
    with closing(Process(monkeypatch)) as process:
        yield process


def test_a_projector_that_can_commit_nothing_after_a_restart_is_never_healthy(process):
    seen = [process.problem()]
    for second in range(0, 240, 2):
        if second == 6:
            process.confirm(5)  # The sink opens.
            process.queue(6)
        process.run(2)
        seen.append(process.problem())
    assert list(dict.fromkeys(seen)) == [
        "is still starting",
        "has made no progress in opening outcomes partition 0 since it started; read its log",
        "has made no progress in writing outcomes partition 0 since it started; read its log",
        "has made no progress in writing outcomes partition 0 for over 30 s; read its log",
    ]
    process.confirm(6)
    process.run(2)
    assert process.problem() == ""


def test_the_first_write_gets_no_grace_period_although_the_projector_started_idle(process):
    process.confirm(5)
    process.run(60)
    assert process.problem() == ""
    process.queue(6)
    process.run(4)
    assert "since it started" in process.problem()


def test_a_slow_stage_under_steady_load_is_healthy_until_it_stops(process):
    process.confirm(0)
    process.queue(1)
    process.run(2)
    for index in range(1, 20):
        process.queue(index + 1)
        process.confirm(index)
        process.run(20)
        assert process.problem() == ""
    process.run(12)
    assert "for over 30 s" in process.problem()


def test_a_rebuild_by_the_watchdog_does_not_make_a_stage_healthy(process):
    process.confirm(5)
    process.run(60)
    process.stage.count_rebuild()
    assert process.problem() == "is still starting"


def test_a_stage_that_waits_gives_the_reason(process):
    process.run(40, lambda: [Work("writing the votes", 0, "Redis refused the connection")])
    assert process.problem().endswith("for over 30 s: Redis refused the connection")


def test_a_step_that_does_not_return_is_a_problem(process):
    process.run(2, list)
    process.stage.stuck_s = 30
    assert process.problem() == "is stuck in a step; read its log"


def test_a_stage_with_a_system_alert_is_not_reported_twice(process):
    (report,) = process.published()
    alerted = msgspec.structs.replace(report, failures=(Failure(COMPONENT_STALLED, "projector", "", 0),))
    assert stage_problems([report]) != []
    assert stage_problems([alerted]) == []


def test_ingest_from_a_site_that_may_be_lost_is_no_problem(monkeypatch):
    with closing(Process(monkeypatch, origin="dr", origin_may_be_lost=True)) as process:
        process.run(60)
        assert process.problem() == ""


@pytest.mark.parametrize(("set_up_at_s", "reports_from_s"), [(0, 3), (20, 23), (900, 600)])
def test_a_slow_start_is_reported_once_the_site_is_set_up(process, monkeypatch, set_up_at_s, reports_from_s):
    def sleep(seconds):
        process.now += seconds

    def open_site(context, name):
        if process.now < set_up_at_s:
            raise UsageError("the control topic is missing")

    monkeypatch.setattr(process_status_reports, "time", SimpleNamespace(monotonic=lambda: process.now, sleep=sleep))
    monkeypatch.setattr(process_status_reports, "open_site", open_site)
    process.reports.await_topics(lambda: process.now >= 600)
    assert process.now == pytest.approx(reports_from_s, abs=1)


def test_a_voter_counts_as_running_while_its_process_reports(process):
    (report,) = process.published()
    assert running_voters([report], report.at + 10_000) == {"r1"}
    assert running_voters([report], report.at + 30_000) == set()
    assert running_voters([msgspec.structs.replace(report, process="learner/r1@host:1")], report.at) == set()
