"""Keeps one row for each member of a series, and decides which members count and which have not recovered."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

from finality.index.database import Database
from finality.index.runs import Run, RunState
from finality.index.series_members import DAY, PACE_RUNS, SILENCE, Activity, Member, counts_until
from finality.index.slot_recovery import may_have_other_cause, slot_awaiting_scheduler
from finality.index.tables import changed_ms, order_time
from finality.index.time_limits import missed_limit

__all__ = [
    "MOST_MEMBERS",
    "Health",
    "MemberRow",
    "bounded_time",
    "current_members",
    "current_members_of_each",
    "health_of",
    "member_runs",
    "miss_time",
    "refresh_members",
]

MOST_MEMBERS = 1_000  # A series is judged by this many of its latest members, and as many failing ones.
_SKEW = 300 * 10**9
_HEALTHY = ("running", "succeeded", "cancelled")
_OWN = "where series = ? and member = ?"
_RUNS = f"from jobs indexed by jobs_by_member {_OWN}"
_NEWEST = "order by at desc, place desc"
_MEMBERS = "select at, place, member, job, state, started, until, missed, met from members where series = ?"
_LATEST_RUNS = f"select at, place, id, state, missed, tags {_RUNS} {_NEWEST} limit"
_LATEST_MISS = (
    f"select missed, place, id, state from jobs indexed by jobs_by_miss {_OWN} and missed is not null "
    "order by missed desc, place desc limit 1"
)
_LATEST_SUCCESS = f"select at, id {_RUNS} and (at, place) > (?, ?) and state = 'succeeded' {_NEWEST} limit 1"


class MemberRow(NamedTuple):
    """A row of the table `members`.

    `at` and `place` are those of the member's latest run. `job` and `state` belong to the run that determines its
    status. `started` is its latest start, or 0 if it has only missed slots. `until` is the result of `counts_until`.
    Either `missed` is the time of a miss from which it has not recovered, or `met` is the start of its latest success.
    """

    at: int
    place: int
    key: str
    job: int
    state: RunState
    started: int
    until: int
    missed: int | None
    met: int | None

    @property
    def member(self) -> Member:
        """The instance and `splitBy` labels that identify this member of the series."""
        return Member.parse(self.key)


class Health(NamedTuple):
    """The keys of the members that have not recovered from a miss.

    Those in `failing` still count. Those in `aged` have been inactive for so long that they no longer do.
    """

    failing: frozenset[str] = frozenset()
    aged: frozenset[str] = frozenset()


def bounded_time(run: Run, time: int, place: int) -> int:
    """Return a time of a run for ordering. A time well after the run's outcome is replaced by the arrival time."""
    arrived = max(changed_ms(place) * 10**6, run.time_ns) if run.outcome and run.time else time
    return order_time(arrived if time > arrived + _SKEW else time, place)


def miss_time(run: Run, at: int, place: int) -> int:
    """Return the time after which a successful run must start to count as a recovery from this miss.

    `at` is the event time by which the missed run is ordered.
    """
    if limit := missed_limit(run):
        return bounded_time(run, limit, place)
    if failure := run.standing_failure:
        return bounded_time(run, failure.missed_ns, place)
    has_end = run.outcome and run.end and run.reason != "NEVER_BEGAN"
    if has_end:
        return max(at, bounded_time(run, run.ended or 0, place))
    return run.late_since or at


def refresh_members(base: Database, members: Sequence[tuple[int, str]]) -> None:
    """Compute the rows of these members again, each given by series and key. One without runs is deleted."""
    results = base.execute_each(f"{_LATEST_RUNS} {PACE_RUNS}", members)
    runs = {own: latest for own, found in zip(members, results, strict=True) if (latest := found.fetchall())}
    with_gaps = [own for own, latest in runs.items() if any(run[3] == "missed" for run in latest)]
    for own, found in zip(with_gaps, base.execute_each(f"{_LATEST_RUNS} 100", with_gaps), strict=True):
        runs[own] = found.fetchall()
    misses = [found.fetchone() for found in base.execute_each(_LATEST_MISS, list(runs))]
    since = [(*own, *(miss or (runs[own][-1][0], -1))[:2]) for own, miss in zip(runs, misses, strict=True)]
    met = [found.fetchone() for found in base.execute_each(_LATEST_SUCCESS, since)]
    rows = []
    for (series, key), miss, success in zip(runs, misses, met, strict=True):
        latest = runs[series, key]
        row = _row_of(key, latest, miss, success)
        if miss and row.state in _HEALTHY and may_have_other_cause(latest[0][5]):
            row = _awaiting_scheduler(base, series, row, [row]) or row
        rows.append((series, *row))
    base.executemany(f"delete from members {_OWN}", members)
    base.executemany("insert into members values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", rows)


def _awaiting_scheduler(base: Database, series: int, row: MemberRow, peers: Iterable[MemberRow]) -> MemberRow | None:
    """Return the row with the status of its missed slot, if only pushes have followed that slot among `peers`."""
    slot = slot_awaiting_scheduler(base, series, row.key, (peer.key for peer in peers))
    return row._replace(missed=slot[0], job=slot[1], state=slot[2], met=None) if slot else None


def _row_of(key: str, latest: Sequence[Any], miss: Any, success: Any) -> MemberRow:
    """Build a member's row from the results of `_LATEST_RUNS`, `_LATEST_MISS` and `_LATEST_SUCCESS`."""
    at, place, job, state, own_miss, _ = latest[0]
    met = success[0] if success else None
    starts = [run[0] for run in latest if run[3] != "missed"]
    missed = miss[0] if miss and met is None else None
    if missed is not None and (miss[3] == "overdue" or at < missed) and state in _HEALTHY:
        job, state = miss[2:]  # A miss stays visible although another run started before it was over.
    elif success and own_miss is not None:  # The latest run or attempt started after its own miss had recovered.
        job = success[1]
        state = "succeeded"
    return MemberRow(at, place, key, job, state, max(starts, default=0), counts_until(starts or [at]), missed, met)


def current_members(base: Database, series: int) -> list[MemberRow]:
    """The members that make up the status of a series, newest first.

    Of two that overlap, the newer one counts. The older counts too if it has missed since the newer one started, or if
    it has a missed slot that still needs its scheduler.
    """
    return _counting(base, series, _members(base, series))


def current_members_of_each(base: Database, series: Sequence[int]) -> list[list[MemberRow]]:
    """Return for each series the members (instances and label values) that make up its status, newest first."""
    return [_counting(base, *own) for own in zip(series, _members_of_each(base, series), strict=True)]


def _counting(base: Database, series: int, rows: list[MemberRow]) -> list[MemberRow]:
    if len(rows) <= 1:
        return rows
    aged, kept = _aged(base, series, rows), _Overlaps()
    good = _Overlaps([row for row in rows if row.met is not None and row.key not in aged])
    for row in rows:
        if row.key in aged:
            continue
        # A make-up run that is cancelled or hangs can start after the success that has recovered its slot.
        has_recovered = row.missed is not None and any(row.missed <= (one.met or 0) < row.at for one in good.of(row))
        if has_recovered and not _awaiting_scheduler(base, series, row, good.of(row)):
            continue
        if not (newer := list(kept.of(row))):
            kept.add(row)
        elif row.missed is not None and all(other.state in _HEALTHY for other in newer):
            peers = (other for other in rows if row.member.overlaps(other.member))
            if all(other.at < row.missed for other in newer):
                kept.add(row)
            elif slot := _awaiting_scheduler(base, series, row, peers):
                kept.add(slot)
    return kept.rows


def health_of(base: Database, series: int) -> Health:
    """Which members of a series have not recovered."""
    rows = _members(base, series)
    good, aged = _Overlaps([row for row in rows if row.met is not None]), _aged(base, series, rows)
    failing = frozenset(
        row.key
        for row in rows
        if row.missed is not None
        and (
            all((other.met or 0) < row.missed for other in good.of(row))
            or _awaiting_scheduler(base, series, row, good.of(row))
        )
    )
    return Health(failing - aged, failing & aged)


def member_runs(
    base: Database, series: int, member: Member, span: tuple[int, int], limit: int, tie: str
) -> list[tuple[int, str]]:
    """The row and key of the first runs from `span[0]` towards `span[1]` among the members that overlap this one.

    `tie` is the column that orders runs with the same time.
    """
    keys = {member.key, *(row.key for row in _members(base, series) if member.overlaps(row.member))}
    order = f"at desc, {tie} desc" if span[0] > span[1] else f"at, {tie}"
    sql = f"select at, {tie}, key, id {_RUNS} and at between ? and ? order by {order} limit ?"
    runs = [run for key in keys for run in base.execute(sql, (series, key, *sorted(span), limit))]
    return [(number, key) for _, _, key, number in sorted(runs, reverse=span[0] > span[1])[:limit]]


def _members(base: Database, series: int) -> list[MemberRow]:
    return _members_of_each(base, [series])[0]


def _members_of_each(base: Database, series: Sequence[int]) -> list[list[MemberRow]]:
    results = base.execute_each(f"{_MEMBERS} {_NEWEST} limit ?", [(one, MOST_MEMBERS) for one in series])
    each = [found.fetchall() for found in results]
    older = f"{_MEMBERS} and missed is not null and (at, place) < (?, ?) {_NEWEST} limit ?"
    for one, rows in zip(series, each, strict=True):
        if len(rows) == MOST_MEMBERS:
            rows.extend(base.execute(older, (one, *rows[-1][:2], MOST_MEMBERS)))
    return [list(map(MemberRow._make, rows)) for rows in each]


def _aged(base: Database, series: int, rows: Sequence[MemberRow]) -> set[str]:
    """Return the keys of the members that have been inactive for too long to count.

    A member's missed slots stop counting together with it, once the other members have run on a later day.
    """
    if not rows or rows[0].at - min(row.started or row.at for row in rows) < SILENCE:
        return set()
    activity = Activity.of(partial(_latest_start, base, series), rows[0].at)
    ran, aged = _Overlaps([row for row in rows if row.started]), set()
    for row in rows:
        owners = [row] if row.started else list(ran.of(row)) or [row]
        is_silent = all(activity.has_aged(owner.started or owner.at, owner.until) for owner in owners)
        if is_silent and row.at // DAY < activity.newest // DAY:
            aged.add(row.key)
    return aged


def _latest_start(base: Database, series: int, until: int) -> int:
    sql = "select at from jobs indexed by jobs_by_series where series = ? and at <= ? and state != 'missed'"
    return int((base.execute(f"{sql} order by at desc limit 1", (series, until)).fetchone() or (0,))[0])


class _Overlaps:
    """Indexes a series' members (its runs grouped by instance and `splitBy` labels), to find those for which
    `Member.overlaps` is true without comparing all pairs.
    """

    def __init__(self, rows: Sequence[MemberRow] = ()) -> None:
        self.rows: list[MemberRow] = []
        self._by_labels: dict[tuple[str, ...], dict[object, list[MemberRow]]] = {}
        for row in rows:
            self.add(row)

    def add(self, row: MemberRow) -> None:
        self.rows.append(row)
        labels = row.member.labels
        by_values = self._by_labels.setdefault(tuple(dict(labels)), {})
        for key in (None, labels, (row.member.instance, labels)):
            by_values.setdefault(key, []).append(row)

    def of(self, row: MemberRow) -> Iterator[MemberRow]:
        instance, labels = member = row.member
        for names, by_values in self._by_labels.items():
            keys: list[object] = [None]
            if names == tuple(dict(labels)):
                keys = [(instance, labels), ("", labels)] if instance else [labels]
            yield from (other for key in keys for other in by_values.get(key, ()) if member.overlaps(other.member))
