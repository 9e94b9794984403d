"""Picks the starts from which the schedule of a series is derived."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from finality.core.event import TRIGGER, UNSCHEDULED
from finality.features.contracts.replay import Applied, first_start, own_slot
from finality.index.runs import Run

__all__ = ["is_ending", "scheduled_starts"]

_YEAR_2100 = 4_102_444_800 * 10**9
_LEAST_LABELLED = 6  # Fewer scheduled runs cannot show a schedule by themselves.
_TOGETHER_NS = 10 * 10**9
_DAY_NS = 86_400 * 10**9
_SLURM_TASK = re.compile(r"([^/]+/slurm/.*/[0-9]+)_[0-9]+(?![0-9]).*")


def is_ending(run: Run) -> bool:
    """Whether a run reported only its end. Before fold version 4, that event also gave its creation time."""
    return bool(run.end) and not run.start and run.created in (None, "", run.end)


def scheduled_starts(runs: Sequence[Run], applied: Applied) -> list[tuple[float, float]]:
    """When each scheduled run was due and when it began, in seconds and in order.

    If enough runs name the schedule as their trigger, the others are left out. If only a few do, those with another
    trigger are left out. The tasks of an array count once.
    """
    labelled = [run for run in runs if run.labels.get(TRIGGER) == "scheduled"]
    if labelled and len(labelled) < _LEAST_LABELLED:
        labelled += [run for run in runs if not run.labels.get(TRIGGER)]
    elif not labelled:
        labelled = [run for run in runs if run.labels.get(TRIGGER) not in UNSCHEDULED]
    starts: dict[int, int] = {}
    for run in _first_tasks(labelled):
        start = _start_of(run)
        due = int(own_slot(run, applied) or start)
        if 0 < due < _YEAR_2100:
            starts[due] = min(start, starts.get(due, start))
    return sorted((due / 1e9, start / 1e9) for due, start in starts.items())


def _start_of(run: Run) -> int:
    return int(run.end) if is_ending(run) else first_start(run) or 0


def _first_tasks(runs: Iterable[Run]) -> list[Run]:
    """Return the first task to start in each job array. An array's tasks share a Slurm job ID or a creation time."""
    first: dict[str | int, Run] = {}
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
