"""Writes the first draft of a contract for one series, from its runs and from what the user knows."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any

from finality.core.contracts.contract import Contract
from finality.core.contracts.document import Expect
from finality.core.contracts.glob import literal_pattern
from finality.core.contracts.quantity import parse_duration
from finality.core.event import TRIGGER, UNSCHEDULED
from finality.features.contracts.draft import Draft
from finality.features.contracts.given import NONE, Given, require_schedule, set_bounds, set_split
from finality.features.contracts.host_split import Split, Start, split_of
from finality.features.contracts.limit_inference import duration_limit, duration_text, metric_bounds, quantile, round_up
from finality.features.contracts.replay import Applied, first_start, own_slot
from finality.features.contracts.schedule_inference import Cadence, cadence_of
from finality.features.contracts.schedule_terms import (
    deadline_for,
    expect_of,
    fit_grace,
    interval_expect,
    leave_out_deadline,
    scheduled_expect,
)
from finality.features.contracts.spark_warning import reports_only_complete
from finality.index.runs import StoredRun

LEAST_RUNS = 5  # that succeeded
_SILENT = 5  # times its longest gap, after which a series counts as stopped
_HOUR = 3_600
_YEAR_2100 = 4_102_444_800 * 10**9
_LEAST_LABELLED = 6  # Fewer scheduled runs cannot show a schedule by themselves.
_TOGETHER_NS = 10 * 10**9
_DAY_NS = 86_400 * 10**9
_SLURM_TASK = re.compile(r"([^/]+/slurm/.*/[0-9]+)_[0-9]+(?![0-9]).*")


def successful(runs: Sequence[StoredRun]) -> list[StoredRun]:
    """The runs from which limits are derived."""
    return [run for run in runs if run.phase == "SUCCEEDED" and run.outcome]


def reports_starts(runs: Sequence[StoredRun]) -> bool:
    """Whether at least half of a series' runs report their start."""
    usual = successful(runs) or runs
    return 2 * sum(map(_is_ending, usual)) <= len(usual)


def guessed_bounds(runs: Sequence[StoredRun]) -> Given:
    """Return the bounds on the run time and on metrics that the successful runs suggest."""
    good = successful(runs)
    limit = _run_time_limit(good)
    metrics = metric_bounds(good) if len(good) >= LEAST_RUNS else {}
    return Given(run_time=duration_text(limit) if limit else "", metrics=metrics)


def offered_split(contract: Contract, runs: Sequence[StoredRun], applied: Applied) -> Split | None:
    """Return the split that the runs suggest, unless the contract has it or states another choice."""
    if contract.is_never_split or (contract.expect and contract.expect.per == "contract"):
        return None
    split = _split_of(runs, applied, contract.expect, counts_stopped=True)
    if split is None or not contract.split_by:
        return split
    lacks_per = contract.expect is not None and contract.expect.per is None
    return split if lacks_per and contract.split_by == (split.label,) else None


def draft_series(
    tenant: str,
    name: str,
    series: str,
    runs: Sequence[StoredRun],
    applied: Applied,
    given: Given,
    end: float = 0,
    *,
    guesses_bounds: bool = False,
) -> Draft:
    """Draft the contract for one series, which may have no runs. Raises `UsageError` for a grace without a schedule.

    `end` is when the history of all series ends, in seconds. It shows whether this series has stopped.
    """
    good = successful(runs)
    field = "job" if runs and not any(run.series for run in runs) else "series"
    selector = {"source": given.source} if given.source else {}
    selector[field] = literal_pattern(series)
    draft = Draft(tenant, name, series, {"selector": selector}, has_starts=reports_starts(runs))
    schedule = given.every or given.cron
    chosen = {"expect": schedule, "grace": given.grace, "deadline": given.deadline, "runTime": given.run_time}
    draft.given = {item for item, value in (chosen | {"metrics": given.metrics}).items() if value}
    if given.every:
        draft.spec["expect"] = interval_expect(given.every, bool(runs) and draft.has_starts)
    elif given.cron not in ("", NONE):
        draft.spec["expect"] = scheduled_expect(given.cron, given.zone, given.dialect, given.delay_s)
        draft.spec["expect"] |= {} if draft.has_starts else {"reports": "end"}
    split = _split_of(runs, applied, expect_of(draft.spec["expect"]) if runs and "expect" in draft.spec else None)
    draft.starts = split.slots if split else _scheduled_starts(runs, applied)
    cadence = None if schedule else _add_cadence(draft, given.zone, end)
    bounds = guessed_bounds(runs) if guesses_bounds else given
    _add_times(draft, good, given, bounds.run_time, cadence, has_slots=any(own_slot(run, applied) for run in good))
    draft.spec["targetState"] = {
        "phase": ["SUCCEEDED", "SKIPPED"] if any(run.phase == "SKIPPED" for run in runs) else []
    }
    set_bounds(draft.spec, bounds)
    set_split(draft.spec, given.split_by or (split.label if split else ""))
    if split and draft.spec.get("splitBy") == [split.label]:
        for remark in filter(None, (split.finding, split.warning if "expect" in draft.spec else "")):
            draft.remark(remark)
    draft.rests_on_spark = bool(runs) and reports_only_complete(max(runs, key=lambda run: run.began))
    draft.spec["alerts"] = {"groupBy": "series"}
    latest = max(runs, key=lambda run: run.began).contract[0] if runs else ""
    if (tenant, latest) in applied:
        draft.remark(f"The applied contract {latest} selects this series now. Only the more specific one applies.")
    return draft


def _add_times(
    draft: Draft, good: Sequence[StoredRun], given: Given, run_time: str, cadence: Cadence | None, has_slots: bool
) -> None:
    """Add the grace period and the deadline. Whichever the user did not give is made to fit the other."""
    spec = draft.spec
    spec["limits"] = {}  # This keeps the limits before the deadline in the YAML.
    follows_endings = cadence is not None and "cron" in cadence.expect and not draft.has_starts
    if cadence is not None and follows_endings:
        spec |= _for_endings(cadence, draft.starts, has_slots)
        draft.remark("The runs report no start time, so the schedule follows their endings. Enter the real one.")
    if given.grace and given.cron != NONE:
        require_schedule(spec, "grace")["grace"] = given.grace
    if given.deadline == NONE:
        leave_out_deadline(spec)
    elif given.deadline:
        spec["deadline"] = given.deadline
    elif not follows_endings:
        _add_deadline(draft, good, 0 if run_time in ("", NONE) else parse_duration(run_time) // 10**9)
    elif given.grace:
        spec["deadline"] = duration_text(
            round_up((parse_duration(spec["deadline"]) + parse_duration(given.grace)) / 1e9)
        )
    if not given.grace:
        fit_grace(spec)


def _add_cadence(draft: Draft, zone: str, end: float) -> Cadence | None:
    starts = draft.starts
    cadence = cadence_of(starts, zone)
    if cadence is None:
        if len(starts) >= LEAST_RUNS:
            draft.remark("The runs show no regular schedule.")
        return None
    if end - starts[-1][0] > _SILENT * max(later[0] - earlier[0] for earlier, later in pairwise(starts)):
        draft.remark("The runs were regular but then stopped, so this contract has no schedule. Check why.")
        return None
    draft.spec["expect"] = cadence.expect
    if cadence.is_zone_inferred:
        draft.remark("The zone was inferred from a clock change. Other zones may fit as well; see --zone.")
    return cadence


def _for_endings(cadence: Cadence, ends: Sequence[tuple[float, float]], has_slots: bool) -> dict[str, Any]:
    """Adapt a schedule to a job that reports only its end. The slots move to well before the earliest endings."""
    gap = quantile(sorted(later[0] - earlier[0] for earlier, later in pairwise(ends)), 0.25)
    lead = 0 if has_slots else int(min(max(cadence.grace, 900), gap / 3)) // 60 * 60
    earlier = cadence_of([(due - lead, end - lead) for due, end in ends], cadence.expect["zone"]) or cadence
    expect = {name: value for name, value in earlier.expect.items() if name != "grace"}
    deadline = max(120, round_up(lead + cadence.grace + lead / 2))
    return {"expect": expect | {"grace": "1m", "reports": "end"}, "deadline": duration_text(deadline)}


def _run_time_limit(good: Sequence[StoredRun]) -> int:
    """Return a limit in seconds that flags a slow run, or 0 if too few durations are known."""
    took = [run.took / 1e9 for run in good if run.took is not None]
    return duration_limit(took) if len(good) >= LEAST_RUNS and len(took) >= 0.98 * len(good) else 0


def _add_deadline(draft: Draft, good: Sequence[StoredRun], run_time: int) -> None:
    """Add a deadline for a run that never ends. It is well beyond the usual durations and the limit `run_time`."""
    spec = draft.spec
    expect = spec.get("expect")
    grace = parse_duration(expect["grace"]) // 10**9 if expect else 0
    took = [run.took / 1e9 for run in good if run.took is not None]
    spans = [(int(run.end) - min(run.created_ns, run.began)) / 1e9 for run in good if run.end and run.created]
    longest = max([*took, *spans], default=0)
    limit = max(run_time, _run_time_limit(good))
    if len(good) >= LEAST_RUNS and len(spans) >= 0.98 * len(good) and max(spans) > 0:
        limit = max(limit, duration_limit(spans))
    if limit:
        deadline = round_up(2 * limit + grace)
    elif expect:
        deadline = deadline_for(expect)
        if deadline < 3 * longest + grace:
            deadline = round_up(3 * longest + grace)
        else:
            draft.remark("The deadline comes from the schedule. Change it if you know how long a run may take.")
    elif longest:
        deadline = round_up(max(_HOUR, 5 * longest))
        draft.remark("The deadline comes from only a few runs. Change it if you know how long a run may take.")
    else:
        return
    spec["deadline"] = duration_text(deadline)


def _is_ending(run: StoredRun) -> bool:
    """Whether a run reported only its end. Before fold version 4, that event also gave its creation time."""
    return bool(run.end) and not run.start and run.created in (None, "", run.end)


def _scheduled_runs(runs: Sequence[StoredRun]) -> list[StoredRun]:
    """Return the runs that a scheduler may have started.

    If enough runs name the schedule as their trigger, the others are left out. If only a few do, those with another
    trigger are left out.
    """
    labelled = [run for run in runs if run.labels.get(TRIGGER) == "scheduled"]
    if labelled and len(labelled) < _LEAST_LABELLED:
        labelled += [run for run in runs if not run.labels.get(TRIGGER)]
    elif not labelled:
        labelled = [run for run in runs if run.labels.get(TRIGGER) not in UNSCHEDULED]
    return labelled


def _split_of(
    runs: Sequence[StoredRun], applied: Applied, expect: Expect | None, counts_stopped: bool = False
) -> Split | None:
    starts = [
        Start(int(own_slot(run, applied) or start) / 1e9, start / 1e9, run.labels)
        for run in _scheduled_runs(runs)
        if not run.is_rerun and 0 < (start := _start_of(run)) < _YEAR_2100
    ]
    return split_of([one for one in starts if 0 < one.due < _YEAR_2100 / 1e9], expect, counts_stopped=counts_stopped)


def _scheduled_starts(runs: Sequence[StoredRun], applied: Applied) -> list[tuple[float, float]]:
    """When each scheduled run was due and when it began, in seconds and in order. An array's tasks count once."""
    starts: dict[int, int] = {}
    for run in _first_tasks(_scheduled_runs(runs)):
        start = _start_of(run)
        due = int(own_slot(run, applied) or start)
        if 0 < due < _YEAR_2100:
            starts[due] = min(start, starts.get(due, start))
    return sorted((due / 1e9, start / 1e9) for due, start in starts.items())


def _start_of(run: StoredRun) -> int:
    return int(run.end) if _is_ending(run) else first_start(run) or 0


def _first_tasks(runs: Iterable[StoredRun]) -> list[StoredRun]:
    """Return the first task to start in each job array. An array's tasks share a Slurm job ID or a creation time."""
    first: dict[str | int, StoredRun] = {}
    submitted = 0
    for run in sorted(filter(_start_of, runs), key=lambda run: int(run.created or 0)):
        created = int(run.created or 0)
        if created - submitted > _TOGETHER_NS:
            submitted = created
        array: str | int = run.job
        if task := _SLURM_TASK.fullmatch(run.job):
            array = task[1]
        elif created and not run.slot and _start_of(run) - created < _DAY_NS:
            array = submitted
        first[array] = min(first.get(array, run), run, key=_start_of)
    return list(first.values())
