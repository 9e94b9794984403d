"""Decides which hosts of a series are separate, for recoveries, alerts, excuses and the series' page (ADR 75).

Without `splitBy`, the index stores all hosts as one member. Two of them are separate if each has started a scheduled
run in the same two recent slots or intervals. Without fixed slots, so are two whose pings have alternated twice, as in
A, B, A, B. Hosts are given by their tags, and times are ns UTC.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import groupby

from finality.calendar.compiled import is_rolling
from finality.core.contracts.contract import Contract
from finality.core.event import PING, TRIGGER
from finality.index.database import Database
from finality.index.packed_entries import unpack
from finality.index.rows import Row, rows_by_id, rows_by_key
from finality.index.run_merging import decode_run
from finality.index.runs import LATEST, StoredRun
from finality.index.search_text import tag_of
from finality.index.series_members import DAY, is_placeholder_key
from finality.index.series_table import find_series_id
from finality.index.timeline.adapter.host_slots import HOST, host_slots_of, host_tag
from finality.index.timeline.records import HostSlots, MissFacts, Success
from finality.index.verdict_table import decode_verdict, verdicts_of

_SHARED_SLOTS = 2
_ALTERNATIONS = 2
_PING = tag_of(f"{PING}=true")
_PING_MEMORY_NS = 35 * DAY  # This includes the previous run of a monthly job.
_MAX_RUNS = 100  # of one host in the slots that are compared
_MAX_HOSTS = 100  # A search for hosts reads one run of each, and stops after this many.
_MAX_MISSES = 1_000


class ParallelHosts:
    """Answers from one state of the index."""

    def __init__(self, base: Database) -> None:
        self._base = base
        self._pairs: set[tuple[int, str, str]] = set()  # A host that keeps failing has many misses.

    def separate(self, series: int, success: Success, miss: MissFacts) -> bool:
        """Whether a success and a miss happened on two hosts that each have to run the job.

        If the index has dropped the runs that made the miss' host separate, it is separate from every other host.
        """
        if miss.host is None or success.job == miss.partner or success.host in ("", miss.host.host):
            return False
        if self.are_separate(series, success.host, miss.host):
            return True
        return miss.was_separate and not any(self.others(series, miss.host))

    def are_separate(self, series: int, other: str, own: HostSlots | None) -> bool:
        """Whether another host is separate from a run's host, in the slots up to that run."""
        if own is None or other in ("", own.host):
            return False
        pair = (series, other, own.host)
        if pair not in self._pairs:
            if not (self._share_slots(series, other, own) or self._have_alternated(series, other, own)):
                return False
            self._pairs.add(pair)
        return True

    def others(self, series: int, own: HostSlots | None) -> Iterator[str]:
        """Yield the hosts that are separate from a run's host."""
        if own is None:
            return
        has_pinged = len(self._ping_times(series, own.host, own)) >= _ALTERNATIONS
        if has_pinged or len(self._slots_used(series, own.host, own)) >= _SHARED_SLOTS:
            hosts = (_tag(row) for row in self.latest_runs(series, _compared_since(own), own.bounds[-1]))
            yield from (host for host in hosts if self.are_separate(series, host, own))

    def latest_runs(self, series: int, since: int, until: int, limit: int = _MAX_HOSTS) -> Iterator[Row]:
        """Yield the latest run of each host in a period, newest first."""
        hosts: list[str] = []
        for _ in range(limit):
            sql = (
                "select id, at from jobs indexed by jobs_by_series where series = ? and at >= ? and at <= ? "
                f"and state != 'missed' {'and instr(tags, ?) = 0 ' * len(hosts)}order by at desc limit 1"
            )
            if (found := self._base.execute(sql, (series, since, until, *hosts)).fetchone()) is None:
                return
            job, until = found
            (row,) = rows_by_id(self._base, [job])
            if (host := _tag(row)) and host not in hosts:
                hosts.append(host)
                yield row
            else:
                until -= 1

    def _share_slots(self, series: int, other: str, own: HostSlots) -> bool:
        used = self._slots_used(series, other, own)
        return len(used) >= _SHARED_SLOTS and len(used & self._slots_used(series, own.host, own)) >= _SHARED_SLOTS

    def _have_alternated(self, series: int, other: str, own: HostSlots) -> bool:
        pings = sorted((at, host) for host in (other, own.host) for at in self._ping_times(series, host, own))
        turns = [host for host, _ in groupby(host for _, host in pings)]
        return len(turns) >= 2 * _ALTERNATIONS

    def _ping_times(self, series: int, host: str, slots: HostSlots) -> list[int]:
        """Return the starts of the latest runs that a host has reported by pings, if those count for these slots."""
        if not slots.is_ping:
            return []
        sql = (
            "select at from jobs indexed by jobs_by_series where series = ? and at >= ? and at < ? "
            f"and instr(tags, ?) > 0 and instr(tags, ?) > 0 order by at desc limit {_MAX_RUNS}"
        )
        return [
            at for (at,) in self._base.execute(sql, (series, _compared_since(slots), slots.bounds[-1], host, _PING))
        ]

    def _slots_used(self, series: int, host: str, slots: HostSlots) -> set[int]:
        """Return the positions of the slots in which a host has started a scheduled run."""
        sql = (
            "select id from jobs indexed by jobs_by_series where series = ? and at >= ? and at < ? "
            f"and instr(tags, ?) > 0 and state != 'missed' order by at desc limit {_MAX_RUNS}"
        )
        jobs = [job for (job,) in self._base.execute(sql, (series, slots.bounds[0], slots.bounds[-1], host))]
        runs = [run for run in self._replaced_runs(series, slots) if host_tag(run.labels.get(HOST, "")) == host]
        if len(jobs) + len(runs) >= _SHARED_SLOTS:
            runs += [row.run for row in rows_by_id(self._base, jobs)]
        scheduled = (run for run in runs if run.labels.get(TRIGGER, "") in ("", "scheduled") and not run.uncounted)
        positions = {bisect_right(slots.bounds, run.slot_ns or run.appeared) for run in scheduled}
        return positions - {0, len(slots.bounds)}

    def _replaced_runs(self, series: int, slots: HostSlots) -> Iterator[StoredRun]:
        """Yield the runs of these slots whose keys were used again, so that their jobs now show a later run."""
        sql = (
            "select past.entry, past.inherited from past indexed by past_by_period join jobs using (id) "
            f"where past.counted >= ? and past.counted < ? and jobs.series = ? and jobs.at >= ? limit {_MAX_RUNS}"
        )
        rows = self._base.execute(sql, (slots.bounds[0], slots.bounds[-1], series, slots.bounds[-1])).fetchall()
        runs = (decode_run(unpack(self._base, entry), inherited) for entry, inherited in rows)
        return (run for run in runs if not is_placeholder_key(run.job))


def is_separate_host(base: Database, tenant: str, series: str, own: HostSlots) -> bool:
    """Whether any other host is separate from a run's host."""
    return any(ParallelHosts(base).others(find_series_id(base, tenant, series), own))


def hosts_apart_from(base: Database, key: str) -> tuple[str, ...]:
    """Return the hosts whose misses a success of this job would not recover, including those not reported yet."""
    with _unredacted(base):
        (row,) = rows_by_key(base, [key])
        if row is None or not row.run.compares_hosts:
            return ()
        own = verdicts_of(base, [row])[0].execution
        series = find_series_id(base, row.run.tenant, row.run.group)
        hosts = ParallelHosts(base)
        sql = "select verdict from verdicts indexed by standing_misses where series = ? and stands > 0"
        found = base.execute(f"{sql} order by missed desc limit {_MAX_MISSES}", (series,)).fetchall()
        failing = {slots for (text,) in found if (slots := decode_verdict(text).execution.host_slots)}
        apart = {slots.host for slots in failing if hosts.are_separate(series, own.host, slots)}
        return tuple(sorted(apart.union(hosts.others(series, own.host_slots))))


def stopped_hosts(base: Database, series_name: str, contract: Contract | None, *, with_aged: bool = False) -> list[Row]:
    """Return the last run of each separate host that has left out a whole slot, newest first.

    A host that has aged is included only on request, because that search can read every run of the series. There
    are none if the contract expects each host, because such a host misses its slots instead.
    """
    if contract is None or (expect := contract.expect) is None or is_rolling(expect):
        return []
    if expect.per == "series" and HOST in contract.split_by:
        return []
    series = find_series_id(base, contract.tenant, series_name)
    hosts = ParallelHosts(base)
    newest = next(hosts.latest_runs(series, 0, LATEST, limit=1), None)
    if newest is None or (current := host_slots_of(newest.run, contract)) is None:
        return []
    since = 0 if with_aged else 2 * current.bounds[-2] - current.aged_at
    absent = (row for row in hosts.latest_runs(series, since, LATEST) if row.run.began < current.bounds[-3])
    return [row for row in absent if any(hosts.others(series, host_slots_of(row.run, contract)))]


def _compared_since(slots: HostSlots) -> int:
    return max(0, min(slots.bounds[0], slots.bounds[-2] - _PING_MEMORY_NS)) if slots.is_ping else slots.bounds[0]


def _tag(row: Row) -> str:
    return host_tag(row.run.labels.get(HOST, ""))


@contextmanager
def _unredacted(base: Database) -> Iterator[None]:
    """Read the hosts of redacted runs too. Only their tags may be returned."""
    hidden = base.hidden
    base.hidden = frozenset()
    try:
        yield
    finally:
        base.hidden = hidden
