"""The collector component: its role, notes, system alert, routing and settings."""

from __future__ import annotations

import json
import sys
from types import SimpleNamespace

import pytest

from finality.components.collector import check
from finality.core.errors import DependencyError, UsageError
from finality.features.collectors import service
from finality.features.collectors.kafka_output import Routing
from finality.features.collectors.service import Collectors, Connections
from finality.features.collectors.systems import slurm
from finality.features.collectors.systems.base import RawRecord, Window, json_record
from finality.features.collectors.worker import system_of
from finality.options import CollectorOptions
from finality.settings import Context, load_context
from finality.site.collector_positions import Position, position_in
from finality.sources.registry import build
from support.api.kept_notes import InMemoryNotes
from support.systems.polling import NOW, MemoryOutlet
from support.waiting import until
from support.web.raw_servers import response

JENKINS = '[collectors.a]\nkind = "jenkins"\nurl = "https://ci.example.com"\n'


def test_only_the_active_site_polls_and_it_alerts_when_it_is_behind(server, monkeypatch) -> None:
    monkeypatch.setattr(service, "_STEP_S", 0)
    server.reply = lambda request: response(200, b'{"jobs": []}')
    state = SimpleNamespace(epoch=None, now=NOW * 10**9, alerts=[])
    notes = InMemoryNotes()
    outlet = MemoryOutlet()
    alerts = SimpleNamespace(show=lambda opened, sure: setattr(state, "alerts", opened), close=lambda: None)
    connections = Connections("dr", notes, lambda: state.epoch, lambda name: outlet, {"ci": alerts})
    options = CollectorOptions("jenkins", url=server.url, interval="10ms")
    loop = Collectors({"ci": options}, connections, SimpleNamespace(wall_ns=lambda: state.now))

    def saved() -> tuple[int, int] | None:
        position = position_in(notes.read_again(state.now).notes, "ci", state.now)
        return position and (position.epoch, position.until // 1000)

    loop.step()
    assert (server.received, saved(), loop.metrics()) == ([], None, [])
    state.epoch, state.now = 2, state.now + 10**9
    loop.step()
    state.now += 10**9
    until(lambda: saved() == (2, NOW + 2), "a position", loop.step)

    server.reply = lambda request: response(401)
    until(lambda: loop.metrics()[-1].value, "a failed poll", loop.step)
    assert state.alerts == []
    state.now += 601 * 10**9
    loop.step()
    (alert,) = state.alerts
    assert alert.key == "dr/0/COLLECTOR_BEHIND/collector:ci"
    assert alert.cause == "ERROR"
    assert "status 401; check the token" in alert.text
    assert [figure.value for figure in loop.metrics()[:2]] == [601, 1]

    state.epoch = None
    until(lambda: outlet.is_closed, "the worker's end", loop.step)
    assert (state.alerts, saved()) == ([], (2, NOW + 2))
    loop.close()


def configured(tmp_path, tables: str) -> Context:
    file = tmp_path / "finality.toml"
    file.write_text('[sites.primary]\nkafka = {"bootstrap.servers" = "kafka:9092"}\n' + tables)
    return load_context(str(file))


def test_another_tenant_gets_canonical_events_with_the_redaction_of_the_source(tmp_path) -> None:
    tables = '[sources.jenkins]\nredact = {drop_labels = ["branch"]}\n' + JENKINS
    context = configured(tmp_path, tables + JENKINS.replace(".a]", ".b]") + 'tenant = "acme"')
    record = json_record({"build": {"phase": "STARTED", "url": "job/etl/1/", "scm": {"branch": "secret"}}})
    shared, own = (Routing(context, row) for row in context.collectors.values())
    assert shared.source == "jenkins"
    assert shared.route(record) == [(b"default/jenkins/default/build/etl%2F1", record)]
    assert [raw for _, raw in shared.route(RawRecord(b"{}"))] == [RawRecord(b"{}")], "it becomes a dead letter"
    ((_, routed),) = own.route(record)
    event = json.loads(routed.value)
    assert own.source == "canonical"
    assert event["job"] == "acme/jenkins/default/build/etl%2F1"
    assert event.get("labels") is None


@pytest.mark.parametrize(
    ("tables", "message"),
    [
        ("", "has no collector"),
        ('[collectors.a]\nkind = "github"', "watch must list repositories"),
        ('[collectors.a]\nkind = "temporal"', "url must be the server's address"),
        ('[collectors.a]\nkind = "slurm"\nurl = "https://x"', "the kind slurm has no setting url"),
        ('[collectors.a]\nkind = "slurm"\ncommand = ["no-such-sacct"]', "no-such-sacct was not found"),
        (JENKINS + 'interval = "often"', "interval 'often'"),
        (JENKINS + 'interval = "1h"', "max_lag must be longer than interval"),
        (JENKINS + 'token_env = "T"', "set both user and a token"),
        (JENKINS.replace("https", "http") + 'user = "me"\ntoken_env = "T"', "must start with https://"),
        (JENKINS + 'user = "me"\ntoken_env = "NO_SUCH_TOKEN"', "NO_SUCH_TOKEN is empty or not set"),
        (JENKINS + 'user = "me"\ntoken_file = "absent"', "absent cannot be read"),
        (JENKINS + JENKINS.replace(".a]", ".b]").replace("ci.", "ci2."), "give it its own instance"),
    ],
)
def test_an_unusable_collector_is_rejected_at_the_start(tmp_path, tables: str, message: str) -> None:
    with pytest.raises(UsageError, match=message):
        check(configured(tmp_path, tables))


@pytest.mark.parametrize(
    ("program", "message"),
    [
        ("import sys; sys.exit('Connection refused')", "exited with status 1: Connection refused"),
        ("print('Welcome to the cluster')", "did not print the requested columns"),
        ("while True: print('x' * 999)", "printed more than"),
        ("import time; time.sleep(60)", "did not finish within"),
    ],
)
def test_a_failing_sacct_is_never_read_as_an_empty_cluster(monkeypatch, program: str, message: str) -> None:
    monkeypatch.setattr(slurm, "_MAX_BYTES", 100_000)
    monkeypatch.setattr(slurm, "_TIMEOUT_S", 0.01 if "sleep" in program else 60)
    system = slurm.Slurm(CollectorOptions("slurm", command=(sys.executable, "-S", "-c", program)))
    with pytest.raises(DependencyError, match=message):
        list(system.runs(Window(NOW, NOW + 1)))


def test_a_history_that_is_too_long_for_kafka_keeps_its_ending_and_has_no_metrics(server) -> None:
    start = {"workflowExecutionStartedEventAttributes": {"originalExecutionRunId": "r"}}
    kinds = ["WORKFLOW_EXECUTION_STARTED", *["ACTIVITY_TASK_FAILED"] * 12_000, "WORKFLOW_EXECUTION_COMPLETED"]
    history = [{"eventId": str(number), "eventType": f"EVENT_TYPE_{kind}"} for number, kind in enumerate(kinds, 1)]
    history[0] |= start
    listing = {"executions": [{"execution": {"workflowId": "w", "runId": "r"}, "status": "closed"}]}
    documents = {True: {"history": {"events": history}}, False: listing}
    server.reply = lambda request: response(200, json.dumps(documents["/history" in request.target]).encode())
    options = CollectorOptions("temporal", url=server.url)
    (record,) = next(system_of("t", options, lambda seconds, why: None).runs(Window(NOW, NOW + 1))).records()
    ending = build({})["temporal"].map(*record).events[-1]
    assert ending.phase == "SUCCEEDED"
    assert ending.metrics == {}
    assert len(record.value) < 1_000


def test_a_later_position_is_saved_although_the_clock_has_not_moved(monkeypatch) -> None:
    monkeypatch.setattr(service, "_STEP_S", 0)
    poller = SimpleNamespace(position=None)
    notes = InMemoryNotes()
    monkeypatch.setattr(service, "Worker", lambda *given: SimpleNamespace(poller=poller))
    connections = Connections("primary", notes, lambda: 1, lambda name: None, {})
    loop = Collectors({"ci": CollectorOptions("jenkins")}, connections, SimpleNamespace(wall_ns=lambda: NOW * 10**9))
    for until_ms in (1_000, 2_000):
        poller.position = Position(until_ms, 2_000, 1)
        loop.step()
    assert position_in(notes.notes, "ci", NOW * 10**9).until == 2_000
