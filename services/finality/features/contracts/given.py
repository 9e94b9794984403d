"""The values that a user chooses for a monitor, and how they are written into the `spec` of a contract."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from finality.core.contracts.check import Fault
from finality.core.contracts.quantity import AND
from finality.core.errors import UsageError

NONE = "none"
_USUAL_WITHIN = "1d"
_FIELD_WORDS = {  # The first entry that a fault's path contains applies.
    "after": "the upstream series",
    "metrics": "the metric",
    "zone": "the time zone",
    "grace": "the grace period",
    "every": "the interval",
    "successEvery": "the interval",
    "expect": "the schedule",
    "runTime": "the longest run time",
    "deadline": "the deadline",
    "splitBy": "the label to split by",
    "selector": "the name of the series",
}


class Given(NamedTuple):
    """What the user knows about a series. An empty field is derived from its runs, or kept in an edit.

    - `zone` is the time zone of `cron`, or the preferred one for a derived schedule.
    - `delay_s` is how long the scheduler may delay a start on purpose.
    - `source` limits the contract to the jobs of one source.
    - `metrics` has a bound for each name, and `split_by` has labels that are separated by commas.
    - `every` is the longest time between two runs, and replaces `cron`.
    - `after` has all upstream series of the own tenant, or is None. `after_within` is how old their runs may be.
    - `NONE` leaves out the schedule, the deadline, the run time, a bound or the split.
    """

    cron: str = ""
    zone: str = "UTC"
    deadline: str = ""
    dialect: str = ""
    delay_s: int = 0
    source: str = ""
    grace: str = ""
    run_time: str = ""
    metrics: Mapping[str, str] = {}
    split_by: str = ""
    every: str = ""
    after: tuple[str, ...] | None = None
    after_within: str = ""


def fault_in_words(fault: Fault) -> str:
    """Describe a fault by the value that a user has given for a monitor, who sees no YAML."""
    field = next((words for key, words in _FIELD_WORDS.items() if key in fault.place), fault.path)
    metric = f" {str(fault.place[3])[:64]!r}" if fault.place[2:3] == ("metrics",) and len(fault.place) > 3 else ""
    return f"{field}{metric} {fault.reason}" + (f"; {fault.suggestion}" if fault.suggestion else "")


def require_schedule(spec: dict[str, Any], field: str) -> dict[str, Any]:
    """Return the schedule to which a field belongs. Raises `UsageError` if there is none."""
    if "expect" not in spec:
        raise UsageError(
            f"{field} applies only to a schedule, and this series has none; give a cron line or an interval too"
        )
    expect: dict[str, Any] = spec["expect"]
    return expect


def set_after(spec: dict[str, Any], given: Given) -> None:
    """Set the upstream series. One that stays keeps its period unless another is given, as do other tenants' series."""
    terms = spec.pop("after", [])
    if given.after is not None:
        terms = [term for term in terms if "tenant" in term or term["series"] in given.after]
        kept = {term["series"] for term in terms if "tenant" not in term}
        terms += [{"series": name, "within": _USUAL_WITHIN} for name in given.after if name not in kept]
    if given.after_within:
        if all("tenant" in term for term in terms):
            raise UsageError("the age of an upstream run applies only to an upstream series; name one too")
        within = {"within": given.after_within}
        terms = [term if "tenant" in term else {"series": term["series"], **within} for term in terms]
    if terms:
        spec["after"] = terms


def set_bounds(spec: dict[str, Any], given: Given) -> None:
    """Set or remove the given bounds on the run time and on metrics, and keep the others."""
    if given.run_time:
        _set(spec.setdefault("limits", {}), "runTime", given.run_time)
    for name, bound in given.metrics.items():
        written = bound.split(AND) if AND in bound else bound
        _set(spec.setdefault("targetState", {}).setdefault("metrics", {}), name, written)


def set_split(spec: dict[str, Any], split_by: str) -> None:
    """Expect runs from each value of these labels, or stop doing so."""
    expect = spec.get("expect", {})
    if split_by == NONE and spec.get("splitBy"):
        del spec["splitBy"]
        expect.pop("per", None)
    elif split_by not in ("", NONE):
        spec["splitBy"] = [label.strip() for label in split_by.split(",")]
        expect["per"] = "series"


def _set(fields: dict[str, Any], name: str, value: str | list[str]) -> None:
    if value == NONE:
        fields.pop(name, None)
    else:
        fields[name] = value
