"""The reports in which a job keeps the events of its attempts apart (section 30 of the specification)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from finality.verify.refold.attempts.times import earliest, latest, sort_key, text_of
from finality.verify.refold.latest_metric_values import Table
from finality.verify.refold.merge_events import CONDITIONS, Claim, Order, loudest
from finality.verify.refold.parse_events import ENDED, time_of

VALUES, WAITING, RUNNING, INTERRUPTION, ENDING = range(5)
INTERRUPTED = ("PAUSED", "RETRYING", "CANCELLING")


def kind_of(phase: str) -> int:
    """Return the kind of the report that holds a claim of this phase."""
    if phase in ENDED:
        return ENDING
    if phase in INTERRUPTED:
        return INTERRUPTION
    return RUNNING if phase == "RUNNING" else WAITING


def is_of_rerun(order: Order) -> bool:
    """Return whether an order key is that of a rerun's event. A job that was restored after a loss has (2, 0, 0)."""
    return order[0] == 2 and order[1] > 0


def report_time(phase: str, at: int | None, start: int | None, end: int | None) -> int | None:
    """Return the time by which an event is assigned to an attempt."""
    if end is not None and kind_of(phase) in (INTERRUPTION, ENDING):
        may_touch_next = start is not None or phase in ("FAILED", "RETRYING")
        return latest(end - may_touch_next, start)
    return latest(at, start) if phase == "RUNNING" or at is None else at


@dataclass(slots=True)
class Report:
    """The merged events of one kind. `claims` is sorted, and `has_overflowed` means that a name was dropped."""

    number: int
    kind: int
    first: int | None
    last: int | None
    order: Order
    claims: list[Claim] = field(default_factory=list)
    end: int | None = None
    metrics: Table = field(default_factory=Table)
    labels: Table = field(default_factory=Table)
    conditions: list[str] = field(default_factory=list)
    message: tuple[Order, str] | None = None
    has_overflowed: bool = False

    @property
    def is_kept_by_time(self) -> bool:
        """Whether it merges only with a report that has the same first time."""
        return self.number == 0 or self.kind == ENDING

    def row(self) -> list[Any]:
        """Serialize the report for the job's state item."""
        head = [self.number, self.kind, text_of(self.first), text_of(self.last), _order_row(self.order)]
        if self.kind != VALUES:
            return [*head, [list(claim) for claim in self.claims], text_of(self.end)]
        message = [_order_row(self.message[0]), self.message[1]] if self.message else []
        return [*head, self.metrics.rows(), self.labels.rows(), self.conditions, message]


def report_from_row(row: list[Any]) -> Report:
    """Load a report from the job's state item."""
    report = Report(row[0], row[1], time_of(row[2]), time_of(row[3]), _order(row[4]))
    if report.kind != VALUES:
        report.claims = [tuple(claim) for claim in row[5]]
        report.end = time_of(row[6])
        return report
    report.metrics = Table(row[5])
    report.labels = Table(row[6])
    report.conditions = row[7]
    report.message = (_order(row[8][0]), row[8][1]) if row[8] else None
    return report


def joined(reports: list[Report]) -> Report:
    """Return the merge of reports, which all hold either claims or values. It must not be changed."""
    if len(reports) == 1:
        return reports[0]
    order = max(one.order for one in reports)
    first = earliest(*[one.first for one in reports])
    last = latest(*[one.last for one in reports])
    whole = Report(reports[0].number, reports[0].kind, first, last, order)
    if whole.kind != VALUES:
        deciding = [one for one in reports if one.order == order]
        whole.claims = loudest({claim for one in deciding for claim in one.claims})
        whole.end = earliest(*[one.end for one in deciding])
        return whole
    for one in reports:
        whole.metrics.absorb(one.metrics)
        whole.labels.absorb(one.labels)
    conditions = sorted({name for one in reports for name in one.conditions})
    whole.conditions = conditions[:CONDITIONS]
    whole.message = max((one.message for one in reports if one.message), default=None)
    whole.has_overflowed = len(conditions) > CONDITIONS or whole.metrics.has_overflowed or whole.labels.has_overflowed
    return whole


class Reports:
    """All reports of a job. `has_overflowed` means that one of them has dropped a name."""

    def __init__(self, reports: Iterable[Report] = ()) -> None:
        self.has_overflowed = False
        self._by_place: dict[tuple[int, int, int], Report] = {}
        for report in reports:
            self.add(report)

    def add(self, report: Report) -> None:
        """Add a report, or merge it into the one with the same number and kind."""
        place = (report.number, report.kind, sort_key(report.first) if report.is_kept_by_time else 0)
        merged = joined([self._by_place[place], report]) if place in self._by_place else report
        self._by_place[place] = merged
        self.has_overflowed = self.has_overflowed or report.has_overflowed or merged.has_overflowed

    def in_order(self) -> list[Report]:
        """Return the reports, sorted by number, kind and first time."""
        return [self._by_place[place] for place in sorted(self._by_place)]


def _order_row(order: Order) -> list[Any]:
    return [order[0], order[1], str(order[2])]


def _order(row: list[Any]) -> Order:
    return row[0], row[1], int(row[2])
