"""What a receiver refused is sent once more after its settings were reloaded."""

from contextlib import closing
from types import SimpleNamespace

import pytest

from finality.components.reloading.rebuild_components import _failure
from finality.components.reloading.reloader import _changed_receivers
from support.api.alert_case import HOUR, MINUTE, AlertCase, problem
from support.api.team_case import TeamCase
from support.web.alert_receivers import Fault


def test_a_refused_opening_and_a_refused_resolution_are_each_retried_once():
    case = AlertCase("pagerduty")
    server = case.servers["pagerduty"]

    def reload():
        case.now += 1
        case.restart()
        case.alerting.retry_refused({"pagerduty": case.now})
        case.run(MINUTE, 10_000)

    server.faults += [Fault(400), Fault(400)]
    case.alerting.broken(problem(1, case.now))
    case.run(MINUTE, 10_000)
    reload()
    assert server.requests == 2
    assert server.notifications == []
    reload()
    assert [kind for kind, _ in server.notifications] == ["opened"]

    server.faults.append(Fault(400))
    case.alerting.mended("VIOLATED", problem(1, case.now).job)
    case.run(2 * HOUR, 10 * MINUTE)
    assert server.requests == 4
    assert len(server.open) == 1
    reload()
    assert server.requests == 5
    assert server.open == {}
    case.close()


def probe(case):
    validator = SimpleNamespace(trial_error="", labels={"service": "validator"}, metrics=case.alerting)
    return _failure([validator], ["bot"], {}, is_final=True)


@pytest.mark.parametrize("cause", ["VIOLATED", "DRIFT"])
def test_a_rejected_destination_does_not_fail_a_reload_and_is_not_retried(cause):
    with closing(TeamCase()) as case:
        case.notify("load", "#gone")
        case.fail("load", cause)
        case.run(10_000)
        assert (case.slack.requests, probe(case)) == (["chat.postMessage"], "")
        case.restart()
        case.alerting.retry_refused({"bot": case.now})
        case.run(MINUTE, 10_000)
        assert case.slack.requests == ["chat.postMessage"]


def test_a_refusal_by_the_receivers_own_channel_fails_the_probe():
    with closing(TeamCase(recipients=("#gone",))) as case:
        case.fail("load")
        case.run(10_000)
        assert probe(case).startswith("receiver bot does not accept alerts")


@pytest.mark.parametrize(("setting", "changed"), [(("allow", "acme"), []), (("key",), ["bot"]), ((), ["bot"])])
def test_changing_only_the_destinations_does_not_mark_a_receiver_as_changed(setting, changed):
    new = SimpleNamespace(usable=SimpleNamespace(alerts=SimpleNamespace(receivers={"bot": SimpleNamespace(plugin="")})))
    assert _changed_receivers(new, [("alerts", "receivers", "bot", *setting)], {}) == changed
