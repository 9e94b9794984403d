"""Changes some values of an applied contract, and keeps all others."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.read_yaml import load_contract
from finality.core.contracts.write_yaml import write_yaml
from finality.core.errors import UsageError
from finality.features.contracts.admission import faults_alone
from finality.features.contracts.given import (
    NONE,
    Given,
    fault_in_words,
    require_schedule,
    set_after,
    set_bounds,
    set_split,
)
from finality.features.contracts.schedule_terms import (
    USUAL_GRACE,
    fit_grace,
    grace_of,
    interval_expect,
    leave_out_deadline,
    scheduled_expect,
)
from finality.features.contracts.series_draft import reports_starts
from finality.features.contracts.written_form import written_form
from finality.index.runs import StoredRun

_OTHER_FORMS = ("onCalendar", "every", "successEvery", "startAt")
_ONLY_WITH_LINES = ("cron", "onCalendar", "dialect", "jenkinsJob", "reports", "finishBy")


def edited(contract: Contract, given: Given, runs: Sequence[StoredRun]) -> Contract:
    """Return the contract with the given values. Raises `UsageError` if the result is not valid.

    A grace period that is no longer than the usual one is shortened if a new deadline requires that.
    """
    tree = written_form(contract)
    spec = tree["spec"]
    if given.every:
        _set_interval(spec, given.every, bool(runs) and reports_starts(runs))
    _set_schedule(spec, given, reports_starts(runs))
    if given.deadline == NONE:
        leave_out_deadline(spec)
    elif given.deadline:
        spec["deadline"] = given.deadline
    if "expect" in spec and not given.grace and grace_of(spec["expect"]) <= USUAL_GRACE:
        fit_grace(spec)
    set_bounds(spec, given)
    set_after(spec, given)
    if given.split_by == NONE and "splitBy" not in spec and "expect" in spec:
        spec["expect"].setdefault("per", "contract")  # Stating the default declines the offer to expect each host.
    set_split(spec, given.split_by)
    changed, faults = load_contract(write_yaml(tree), contract.name)
    errors = [fault for fault in (*faults, *(faults_alone(changed) if changed else ())) if not fault.warning]
    if changed is None or errors:
        raise UsageError(fault_in_words(errors[0]))
    return changed


def _set_interval(spec: dict[str, Any], interval: str, has_starts: bool) -> None:
    """An existing interval keeps its form."""
    old = spec.get("expect", {})
    if form := next((name for name in ("every", "successEvery") if name in old), ""):
        old[form] = interval
        return
    spec["expect"] = interval_expect(interval, has_starts)
    spec["expect"] |= {key: value for key, value in old.items() if key not in _ONLY_WITH_LINES}
    spec["expect"] |= {"per": "series"} if spec.get("splitBy") and not old else {}


def _set_schedule(spec: dict[str, Any], given: Given, has_starts: bool) -> None:
    if given.cron == NONE:
        spec.pop("expect", None)
    elif given.cron and "expect" in spec:
        if "successEvery" in spec["expect"] and not has_starts:
            spec["expect"]["reports"] = "end"
        replaced = (*_OTHER_FORMS, *(["zone"] if "TZ=" in given.cron else []))
        spec["expect"] = {key: value for key, value in spec["expect"].items() if key not in replaced}
        spec["expect"]["cron"] = given.cron
    elif given.cron:
        spec["expect"] = scheduled_expect(given.cron, given.zone or "UTC")
        spec["expect"] |= {} if has_starts else {"reports": "end"}
        spec["expect"] |= {"per": "series"} if spec.get("splitBy") else {}
    for field, value in {"zone": given.zone, "grace": given.grace}.items():
        if value and given.cron != NONE:
            require_schedule(spec, field)[field] = value
