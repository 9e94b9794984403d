"""Real plugin processes: the installed example, and plugins that raise, crash and hang."""

import json
from pathlib import Path

import pytest

from finality.core.errors import Rejected
from finality.features.alerts.service import Alerting
from finality.options import AlertOptions, PluginOptions, ReceiverOptions
from finality.plugins.process_pool import ManagedPlugin
from finality.plugins.registry import PLUGINS
from finality.sources.base import SourceSettings
from finality.sources.registry import source_by_name
from support.api.alert_case import MINUTE, AlertCase, problem
from support.api.order_case import ExecutorCase, action_of, enqueue_request
from support.command import finality
from support.systems.installed_plugins import plugin_folder
from support.waiting import until

pytestmark = pytest.mark.slow


@pytest.fixture
def lines(monkeypatch):
    found = []
    monkeypatch.syspath_prepend(plugin_folder())
    monkeypatch.setattr(PLUGINS, "report", lambda event, text, *more, **values: found.append(text))
    yield found
    PLUGINS.close()


def use(kind, name="", **settings):
    name = name or f"troubled-{kind}"
    PLUGINS.configure(PLUGINS.prepare({name: PluginOptions(kind, timeout="2s", settings=settings)}))
    return PLUGINS.current[name]


def mapped(**record):
    source = source_by_name("troubled-source", SourceSettings(tenant="acme"))
    try:
        return source.map(json.dumps({"id": "1", **record}).encode(), ()).events[0]
    except Rejected as error:
        return str(error)


def test_the_example_source_works_in_sources_check(tmp_path):
    (tmp_path / "f.toml").write_text('[plugins.backups]\nkind = "source"\n')
    (tmp_path / "in").write_text('{"backup": "db/17", "status": "ok", "bytes": 500}\n[]\n')
    words = ("--config", "f.toml", "sources", "check", "--source", "backups", "in", "--json")
    found = finality(*words, folder=tmp_path, PYTHONPATH=str(plugin_folder())).document
    assert [(row["key"], row["phase"]) for row in found["jobs"]] == [
        ("default/backups/default/run/db%2F17", "SUCCEEDED")
    ]
    assert found["rejections"] == {"PLUGIN_REJECTED": 1}


@pytest.mark.parametrize(
    ("record", "text"),
    [
        ({"mode": "raise"}, "PLUGIN_FAILED: plugin troubled-source: RuntimeError at troubled.py:8: broken with ***"),
        ({"mode": "crash"}, "PLUGIN_FAILED: plugin troubled-source: its process ended with status 7"),
        ({"mode": "spin"}, "PLUGIN_UNAVAILABLE: plugin troubled-source: map() did not return within 2 s"),
        ({"mode": "block"}, "PLUGIN_UNAVAILABLE: plugin troubled-source: map() did not return within 2 s"),
        ({"attempt": "two"}, "PLUGIN_FAILED: plugin troubled-source returned an invalid event"),
        ({"phase": "FINE"}, "BAD_EVENT"),
    ],
)
def test_a_failure_concerns_one_record_and_names_the_plugin(lines, record, text):
    use("source", token="s3cret")
    assert mapped(**record).startswith(text)
    assert ("in act <" in "".join(lines)) == ("UNAVAILABLE" in text)
    event = mapped(id="../" + "x" * 100, metrics={"rows": 100, "ratio": 0.25}, message="y" * 200_000)
    assert event.job.partition("/")[0] == "acme"
    assert event.metrics == {"rows": "100", "ratio": "0.25"}
    assert "s3cret" not in "".join(lines)


def test_a_plugin_that_keeps_crashing_is_paused_and_then_tried_again(lines):
    now = [0.0]
    plugin = ManagedPlugin("troubled-target", PluginOptions("target"), PLUGINS.report, lambda: now[0])

    def run(mode):
        return plugin.call("run", id="1", job="j", action="a", attempt=1, arguments={"mode": mode}).result

    assert [run(mode) for mode in ("crash", "", "crash", "crash", "")] == [
        "failed",
        "ok",
        "failed",
        "failed",
        "skipped",
    ]
    assert plugin.metrics()[0].value == 0
    now[0] += 31
    assert run("") == "ok"
    assert plugin.metrics()[0].value == 1
    plugin.drain()


def test_the_previous_plugin_maps_what_the_new_one_cannot_and_is_drained_afterwards(lines, tmp_path):
    assert use("source", drained=str(tmp_path / "drained")).start() == ""
    new = use("source", call="raise")
    assert mapped().phase == "SUCCEEDED"
    assert new.regressions == 1
    assert not (tmp_path / "drained").exists()
    PLUGINS.settle()
    assert (tmp_path / "drained").exists()
    assert mapped().startswith("PLUGIN_FAILED")


@pytest.mark.parametrize(
    ("mode", "idempotent", "line"),
    [
        ("fine", False, "done; hello"),
        ("reject", False, "failed; plugin troubled-target: not this one"),
        ("raise", False, "in doubt; plugin troubled-target: RuntimeError"),
        ("raise", True, "action rerun: plugin troubled-target: RuntimeError"),
        ("retry", False, "action rerun: plugin troubled-target: not now"),
    ],
)
def test_a_request_is_repeated_only_if_that_is_safe(lines, mode, idempotent, line):
    use("target")
    call = {"name": "troubled-target", "arguments": {"mode": mode, "text": "hello"}, "idempotent": idempotent}
    case = ExecutorCase(action_of(f"plugin: {json.dumps(call)}"))
    enqueue_request(case, 1)
    executor = case.begin()
    until(lambda: line in "".join(case.lines), lambda: str(case.lines), executor.step)
    assert ("in doubt" in "".join(case.lines)) == line.startswith("in doubt")
    case.close()


def test_a_reload_waits_for_running_requests_and_starts_no_new_one(tmp_path):
    script = f"while [ ! -e {tmp_path}/go ]; do sleep 0.05; done"
    case = ExecutorCase(action_of(f"command: {json.dumps({'run': ['/bin/sh', '-c', script]})}"), commands=("/bin/sh",))
    first = enqueue_request(case, 1)
    executor = case.begin()
    executor.step()
    enqueue_request(case, 2)
    assert not executor.wind_down()
    (tmp_path / "go").touch()
    until(executor.wind_down, "the running request")
    assert case.results == [(first, True)]
    case.close()


def test_an_alert_waits_while_its_plugin_fails_and_is_delivered_once(lines, tmp_path):
    case = AlertCase()
    case.alerting.close()
    receivers = {"book": ReceiverOptions("plugin", plugin="logbook")}
    case.alerting = Alerting(AlertOptions(receivers=receivers), case.kept, case)
    path = tmp_path / "later" / "alerts"
    use("receiver", "logbook", path=str(path))
    case.alerting.broken(problem(1, case.now))
    case.run(6_000)
    assert "plugin logbook failed: FileNotFoundError" in lines[0]
    path.parent.mkdir()
    case.run(MINUTE, 10_000)
    (alert,) = map(json.loads, Path(path).read_text().splitlines())
    assert alert["type"] == "finality.alert.opened"
    assert alert["data"]["contract"] == "nightly"
    assert alert["id"][-2:] == "-1"
    case.close()
