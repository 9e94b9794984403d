"""Finds the last value of the last attempt for each metric and label (fold version 4).

Two values are ordered by revision only if both have one, and a value without an attempt number can be assigned to an
attempt only once all start times are known. A job therefore keeps the latest value of each kind (see `Value.kind`), and
chooses among them when it is evaluated. The result does not depend on the order of the events.
docs/internals/FOLD-VALUES.md has the rules.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

import msgspec

from finality.core.contracts.finish_time import finish_time
from finality.core.contracts.schedule_fields import FINISH_METRIC
from finality.core.event import ENDED, MAX_TIME, OPEN, Event, phase_rank

if TYPE_CHECKING:
    from finality.core.jobs.job import Job, Metric, OrderKey

__all__ = ["Value", "Values", "current_metrics", "judged_labels", "merge_values"]

_NO_TIME = -(2**63)
_MAX_NAMES = 64
_FAILED_ATTEMPT = -1
_NO_PHASE_RANK = 8  # At equal times, an event without a phase follows the open phases and precedes the ending.


class Value(msgspec.Struct, gc=False):
    """One reported value of a metric or label, with the data that orders it among other reports.

    `attempt` is the attempt number. For an unnumbered attempt, it is -1 if the event reported a failure, and otherwise
    0. `time` is the reported time. `is_contested` means that another event with the same order key reported a different
    value.
    """

    order: OrderKey
    text: str
    is_contested: bool
    attempt: int
    time: int

    @property
    def kind(self) -> tuple[int, bool]:
        """The value's class: the type of its order key, and whether its attempt is numbered.

        Values of one class can be ordered without any other data about the job.
        """
        return self.order[0], self.attempt > 0


Values = dict[str, dict[tuple[int, bool], Value]]  # by name and kind


def merge_values(job: Job, event: Event, order: OrderKey) -> bool:
    """Merge an event's metrics, and the labels that the contract's predicates use, into the job.

    Return True if some were dropped because the job has too many names.
    """
    metrics, labels = event.metrics, {}
    if job.contract.needs_labels:
        sources = [predicate.source for predicate in job.contract.predicates.values() if predicate.needs_labels]
        labels = {name: text for name, text in event.labels.items() if any(name in source for source in sources)}
    if not (labels or metrics):
        return False
    extra, origin = job.more(), _origin(event, order)
    if FINISH_METRIC in metrics:
        metrics = dict(metrics)
        finish = finish_time(metrics.pop(FINISH_METRIC))
        if finish is not None and (not event.phase or event.reason == "NEVER_BEGAN"):
            earliest_wins = (3, 0, -(finish or MAX_TIME))
            _merge(extra.values, {FINISH_METRIC: str(finish // 10**9)}, (earliest_wins, 0, _NO_TIME))
    _merge(extra.values, metrics, origin)
    if labels:
        _merge(extra.label_values, labels, origin)
    if len(extra.values) <= _MAX_NAMES and len(extra.label_values) <= _MAX_NAMES:
        return False
    for table in (extra.values, extra.label_values):
        for name in sorted(table, key=lambda name: (name != FINISH_METRIC, name))[_MAX_NAMES:]:
            del table[name]
    return True


def current_metrics(job: Job) -> dict[str, Metric]:
    """Return the latest value of each metric in the job's last attempt.

    Only `finality.*` metrics carry over from earlier attempts.
    """
    found = {}
    for name, kinds in job.more().values.items():
        value, *others = kinds.values()
        if not others and _is_current(job, value):
            found[name] = (value.order, value.text, value.is_contested)
        elif values := _of_last_attempt(job, list(kinds.values()), name.startswith("finality.")):
            found[name] = _last(values)
    return found


def judged_labels(job: Job) -> dict[str, str]:
    """Return the job's labels for evaluating predicates. A label with contradictory values is left out."""
    labels = dict(job.description.whole.labels) if job.description else {}
    for name, kinds in job.extra.label_values.items() if job.extra else ():
        _, labels[name], is_contested = _last(_of_last_attempt(job, list(kinds.values()), carries_over=True))
        if is_contested:
            del labels[name]
    return labels


def _origin(event: Event, order: OrderKey) -> tuple[OrderKey, int, int]:
    reported = event.at or event.end or ("" if event.phase in ENDED else event.start)
    time = moment = int(reported) if reported else _NO_TIME
    if not reported and event.phase not in OPEN:
        moment = int(event.stored) if event.stored else MAX_TIME if event.phase else _NO_TIME
    if event.revision:
        order = (1, int(event.revision_epoch or 0), int(event.revision))
    elif order[0] != 2 or order[2] < 2**127:  # The order key of a rerun's event stays if it holds a revision.
        order = (0, event.attempt, moment * 16 + (phase_rank(event.phase) or _NO_PHASE_RANK))
    attempt = event.attempt or (_FAILED_ATTEMPT if event.phase in ("FAILED", "RETRYING") else 0)
    return order, attempt, time


def _merge(table: Values, texts: Mapping[str, str], origin: tuple[OrderKey, int, int]) -> None:
    order, attempt, time = origin
    kind, place = (order[0], attempt > 0), (max(attempt, 0), order)
    for name, text in texts.items():
        kinds = table.setdefault(name, {})
        old = kinds.get(kind)
        if old is None or place > (max(old.attempt, 0), old.order):
            kinds[kind] = Value(order, text, False, attempt, time)
        elif place == (max(old.attempt, 0), old.order):
            differs = old.is_contested or text != old.text
            kinds[kind] = Value(order, max(text, old.text), differs, max(attempt, old.attempt), max(time, old.time))


def _of_last_attempt(job: Job, values: list[Value], carries_over: bool) -> list[Value]:
    return [value for value in values if _is_current(job, value)] or (values if carries_over else [])


def _is_current(job: Job, value: Value) -> bool:
    if value.attempt > 0:
        return value.attempt >= max(job.numbered or (0,))
    if value.attempt == _FAILED_ATTEMPT and job.phase == "SUCCEEDED":
        return False
    if job.attempts < 2:
        return True
    if value.time == _NO_TIME:
        return job.order[0] != 2  # A rerun numbers all of its own values.
    started_by = job.end if job.start == _NO_TIME else job.start
    return _NO_TIME != started_by <= value.time


def _last(values: list[Value]) -> Metric:
    revision = max((value.order for value in values if value.order[0]), default=None)
    moment = max((value.order[2] for value in values if not value.order[0]), default=None)
    last = [value for value in values if (value.order == revision if value.order[0] else value.order[2] == moment)]
    times = [value.time for value in last]
    if _NO_TIME not in times:
        last = [value for value in last if value.time == max(times)]
    best = max(last, key=lambda value: (value.order, value.text))
    return best.order, best.text, any(value.is_contested or value.text != best.text for value in last)
