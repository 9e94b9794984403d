"""The checks that read a site's Kafka. Each raises `DependencyError` while that is unreachable."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from finality.core.alerts import FAILURE_NAMES, Failure
from finality.core.log.ticks import COLLECTOR, EVERY_SOURCE, VALIDATOR
from finality.core.notes import Notes
from finality.features.self_monitoring.monitor_liveness import stopped
from finality.features.self_monitoring.problem_grouping import Finding
from finality.kafka.alerts_topic import read_alerts
from finality.kafka.client.read_to_end import end_offsets, offsets_at, read_to_end
from finality.runtime.collector_lag import expected_collectors
from finality.settings import Context
from finality.site.changes.process_reports import current_reports, missing_components
from finality.site.collector_positions import position_in
from finality.site.input_ticks import first_tick
from finality.site.open_site import OpenSite

__all__ = ["check_collectors", "check_log_time", "check_processes", "failure_findings"]

_RECENT_MS = 45_000
_TAIL = 3


def check_log_time(site: OpenSite, now: int) -> Iterator[Finding]:
    """Check that every partition of the active site gets clock ticks, and report the sources that are behind."""
    if site.genesis.parameters.log_time != "ticks":
        return
    topic, partitions = site.names.topic("input"), range(site.genesis.partitions)
    starts, ends = offsets_at(site.kafka, topic, partitions, now - _RECENT_MS), end_offsets(site.kafka, topic)
    ticks = [
        first_tick(site, one, max(starts[one], ends[one] - _TAIL), ends[one])
        or first_tick(site, one, starts[one], ends[one])
        for one in partitions
    ]
    if not all(ticks):
        text = "log time has stopped, so late and missing runs go unnoticed; check Redis, the voters and ingest"
        yield Finding("LOG_TIME_HELD", "", text)
    is_intake_down = any(until == tick.at for tick in ticks if tick for _, until in tick.gaps)
    components = {VALIDATOR: "validator"} | ({EVERY_SOURCE: "api"} if is_intake_down else {})
    scopes = {scope for tick in ticks if tick for scope in tick.behind if not scope.startswith(COLLECTOR)}
    if is_intake_down:  # Jobs then wait for the validator too, even while it is working.
        scopes.discard(VALIDATOR)
    for scope in scopes:
        name = "every source" if scope == EVERY_SOURCE else scope
        text = f"the reports of {name} are behind, so its late and missing runs go unnoticed; check the log of ingest"
        yield stopped(components[scope]) if scope in components else Finding("SOURCE_BEHIND", scope, text)


def check_collectors(context: Context, notes: Notes, now: int) -> Iterator[Finding]:
    """Report the collectors that have stopped.

    Such a collector delays its jobs' deadlines, and cannot raise an alert.
    """
    for name, expected in expected_collectors(context).items():
        position = position_in(notes, name, now * 10**6)
        if position is not None and now - max(position.saved, position.ahead_saved) > expected.max_lag:
            text = f"collector {name} has stopped reading, so its late and missing runs go unnoticed; check its process"
            yield Finding("COLLECTOR_BEHIND", f"collector:{name}", text)


def check_processes(site: OpenSite, expects_executor: bool, now: int) -> Iterator[Finding]:
    """Yield the problems that other processes report.

    The API may read these topics, but a validator with its own login may not.
    """
    for told in read_alerts(site.kafka, site.names).values():
        if told.open:
            yield Finding(told.alert.name, told.alert.replica, told.alert.text.removeprefix(f"{told.alert.name}: "))
    start = offsets_at(site.kafka, site.names.processes, (0,), now - _RECENT_MS)[0]
    values = (row.value for row in read_to_end(site.kafka, site.names.processes, 0, start))
    reports = [row for row in current_reports(values, now) if row.site == site.name]
    yield from failure_findings(failure for report in reports for failure in report.failures)
    if expects_executor and "executor" in missing_components(reports):
        yield stopped("executor")


def failure_findings(failures: Iterable[Failure]) -> list[Finding]:
    """Convert component failures to monitoring problems.

    A monitor's own alerts are left out, or they would never clear.
    """
    return [Finding(row.name, row.subject, row.text) for row in failures if row.name in FAILURE_NAMES]
