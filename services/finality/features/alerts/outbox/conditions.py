"""The rules for alerts on ongoing conditions, such as DRIFT, and for system alerts. Times are ms UTC.

Such an alert has no miss records. It lists its jobs itself, and ends when none of them has the condition any more. An
alert that returns within the quiet period keeps its ID, and then ends only after a whole quiet period, so that it
cannot flap.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from finality.clock import NS_PER_MS
from finality.features.alerts.alert_state import (
    KNOWN,
    NAMED_SERIES,
    WORST,
    BrokenJob,
    StoredAlert,
    alert_id,
    described,
    fingerprint,
    ident_of,
    short_name,
)
from finality.features.alerts.outbox.burst_summaries import Bursts
from finality.features.alerts.outbox.merge_budget_alerts import merge_budget, stands_for_others
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.outbox.miss_table import MissTable
from finality.features.alerts.outbox.next_message import GATHER_MS, Backlog, update_at
from finality.features.alerts.outbox.tenant_limits import OpenAlerts
from finality.features.alerts.problem import NOTICES, Problem
from finality.features.series.profile import combined

_RECHECK_MS = 5_000
_CONTRACT_CONDITIONS = ("BUDGET", "PROBE", "AT_RISK")  # They are checked only while the contract is applied.


class Conditions:
    """Opens, updates and ends the outbox's alerts on conditions.

    It shares its tables with the outbox, and passes the key of each alert that an input changes to `mark_changed`.
    """

    def __init__(
        self,
        quiet_ms: int,
        alerts: dict[str, StoredAlert],
        misses: MissTable,
        open_alerts: OpenAlerts,
        bursts: Bursts,
        mark_changed: Callable[[Collection[str]], None],
    ) -> None:
        self._quiet_ms = quiet_ms
        self._alerts = alerts
        self._misses = misses
        self._open = open_alerts
        self._bursts = bursts
        self._mark_changed = mark_changed

    def add(self, problem: Problem, now_ms: int) -> None:
        """Add a job to the alert on its condition. It stays there until `update` removes it."""
        names = (problem.tenant, problem.contract, problem.cause)
        series = problem.series if problem.by_series else ""
        ident = ident_of(*names, series, problem.receivers)
        shared = ident_of(*names, "", problem.receivers)
        is_shared = shared in self._alerts and short_name(problem.job) in self._alerts[shared].jobs
        if is_shared or not self._open.has_room(problem.tenant, ident):
            ident = shared
            series = ""
        alert = self._alerts.get(ident) or StoredAlert(*names, series=series, receivers=problem.receivers)
        was_open = alert.is_open
        if add_job(alert, problem, now_ms, self._quiet_ms):
            self._alerts[ident] = alert
            self._open.update(ident, alert)
            self._mark_changed([ident])
            if series and not was_open:
                self._bursts.opened(ident, alert)

    def update(self, cause: str, change: Callable[[StoredAlert], bool]) -> None:
        """Call `change` on each open alert on the condition `cause`. It returns True if it changed the alert."""
        found = ((ident, one) for ident, one in self._alerts.items() if one.cause == cause and not one.is_summary)
        self._mark_changed([ident for ident, one in found if one.is_open and not one.has_misses and change(one)])

    def close_contracts(self, until: Mapping[tuple[str, str], int], reason: str, now_ms: int) -> None:
        """Close the BUDGET, PROBE and AT_RISK alerts that opened by the cutoff time of their (tenant, contract)."""
        for ident, alert in self._alerts.items():
            is_watched = alert.is_open and alert.cause in _CONTRACT_CONDITIONS
            if is_watched and alert.opened <= until.get((alert.tenant, alert.contract), -1):
                alert.end(now_ms, "closed", reason)
                self._mark_changed([ident])

    def close_budget(self, job: str, reason: str, now_ms: int) -> None:
        """Close the error budget alert that was raised for `job`, because all misses that burn it are dismissed."""
        for ident, alert in self._alerts.items():
            is_own = alert.is_open and alert.cause == "BUDGET" and alert.jobs.keys() == {short_name(job)}
            if is_own and not alert.has_misses and not stands_for_others(alert, self._alerts):
                alert.end(now_ms, "closed", reason)
                self._mark_changed([ident])

    def follow(
        self,
        alert: StoredAlert,
        now_ms: int,
        audience: Callable[[str], tuple[str, ...]],
        add_miss: Callable[[Miss, int], None],
    ) -> int | None:
        """End an open alert if it is over. Otherwise return when to check it again, or None if only an input matters.

        A new budget alert first tries to join an incident, and passes the record that mentions it there to `add_miss`.
        """
        is_new_budget = alert.cause == "BUDGET" and not any(told.open for told in alert.deliveries.values())
        if is_new_budget:
            if miss := merge_budget(alert, self._alerts, self._misses, audience):
                add_miss(miss, now_ms)
            if now_ms - alert.opened < GATHER_MS:  # The outbox may not have read its miss yet.
                return min(now_ms + GATHER_MS // 3, alert.opened + GATHER_MS)
        if not alert.count and stands_for_others(alert, self._alerts):
            return now_ms + _RECHECK_MS
        return None if end_if_due(alert, now_ms, self._quiet_ms) or alert.count else alert.emptied + self._quiet_ms


def add_job(alert: StoredAlert, problem: Problem, now_ms: int, quiet_ms: int) -> bool:
    """Add a job's problem, and open the alert if necessary. Return False if the problem was already known."""
    name = short_name(problem.job)
    if name in alert.jobs or (problem.is_repeat and name in alert.gone):
        return False
    if not alert.is_open:
        alert.open(alert_id(alert, problem.job, now_ms), now_ms, quiet_ms)
    job = described(problem)
    alert.additions += bool(alert.count and job.series) and all(one.series != job.series for one in alert.worst)
    alert.remind = problem.remind_ms
    alert.profile = combined([alert.profile, problem.profile]) if alert.count else problem.profile
    alert.root = job if alert.cause in NOTICES else None
    if len(alert.jobs) < KNOWN:
        alert.jobs[name] = fingerprint(problem)
    else:
        alert.more += 1
    alert.gone.pop(name, None)
    alert.last_added_ms = now_ms
    alert.since = max(alert.since, problem.since // NS_PER_MS)
    alert.most = max(alert.most, alert.count)
    alert.worst = tuple(sorted((*alert.worst, job), key=_newest if alert.series else _badness)[:WORST])
    return True


def remove_job(alert: StoredAlert, job: str, now_ms: int) -> bool:
    """Remove a job that has recovered. Return False if it was not in the alert."""
    name = short_name(job)
    place = alert.jobs.pop(name, None)
    if place is None:
        return False
    alert.record_removed({name: place})
    alert.worst = tuple(row for row in alert.worst if row.job != job)
    if not alert.count:
        alert.emptied = now_ms
    return True


def keep_only(alert: StoredAlert, names: Collection[str], now_ms: int) -> bool:
    """Remove all jobs except those with these short names. Return False if nothing changed."""
    over = {name: place for name, place in alert.jobs.items() if name not in names}
    kept = len(alert.jobs) - len(over)
    more = min(alert.more, len(names) - kept) if kept else 0
    if not over and more == alert.more:
        return False
    alert.record_removed(over)
    alert.jobs = {name: place for name, place in alert.jobs.items() if name in names}
    alert.worst = tuple(row for row in alert.worst if short_name(row.job) in names)
    alert.more = more
    if not alert.count:
        alert.emptied = now_ms
    return True


def set_affected(alert: StoredAlert, series: Collection[str]) -> bool:
    """Record which series cause the condition, and return whether that changed anything."""
    before = (alert.affected, alert.affected_count)
    alert.affected = tuple(sorted(series))[:NAMED_SERIES]
    alert.affected_count = len(series)
    return before != (alert.affected, alert.affected_count)


def end_if_due(alert: StoredAlert, now_ms: int, quiet_ms: int) -> bool:
    """End the alert if it is due to end, and return whether it did."""
    if not alert.is_open or alert.count:
        return False
    if alert.returned and not alert.is_summary and now_ms - alert.emptied < quiet_ms:
        return False
    alert.end(now_ms, "recovered")
    return True


def condition_backlog(alert: StoredAlert, name: str, is_wanted: bool, is_silenced: bool, renewed: int) -> Backlog:
    """Return what a receiver has not been sent yet about an alert on an ongoing condition, such as DRIFT.

    Such an alert is not sent once its condition is over.
    """
    told = alert.deliveries.get(name)
    if is_silenced or not is_wanted or not alert.is_open or alert.summary or name in alert.covered:
        return Backlog(is_silenced=is_silenced)
    if told is not None and told.open:
        has_news = alert.cause == "APPROVAL" and alert.last_added_ms > told.covers
        return Backlog(update_at(told, told.at, is_dependant=False) if has_news else None, alert.last_added_ms)
    if told is not None and (told.how, told.turn) == ("refused", alert.turn) and told.at >= renewed:
        return Backlog()
    if not alert.count and alert.cause != "SYSTEM":
        return Backlog()
    waits = alert.series or alert.is_summary or alert.cause == "BUDGET"
    return Backlog(alert.opened + GATHER_MS if waits else 0, alert.last_added_ms)


def _badness(row: BrokenJob) -> tuple[int, int, str]:
    """Sort key for the worst job first: the most unmet requirements, then the earliest problem."""
    return (-row.lacks, row.since, row.job)


def _newest(row: BrokenJob) -> tuple[int, int, str]:
    """Sort key for the newest job first. Within one series, the latest run matters most."""
    return (-row.since, 0, row.job)
