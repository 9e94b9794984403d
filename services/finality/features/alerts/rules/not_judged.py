"""Builds the NOT_JUDGED notices for scheduled runs whose reports may have been lost in an outage.

A run is removed from its notice when a late report decides it.
"""

from __future__ import annotations

from collections import defaultdict

from finality.clock import MS_PER_DAY
from finality.core.notes import Notes
from finality.features.alerts.outbox.miss_records import Miss
from finality.features.alerts.problem import Problem
from finality.features.alerts.rules.describe_problem import zone_of
from finality.features.alerts.service import Alerting
from finality.features.alerts.time_format import to_second
from finality.features.schedules.example_job import example_series
from finality.features.schedules.expected_runs import TIMETABLES, timetable_id
from finality.features.schedules.outage_slots import NotJudged
from finality.features.schedules.unjudged_slots import UNJUDGED
from finality.features.series.settings_lookup import Registry


def notice_of(slot: NotJudged, registry: Registry) -> Problem:
    """Build the NOT_JUDGED notice for a scheduled run. Notices of one outage share `since`, so they are sent as one."""
    contract, event, (since, until), _ = slot
    profile, labels = registry.describe(
        contract.tenant, event.get("series") or event["name"], contract, event["labels"]
    )
    route = contract.alerts.receivers_for(labels) if contract.alerts is not None else None
    series = _series_of(slot)
    text = (
        "Scheduled runs were not judged, because Finality could not receive reports from ",
        to_second("outage_start", since, has_date=True),
        " to ",
        to_second("outage_end", until, has_date=True),
    )
    message = (
        f"Check the run of {series or contract.name} that was scheduled for ",
        to_second("slot", int(event["slot"]), has_date=True),
        ", because its report may have been lost. No action was started.",
    )
    return Problem(
        *("NOT_JUDGED", contract.tenant, contract.name, event["job"], {}, {}, since),
        series=series,
        receivers=route or (),
        profile=profile,
        slot=int(event["slot"]) // 10**6,
        zone=zone_of(contract),
    ).worded(text=text, message=message)


def _series_of(slot: NotJudged) -> str:
    """The slot's series. If the placeholder has only an example that fits the contract's pattern, it is the pattern."""
    series: str = slot.event.get("series", "")
    glob = slot.contract.series
    is_example = series != slot.known_series and series == example_series(slot.contract)
    return glob.pattern if is_example and glob is not None and not glob.name else series


def withdraw_settled(notes: Notes, alerting: Alerting) -> None:
    """Remove from the NOT_JUDGED notices the runs that a late report has decided."""
    outbox = alerting.outbox
    now_ms = alerting.now_ms()
    by_slot: dict[tuple[str, str, int], list[Miss]] = defaultdict(list)
    for miss in outbox.misses.find("unjudged", True):
        by_slot[miss.tenant, miss.contract, miss.slot].append(miss)
    for (tenant, contract, slot), misses in by_slot.items():
        for miss in _settled(notes, tenant, contract, slot, misses, now_ms * 10**6):
            outbox.withdraw(miss, now_ms)


def _settled(notes: Notes, tenant: str, contract: str, slot: int, misses: list[Miss], now_ns: int) -> list[Miss]:
    day = UNJUDGED.get(notes, f"{tenant}/{contract}/{slot // MS_PER_DAY}", now_ns)
    if day is None:
        return []
    lacking = dict(day.slots).get(slot, 0)
    if not lacking:
        return misses
    # Under `per: series`, the stored timetable lists the series that still have no run for the slot.
    timetable = TIMETABLES.get(notes, timetable_id(tenant, contract), now_ns)
    owners = {row.owner for row in timetable.gap_slots if row.slot == slot} if timetable else set()
    if len(owners) != lacking or "" in owners:
        return []
    return [miss for miss in misses if miss.run.job.partition("~")[2] not in owners]
