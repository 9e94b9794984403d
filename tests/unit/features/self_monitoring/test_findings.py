"""What the monitors conclude from process reports, how they limit a storm, and the heartbeat's setting."""

import pytest

from finality.core.alerts import Failure
from finality.core.errors import UsageError
from finality.features.self_monitoring.monitor import failure_findings
from finality.features.self_monitoring.problem_grouping import MonitorProblem, group_findings
from finality.runtime.log_lines import secrets_of
from finality.settings import load_context
from finality.settings.fingerprints import sections_of
from finality.settings.flattened import flatten, masked
from finality.site.changes.process_reports import ProcessReport
from finality.site.roles import _stopped_components

URL = "https://monitor.example.com/ping/0123456789"


def configured(folder, text):
    site = '[sites.primary]\nkafka = {"bootstrap.servers" = "kafka:9092"}\nredis = {url = "redis://redis"}\n'
    (folder / "finality.toml").write_text(site + text)
    return load_context(str(folder / "finality.toml"))


def test_an_outage_of_all_partitions_and_many_sources_opens_few_alerts():
    findings = [
        MonitorProblem("LOG_TIME_HELD", "", ""),
        *(MonitorProblem("STALLED", f"r{n % 3}", "Redis") for n in range(48)),
    ]
    groups = group_findings(findings + [MonitorProblem("SOURCE_BEHIND", f"acme/{n}", "") for n in range(100)])
    assert len(groups) == 7
    assert groups["outcomes"].text == "Redis"
    assert "more than 5" in groups["source_behind"].text


def test_a_published_alert_does_not_keep_itself_open():
    failures = [Failure("LOG_TIME_HELD", "", "", 0), Failure("TASK_FAILED", "budgets", "", 0)]
    assert [row.subject for row in failure_findings(failures)] == ["budgets"]


@pytest.mark.parametrize(
    ("running", "age_s", "missing"),
    [
        (["ingest"], 600, ["validator", "executor"]),
        (["api", "validator"], 600, ["executor"]),
        (["validator", "executor"], 600, []),
        (["ingest"], 30, []),
    ],
)
def test_the_status_names_a_needed_component_that_no_process_runs(tmp_path, running, age_s, missing):
    text = f'[alerts.receivers.chat]\nkind = "slack"\nurl = "{URL}"\n[actions]\ncommands = ["/bin/true"]\n'
    context = configured(tmp_path, text)
    reports = [ProcessReport(name, "primary", 0, 0, "", sections_of(flatten(context), [name])) for name in running]
    assert [line.split()[-1].rstrip("'") for line in _stopped_components(context, reports, age_s * 1000)] == missing
    assert _stopped_components(configured(tmp_path, ""), reports, age_s * 1000) == []


def test_the_heartbeat_url_is_a_secret(tmp_path):
    assert URL in secrets_of(configured(tmp_path, f'[alerts]\nheartbeat_url = "{URL}"\n'))
    assert masked(("alerts", "heartbeat_url"), URL) == "https://monitor.example.com/***"


@pytest.mark.parametrize("value", ['"0123456789"', f'"{URL}"\ntargets = ["https://other.example.com"]'])
def test_an_unusable_heartbeat_url_is_rejected_without_being_shown(tmp_path, value):
    with pytest.raises(UsageError, match=r"alerts\.heartbeat_url") as error:
        configured(tmp_path, f"[alerts]\nheartbeat_url = {value}\n")
    assert "0123456789" not in str(error.value)


def test_a_failing_destination_displaces_no_older_one_and_no_receiver():
    destinations = [MonitorProblem("RECEIVER_FAILING", f"#{9 - age}", "", since=age) for age in range(6)]
    groups = group_findings([*destinations, MonitorProblem("RECEIVER_FAILING", "oncall", "")])
    assert sorted(row.subject for row in groups.values()) == ["", "#5", "#6", "#7", "#8", "#9", "oncall"]
