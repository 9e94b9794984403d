"""What the running processes of a site report about their settings and their failures."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from typing import Any

import msgspec

from finality.core.alerts import COMPONENT_FAILED, COMPONENT_STALLED, Alert, Failure
from finality.core.errors import FinalityError
from finality.core.progress import Delay
from finality.kafka.client.read_to_end import last_records
from finality.site.open_site import OpenSite

EVERY_S = 10.0  # between two reports of a process
_STALE_MS = 45_000
_GRACE_MS = 300_000  # A change takes a while to reach every process.
_RECORDS = 2_000
_STAGE_ALERTS = (COMPONENT_FAILED, COMPONENT_STALLED)
_RUNNING_MS = 20_000  # A process that has missed two reports may have been killed.
_START_S = 15.0  # A healthy stage shows within this time that its work moves.


class ProcessReport(msgspec.Struct, frozen=True):
    """A process's periodic report about its settings and failures.

    `at` is the time of the report and `since` the time at which these settings took effect, both in ms UTC. `sections`
    has the fingerprints from `settings/fingerprints.py`. `reload_error` is why the process cannot use the settings in
    its files, or "". `plugins` has the last error of each enabled plugin, or "". `delays` has the stages that are
    starting or make no progress.
    """

    process: str
    site: str
    at: int
    since: int
    fingerprint: str
    sections: dict[str, str] = {}
    restart_needed: tuple[str, ...] = ()
    reload_error: str = ""
    plugins: dict[str, str] = {}
    has_stopped: bool = False
    failures: tuple[Failure, ...] = ()
    receivers: tuple[str, ...] = ()  # of its validator
    actions: tuple[str, ...] = ()  # of its executor, as TENANT/NAME
    index: str = ""  # the absolute path of its job index
    delays: tuple[Delay, ...] = ()
    fold: int = 0  # the newest fold version that it knows; releases before 2.0 do not report it
    postpones_fold_switch: bool = False
    slot: str = "0/1"  # the partitions that it handles

    @property
    def role(self) -> str:
        """The process's name without its host and process ID, as SERVICE or SERVICE/REPLICA."""
        return self.process.rpartition("@")[0]

    @property
    def voter(self) -> str:
        """The voter that the process runs, or ""."""
        service, _, replica = self.role.partition("/")
        return "" if service == "learner" else replica


def processes_of(site: OpenSite, now_ms: int) -> list[ProcessReport]:
    """The running processes. There are none if the topic is missing or unreadable, as it is after an upgrade."""
    with suppress(FinalityError):
        records = last_records(site.kafka, site.names.processes, 0, _RECORDS)
        return [row for row in current_reports((row.value for row in records), now_ms) if row.site == site.name]
    return []


def reports_once_started(site: OpenSite) -> list[ProcessReport]:
    """The running processes, after a short wait for their stages to start, so that a healthy start is no problem."""
    deadline_s = time.monotonic() + _START_S
    while True:
        reports = processes_of(site, time.time_ns() // 10**6)
        if time.monotonic() >= deadline_s or not any(row.is_starting for one in reports for row in one.delays):
            return reports
        time.sleep(1.0)


def running_voters(reports: Iterable[ProcessReport], now_ms: int) -> set[str]:
    """The voters that have a running process, whether or not they vote."""
    return {row.voter for row in reports if row.voter and now_ms - row.at < _RUNNING_MS}


def stage_problems(reports: Iterable[ProcessReport]) -> list[str]:
    """One line for each stage that is starting or makes no progress, unless a system alert already reports it."""
    return [
        f"the {row.stage} in {report.process} {row.text}"
        for report in reports
        for row in report.delays
        if not any(one.subject == row.stage and one.name in _STAGE_ALERTS for one in report.failures)
    ]


def current_reports(values: Iterable[bytes | None], now_ms: int) -> list[ProcessReport]:
    """The latest report of each process that still reports."""
    latest: dict[str, ProcessReport] = {}
    for value in values:
        with suppress(msgspec.DecodeError):
            report = msgspec.json.decode(value or b"", type=ProcessReport)
            latest[report.process] = report
    return [row for _, row in sorted(latest.items()) if not row.has_stopped and now_ms - row.at < _STALE_MS]


def settings_status(reports: Sequence[ProcessReport], now_ms: int) -> tuple[dict[str, Any], list[str]]:
    """The fields `processes` and `drift` of a site's status, and one line for each problem."""
    groups: dict[str, dict[str, list[ProcessReport]]] = {}
    for report in reports:
        for section, fingerprint in report.sections.items():
            groups.setdefault(section, {}).setdefault(fingerprint, []).append(report)
    drift = []
    problems = []
    for section, variants in sorted(groups.items()):
        if len(variants) < 2:
            continue
        names = {fingerprint: [row.process for row in rows] for fingerprint, rows in variants.items()}
        drift.append({"section": section, "fingerprints": names})
        began = sorted(min(row.since for row in rows) for rows in variants.values())[1]
        if now_ms - began > _GRACE_MS:
            sides = " and ".join(rows[0] + (f" (+{len(rows) - 1})" if rows[1:] else "") for rows in names.values())
            problems.append(f"the settings of {section} differ between {sides}; give them the same file")
    for report in reports:
        if report.reload_error:
            problems.append(f"{report.process} runs on its last good settings: {report.reload_error}")
        problems += [f"plugin {name} fails in {report.process}: {why}" for name, why in report.plugins.items() if why]
    shown = ("process", "fingerprint", "since", "sections", "restart_needed", "reload_error", "plugins")
    processes = [{name: msgspec.to_builtins(getattr(row, name)) for name in shown} for row in reports]
    return {"processes": processes, "drift": drift}, problems


def failure_alerts(reports: Iterable[ProcessReport]) -> list[dict[str, Any]]:
    """The failures of the processes, as further `alerts` of a site's status."""
    return [
        msgspec.to_builtins(Alert(row.name, report.site, report.process, 0, row.subject, f"{row.name}: {row.text}"))
        | {"since": str(row.since * 10**6)}
        for report in reports
        for row in report.failures
    ]


def missing_components(reports: Sequence[ProcessReport]) -> list[str]:
    """Return "validator" or "executor" if no process runs that component, judging by the settings that are in use."""
    used = {section for report in reports for section in report.sections}
    sections = {"validator": "alerts", "executor": "actions"}
    return [name for name, section in sections.items() if reports and section not in used]
