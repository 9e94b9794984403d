"""Caches history queries for the runs that are evaluated in one step."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from finality.index.runs import LATEST, History, Run
from finality.index.series_members import Member

__all__ = ["StepHistory"]

_Span = tuple[int, int]


class StepHistory:
    """A `History` in which all runs that began after a series' newest run share one search of that series.

    It does not see later changes of the series, so each step needs a new one.
    """

    def __init__(self, history: History) -> None:
        self._history = history
        self._newest: dict[tuple[str, str], int] = {}
        self._answers: dict[tuple[str, str, Member | None, int], Sequence[Run]] = {}

    def runs(self, tenant: str, series: str, span: _Span, limit: int, labels: Mapping[str, str] = {}) -> Sequence[Run]:
        """Return up to `limit` runs of a series that started within `span`. Queries with labels bypass the cache."""
        if labels:
            return self._history.runs(tenant, series, span, limit, labels)
        return self._shared(tenant, series, None, span, limit, partial(self._history.runs, tenant, series))

    def member_runs(self, tenant: str, series: str, member: Member, span: _Span, limit: int) -> Sequence[Run]:
        """Return up to `limit` runs of one member of a series that started within `span`, from the cache if
        possible.
        """
        search = partial(self._history.member_runs, tenant, series, member)
        return self._shared(tenant, series, member, span, limit, search)

    def has(self, job: str) -> bool:
        """Whether the underlying history contains the job."""
        return self._history.has(job)

    def _shared(
        self,
        tenant: str,
        series: str,
        member: Member | None,
        span: _Span,
        limit: int,
        search: Callable[[_Span, int], Sequence[Run]],
    ) -> Sequence[Run]:
        newest = self._newest_start(tenant, series)
        if min(span) > newest:
            return []
        if span[1] or span[0] < newest:
            return search(span, limit)
        key = (tenant, series, member, limit)
        if key not in self._answers:
            self._answers[key] = search((max(1, newest), 0), limit)
        return self._answers[key]

    def _newest_start(self, tenant: str, series: str) -> int:
        if (tenant, series) not in self._newest:
            found = self._history.runs(tenant, series, (LATEST, 0), 1)
            self._newest[tenant, series] = found[0].began if found else 0
        return self._newest[tenant, series]
