"""What the status and the alerts say while the active site reaches neither the witness nor the other site."""

from unittest.mock import Mock

from finality.core.backing import WITNESS, Grant
from finality.core.errors import DependencyError
from finality.features.self_monitoring.problem_grouping import MonitorProblem, group_findings
from finality.features.self_monitoring.site_roles import check_backing
from finality.site import parties


def test_the_alert_of_the_witness_stays_open_and_the_api_is_not_blamed():
    active = Mock(**{"is_backed.return_value": False, "epoch.return_value": None})
    active.backing.troubles = {"primary": "", "dr": "refused", WITNESS: "refused"}
    found = group_findings([*check_backing(active), MonitorProblem("COMPONENT_STOPPED", "api", "no API")])
    assert {row.name for row in found.values()} == {"SITE_NOT_BACKED", "WITNESS_UNAVAILABLE"}
    assert "finality site back --fenced" in found["outcomes"].text


def test_the_status_gives_the_command_until_a_person_has_backed_the_site(monkeypatch):
    answers = {"primary": Grant("token"), "dr": DependencyError("refused"), WITNESS: DependencyError("refused")}
    monkeypatch.setattr(parties, "read_grants", lambda site: answers)
    assert "nor the witness publishes no outcomes (if the other site is stopped, run:" in parties.readiness_line(Mock())
    answers["primary"] = Grant("token", alone_in=1)
    assert parties.readiness_line(Mock()) == "automatic failover cannot use the Redis of dr or the witness"
