"""Recommends a repeating pause where a repeating silence covers scheduled runs.

Such a silence only delays the notification of a missing run until its window ends, and reports count the miss.
"""

from __future__ import annotations

from datetime import UTC
from itertools import islice
from shlex import join

from finality.calendar.compiled import is_rolling, schedule_of
from finality.clock import MS_PER_DAY
from finality.core.contracts.contract import Contract
from finality.core.contracts.contract_set import ContractSet
from finality.core.contracts.document import Expect
from finality.core.contracts.quantity import format_duration
from finality.core.errors import UsageError
from finality.features.alerts.silences import Silence
from finality.features.schedules.validation_and_slots import fault_of, next_slots
from finality.features.series.overview import named_series
from finality.features.series.recurring_times import every_of
from finality.features.series.settings_lookup import Registry
from finality.sources.reading.times import zone_of

_MAX_CONTRACTS = 200  # whose slots are compared with one silence


def pause_advice(silence: Silence, contracts: ContractSet, registry: Registry, tenants: frozenset[str] | None) -> str:
    """Return the advice for a repeating silence that covers a slot of one of these tenants in the next week, or ""."""
    if not silence.every or silence.alert:
        return ""
    own = (place for place in contracts if (tenants is None or place[0] in tenants) and silence.covers(*place))
    scheduled = ((one, one.expect) for one in map(contracts.__getitem__, own) if one.expect is not None)
    covered = (pair for pair in scheduled if _is_covered(silence, pair[0], registry))
    for contract, expect in islice(covered, _MAX_CONTRACTS):
        if _has_slot(silence, expect, max(silence.begins, registry.now_ns() // 10**6)):
            words = [silence.series or named_series(contract) or "NAME", "--every", silence.every]
            words += ["--for", format_duration(silence.lasts * 10**6)]
            words += ["--zone", silence.zone] if silence.zone != "UTC" else []
            return (
                f"The contract {contract.name} expects runs during this silence, and a missing one is notified when it "
                f"ends. If the job does not run then, use: finality series pause {join(words)}"
            )
    return ""


def _is_covered(silence: Silence, contract: Contract, registry: Registry) -> bool:
    """Whether the silence covers a series of the contract that has no repeating pause yet."""
    pattern = contract.series or contract.names
    names = registry.aliases.names(contract.tenant, silence.series)
    if silence.series and (pattern is None or not any(map(pattern.matches, names))):
        return False
    series = silence.series or named_series(contract)
    profile, _ = registry.describe(contract.tenant, series, contract, {})
    return silence.covers_profile(profile) and registry.repeating_pause(contract.tenant, series) is None


def _has_slot(silence: Silence, expect: Expect, now_ms: int) -> bool:
    if is_rolling(expect):
        return not fault_of(expect)[0] and schedule_of(expect).interval <= silence.lasts * 10**6
    try:
        every = every_of(silence.every)
        starts = {every.latest(now_ms + days * MS_PER_DAY, zone_of(silence.zone) or UTC) for days in range(1, 8)}
    except UsageError:  # The time zone is unknown on this machine.
        return False
    return any(
        slot // 10**6 < start + silence.lasts for start in starts for slot in next_slots(expect, start * 10**6 - 1, 1)
    )
