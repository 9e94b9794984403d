"""Selects and counts jobs by kind. A kind is one combination of the values by which job lists are filtered."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import Any, NamedTuple

from finality.index.database import Database, placeholders, sql_list
from finality.index.job_query import DUE, MISS, OPEN, RERUNS, JobQuery
from finality.index.runs import StoredRun
from finality.index.series_table import find_series_id

HOUR = 3_600 * 10**9
KIND = "tenant, source, contract, outcome, flags, phase"
_OF_SERIES = "jobs indexed by jobs_by_series cross join kinds on kinds.id = kind"
_LATEST = 2**63 - 1
_KINDS_IN_STATE = {  # Every other state is that of a miss or of an overdue job.
    "succeeded": f"(flags & {MISS}) = 0",
    "cancelled": f"outcome != 'SATISFIED' and (flags & {MISS}) = 0",
    "running": "outcome = ''",
}


class Kind(NamedTuple):
    """A group of jobs with the same tenant, source, contract and outcome: one row of the table `kinds`.

    `flags` holds `DUE` and `MISS`. Only open jobs have a `phase` here.
    """

    tenant: str
    source: str
    contract: str
    outcome: str
    flags: int
    phase: str

    @classmethod
    def of(cls, run: StoredRun) -> Kind:
        """The kind of a job with this latest entry."""
        flags = DUE * (not run.outcome and run.due) | MISS * bool(run.miss)
        contract = RERUNS if run.is_rerun else run.contract[0]
        return cls._make((*run.origin, contract, run.outcome, flags, "" if run.outcome else run.phase))


class Where(NamedTuple):
    """A condition and the values of its placeholders."""

    sql: str
    values: tuple[object, ...]


def kind_where(query: JobQuery) -> Where:
    """Return the condition on the kinds whose jobs can match. It also limits the caller to its tenants.

    Reruns appear only in searches by text, label or parent, so that other lists and counts show a job and its reruns
    once.
    """
    equal = {name: value for name in ("tenant", "source", "contract") if (value := getattr(query, name))}
    if query.outcome:
        equal["outcome"] = "" if query.outcome == OPEN else query.outcome
    conditions = ["jobs > 0", *(f"{name} = ?" for name in equal)]
    values = list(equal.values())
    if query.tenants is not None:
        conditions.append(f"tenant in ({placeholders(query.tenants)})")
        values += sorted(query.tenants)
    if not (query.text or query.phrase or query.labels or query.parent or query.counted):
        conditions.append(f"contract != '{RERUNS}'")
    if query.owing is not None:
        conditions.append(f"flags in ({DUE}, {DUE | MISS})" if query.owing else f"(flags & {DUE}) = 0")
    if query.unmet:
        conditions.append("flags > 0")
    if query.state:
        conditions.append(_KINDS_IN_STATE.get(query.state, "flags > 0"))
    return Where(" and ".join(conditions), tuple(values))


def is_of_kind(kinds: Where) -> Where:
    """Convert a condition on kinds to one on a job. It looks up only that job's kind, however many there are."""
    return Where(f"(select 1 from kinds where kinds.id = jobs.kind and {kinds.sql}) is not null", kinds.values)


def is_countable_by_kind(query: JobQuery) -> bool:
    """Whether `count_by_outcome` applies all filters of a query."""
    is_narrower = query.text or query.series or query.ungrouped or query.labels or query.parent or query.state
    return not is_narrower and query.ids is None and query.counted is None


def count_by_outcome(base: Database, query: JobQuery) -> Counter[str]:
    """The number of matching jobs with each outcome, where "" means open. Texts and labels are ignored."""
    if query.hidden:
        hidden = Counter[str](dict(_count_hidden(base, query, "outcome")))
        return count_by_outcome(base, query._replace(hidden=frozenset())) - hidden
    kinds = kind_where(query)
    if query.since is None and query.until is None:
        sql = f"select outcome, sum(jobs) from kinds where {kinds.sql} group by outcome"
        return Counter(dict(base.execute(sql, kinds.values).fetchall()))
    since = -_LATEST if query.since is None else query.since
    until = _LATEST if query.until is None else query.until
    first = max(1, -(-since // HOUR))
    last = until // HOUR
    spans: list[tuple[int, int]] = [(since, until)]
    found: Counter[str] = Counter()
    if first < last and query == JobQuery(query.tenants, since=query.since, until=query.until, order=query.order):
        spans = [(since, first * HOUR), (last * HOUR, until)]
        tenants = "" if query.tenants is None else f" and tenant in ({placeholders(query.tenants)})"
        sql = f"select outcome, sum(jobs) from hours where hour >= ? and hour < ?{tenants} group by outcome"
        found.update(dict(base.execute(sql, (first, last, *(query.tenants or ()))).fetchall()))
    sql = (
        "select outcome, count(*) from jobs indexed by jobs_by_end cross join kinds on kinds.id = kind "
        f"where ended >= ? and ended < ? and {kinds.sql} group by outcome"
    )
    for span in spans:
        found.update(dict(base.execute(sql, (*span, *kinds.values)).fetchall()))
    return found


def count_by_contract(base: Database, query: JobQuery, outcomes: Collection[str]) -> Counter[tuple[str, str]]:
    """The number of jobs with one of these outcomes, by the tenant and the name of their contract."""
    kinds = kind_where(query)
    sql = f"select tenant, contract, sum(jobs) from kinds where {kinds.sql} and outcome in ({placeholders(outcomes)})"
    rows = base.execute(f"{sql} group by 1, 2 order by min(id)", (*kinds.values, *outcomes))
    found = Counter({(tenant, contract): jobs for tenant, contract, jobs in rows})
    for tenant, contract, outcome, jobs in _count_hidden(base, query, "tenant, contract, outcome"):
        found[tenant, contract] -= jobs if outcome in outcomes else 0
    return +found


def _count_hidden(base: Database, query: JobQuery, columns: str) -> list[Any]:
    """Count by these columns the jobs that match a query, except that their series is hidden."""
    if not query.hidden:
        return []
    kinds = kind_where(query)
    where = f"series in ({sql_list(find_series_id(base, *place) for place in query.hidden)}) and {kinds.sql}"
    if query.since is None and query.until is None:
        sql = f"select {columns}, count(*) from {_OF_SERIES} where {where} group by {columns}"
        return base.execute(sql, kinds.values).fetchall()
    span = (-_LATEST if query.since is None else query.since, _LATEST if query.until is None else query.until)
    sql = f"select {columns}, count(*) from {_OF_SERIES} where {where} and ended >= ? and ended < ? group by {columns}"
    return base.execute(sql, (*kinds.values, *span)).fetchall()
