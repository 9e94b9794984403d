"""What the voters and the copier report while a server or another site is unreachable."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from finality.core.errors import Retry
from finality.core.interfaces import End, NoStepHook
from finality.core.log.control_topic import ControlLog
from finality.core.log.partition_copy import InputTail, LogTail
from finality.core.quorum.replica import Replica
from finality.core.quorum.votes import PartitionView
from finality.core.records import COMMAND, FORCED, GENESIS, KIND, Record
from finality.features.self_monitoring.problem_grouping import MonitorProblem, group_findings
from finality.runtime import other_sites
from finality.workers.copier import Copier, CopierInterfaces, Tails
from finality.workers.reconciler import Reconciler, ReconcilerInterfaces
from finality.workers.reconciler.leader import Identity
from finality.workers.reconciler.raise_alerts import Alarms
from support.histories.logs import DR, PRIMARY, epoch_command, two_sites

SECOND_NS = 10**9


def clock_at(seconds):
    return Mock(**{"monotonic_ns.return_value": seconds * SECOND_NS, "wall_ns.return_value": seconds * SECOND_NS})


def idle_client():
    return Mock(**{"poll.return_value": [], "end.return_value": End(0, 0), "position.return_value": 0})


def warnings_at(monkeypatch, home, *commands):
    """Return the warnings of the active site `home`, which cannot reach the other site."""
    control = ControlLog()
    for record in (Record(0, 0, None, two_sites(3), ((KIND, GENESIS),)), *commands):
        control.read(record)
    monkeypatch.setattr(other_sites, "read_control", lambda *_: control)
    monkeypatch.setattr(other_sites, "reader_warnings", lambda here: [])
    monkeypatch.setattr(other_sites, "open_site", Mock(side_effect=Retry("no broker responds")))
    monkeypatch.setattr(other_sites, "RetentionWatch", lambda look: look)
    sites = dict.fromkeys(("primary", "dr"), SimpleNamespace(fed_by="copier"))
    site = Mock(context=SimpleNamespace(sites=sites), genesis_value=two_sites(3))
    site.name = home.site
    return other_sites.retention_watch_of(site)()


def test_an_unreachable_standby_is_not_a_problem_of_retention(monkeypatch):
    assert warnings_at(monkeypatch, PRIMARY) == [
        "SITE_UNAVAILABLE: dr cannot be read from primary, so it cannot take over: no broker responds"
    ]


def test_the_site_that_was_lost_in_a_failover_is_not_called_a_standby(monkeypatch):
    failover = Record(0, 1, None, epoch_command(2, DR), ((KIND, COMMAND), (FORCED, b"power off")))
    (line,) = warnings_at(monkeypatch, DR, failover)
    assert line.startswith("SITE_UNAVAILABLE: primary cannot be read from dr")
    assert "may be stranded there" in line
    assert "standby" not in line


def test_a_warning_about_retention_does_not_hide_an_unavailable_site(monkeypatch):
    lines = ["RETENTION: ingest", "RETENTION: the projector", *warnings_at(monkeypatch, PRIMARY)]
    alerts = Alarms(Replica(two_sites(), 0, PRIMARY), "p1", 10_000).site_wide(lines)
    assert [(row.name, row.cause, row.text) for row in alerts] == [
        ("RETENTION", "READER", lines[0]),
        ("SITE_UNAVAILABLE", "dr", lines[2]),
    ]


def test_receivers_get_one_alert_for_a_site_that_is_silent_and_unavailable():
    found = [MonitorProblem("SITE_UNAVAILABLE", "p1", "", "dr"), MonitorProblem("SITE_SILENT", "dr", "")]
    assert list(group_findings(found)) == ["site/dr"]


@pytest.mark.parametrize(("views", "alive"), [({0: PartitionView(None, None, {})}, [0]), (None, [])])
def test_the_number_of_live_voters_is_unknown_without_redis(views, alive):
    ledger = Mock(**{"exchange.return_value": views})
    ports = ReconcilerInterfaces(*[idle_client()] * 5, ledger, clock_at(100), NoStepHook())
    loop = Reconciler({0: Replica(two_sites(), 0, PRIMARY)}, Identity("p1", "boot", "", ""), ports)
    loop.step()
    assert [row.value for row in loop.metrics() if row.name == "finality_voters_alive"] == alive


@pytest.mark.parametrize(("silent_s", "lags"), [(2, [0, 0]), (31, [])])
def test_the_replication_lag_is_unknown_once_the_source_has_stopped_responding(silent_s, lags):
    ports = CopierInterfaces(*[idle_client()] * 6, lambda: None, clock_at(silent_s), NoStepHook())
    copier = Copier(PRIMARY, {0: Tails(InputTail(DR), LogTail(DR, Mock()))}, ports)
    assert [row.value for row in copier.metrics() if row.name == "finality_copy_lag_records"] == lags


def test_a_restarted_copier_does_not_count_the_lag_from_its_own_start():
    ports = CopierInterfaces(*[idle_client()] * 6, lambda: None, clock_at(5), NoStepHook())
    copier = Copier(PRIMARY, {0: Tails(InputTail(DR), LogTail(DR, Mock()))}, ports)
    assert [row.value for row in copier.metrics() if row.name == "finality_copy_age_seconds"] == [float("inf")]
