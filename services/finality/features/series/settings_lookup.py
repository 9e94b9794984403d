"""Reads the stored settings, pauses and excuses. It holds the only rule for which misses need no attention."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from finality.core.contracts.contract import Contract
from finality.core.job_key import parse_job_key
from finality.core.note_collections import Collection, Derived
from finality.core.notes import Notes
from finality.core.series_aliases import RENAMES, Aliases, aliases_of
from finality.features.series.profile import NO_PROFILE, Profile, tags_of
from finality.features.series.records import (
    BREAKS,
    EXCUSES,
    SETTINGS,
    SHARES,
    Break,
    Breaks,
    Excuse,
    Settings,
    series_id,
)
from finality.features.series.repeating_pauses import window_at, windows_between
from finality.index.member_table import MAX_MEMBERS
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.series_members import Member, is_placeholder_key
from finality.index.series_queries import first_runs_after
from finality.index.tables import changed_ms
from finality.index.timeline.records import MissFacts

_SKEW_MS = 3_600_000  # The clock of a job may be this far ahead. A key is remembered for much longer.


class Registry:
    """Looks up the settings, pauses, shares and excuses of series in the notes topic. Any thread may use it.

    All times except `now_ns` are in ms UTC.
    """

    def __init__(self, notes: Notes, now_ns: Callable[[], int]) -> None:
        self.notes = notes
        self.now_ns = now_ns
        self._excused = Derived(_excuses_by_series, EXCUSES, RENAMES)
        self._retired = Derived(_open_retirements, BREAKS, RENAMES)
        self._aliases = Derived(aliases_of, RENAMES)

    @property
    def aliases(self) -> Aliases:
        """The former names of series. A series has the settings, pauses and shares of all its names."""
        return self._aliases.get(self.notes, self.now_ns())

    @property
    def dismissals(self) -> int:
        """A number that grows with each change of a pause, retirement, excuse or name, and is 0 without any."""
        return BREAKS.changes(self.notes) + EXCUSES.changes(self.notes) + RENAMES.changes(self.notes)

    def settings(self, tenant: str, name: str) -> Settings:
        """Return the settings that `series set` has stored."""
        found = Settings(tenant, name)
        for one in self.stored(SETTINGS, tenant, name):
            found = Settings(tenant, name, found.fields | one.fields, found.labels | one.labels)
        return found

    def stored[T](self, kind: Collection[T], tenant: str, name: str) -> list[T]:
        """Return the records of one kind under all names of a series. That of the current name comes last."""
        if not kind.changes(self.notes):
            return []
        found = (kind.get(self.notes, series_id(tenant, key), self.now_ns()) for key in self.aliases.keys(tenant, name))
        return [one for one in found if one is not None]

    def describe(
        self, tenant: str, name: str, contract: Contract | None, labels: Mapping[str, str]
    ) -> tuple[Profile, dict[str, str]]:
        """The profile and the labels of a series, given its contract and the labels of a run."""
        return profile_of(self.settings(tenant, name), contract, labels)

    def breaks(self, tenant: str, name: str) -> tuple[Break, ...]:
        """The latest pauses and retirements of a series, oldest first."""
        return self.all_breaks(tenant, name).periods

    def all_breaks(self, tenant: str, name: str) -> Breaks:
        """Return a series' pauses and retirements, including repeating pauses and the retirements of members."""
        found = self.stored(BREAKS, tenant, name) or [Breaks(tenant, name, ())]
        return found[0] if len(found) == 1 else _joined(found, self.now_ns() // 10**6)

    def breaks_between(self, tenant: str, name: str, since: int, until: int) -> Iterator[Break]:
        """Yield the pauses, retirements and past windows of repeating pauses that overlap a period."""
        found = self.all_breaks(tenant, name)
        yield from (one for one in (*found.periods, *found.members) if one.since < until and one.outlasts(since))
        for pause in found.repeating:
            yield from reversed(list(windows_between(pause, since, min(until, self.now_ns() // 10**6))))

    def repeating_pause(self, tenant: str, name: str) -> Break | None:
        """Return the repeating pause that is set, whether or not one of its windows is open."""
        return next((one for one in self.all_breaks(tenant, name).repeating if not one.until), None)

    def current_break(self, tenant: str, name: str, jobs: IndexReader) -> Break | None:
        """Return the pause, retirement or window of a repeating pause that is in effect.

        A new run ends a retirement before the validator records that.
        """
        now_ms = self.now_ns() // 10**6
        for last in self.breaks(tenant, name)[-1:]:
            if last.outlasts(now_ms) and (last.until or not jobs.ask(first_runs_after, [(tenant, name, last.since)])):
                return last
        pause = self.repeating_pause(tenant, name)
        return next(windows_between(pause, now_ms, now_ms + 1), None) if pause else None

    def retired_members(self, tenant: str, name: str, jobs: IndexReader) -> list[tuple[Break, int]]:
        """Return each retirement of a member whose end is not recorded, with the start of a later run of it or 0."""
        periods = [one for one in self.all_breaks(tenant, name).members if not one.until]
        # With all misses dismissed, each member is represented by its latest run.
        members = jobs.members(tenant, name, 2 * MAX_MEMBERS, lambda miss: "dismissed") if periods else []
        rows = [member.row for member in members if not is_placeholder_key(member.row.run.job)]

        def returned(period: Break) -> int:
            own = [row for row in rows if period.applies_to(row.run.labels) and changed_ms(row.place) >= period.since]
            return min((start for row in own if (start := row.run.began // 10**6) > period.since), default=0)

        return [(period, returned(period)) for period in periods]

    @property
    def open_retirements(self) -> Mapping[tuple[str, str], Break]:
        """The retirements whose end has not been recorded, by tenant and series."""
        return self._retired.get(self.notes, self.now_ns())

    def deleted(self, jobs: IndexReader | None, tenants: frozenset[str] | None = None) -> frozenset[tuple[str, str]]:
        """Return the tenant and name of each deleted series. With `jobs`, one that has just run again is left out."""
        found = [
            (tenant, name, period.since)
            for (tenant, name), period in self.open_retirements.items()
            if period.is_deleted and (tenants is None or tenant in tenants)
        ]
        returned = jobs.ask(first_runs_after, found) if found and jobs is not None else {}
        return frozenset(row[:2] for row in found).difference(returned)

    def retirements(self) -> list[tuple[str, str, int]]:
        """The tenant, series and start of each retirement whose end has not been recorded."""
        return [(tenant, name, period.since) for (tenant, name), period in self.open_retirements.items()]

    def shared_with(self, tenant: str, name: str) -> tuple[str, ...]:
        """The other tenants that may see the status of a series."""
        return tuple(sorted({other for share in self.stored(SHARES, tenant, name) for other in share.tenants}))

    def excuse(self, job: str, attempts: int | None, began: int = 0) -> Excuse | None:
        """Return a job's excuse. It covers neither a further attempt nor a run that `began` after it was given."""
        found = EXCUSES.get(self.notes, job, self.now_ns())
        is_covered = found is not None and (attempts or 1) <= found.attempts and began <= found.at + _SKEW_MS
        return found if is_covered else None

    def excuse_of(self, run: StoredRun) -> Excuse | None:
        """The excuse that covers a run."""
        return self.excuse(run.job, run.judged_attempts, _began_ms(run))

    def dismissal(self, run: StoredRun) -> str:
        """Return the excuse, pause or retirement that suppresses a run's alerts, as text, or "" if there is none."""
        if not self.dismissals:
            return ""
        if excuse := self.excuse_of(run):
            return excuse.text
        missed = run.ended or run.late_since or self.now_ns()
        labels = member_labels(run)
        return self.dismissal_of(run.job, run.group, run.judged_attempts, run.began // 10**6, missed // 10**6, labels)

    def excused_runs(self, tenant: str, series: str) -> Mapping[str, Excuse]:
        """The excuses of a series' runs, by job key."""
        return self._excused.get(self.notes, self.now_ns()).get((tenant, series), {})

    def ending_of(self, series: str, miss: MissFacts) -> str:
        """Return why a miss no longer counts for the status and for alerts, or "".

        Like a success, an excused run also ends the earlier misses of its member, unless they are on a separate host.
        """
        missed = miss.at // 10**6
        labels = dict(miss.member.labels) if miss.member else {}
        if text := self.dismissal_of(miss.job, series, miss.attempt, miss.began // 10**6, missed, labels):
            return text
        for job, excuse in self.excused_runs(parse_job_key(miss.job).tenant, series).items() if series else ():
            is_own = not (excuse.member and miss.member) or Member.parse(excuse.member).overlaps(miss.member)
            if job != miss.job and missed <= excuse.began and is_own and miss.host_tag not in excuse.other_hosts:
                return excuse.text
        return ""

    def dismissal_of(
        self,
        job: str,
        series: str,
        attempts: int | None,
        began: int,
        missed: int,
        labels: Mapping[str, str] | None = None,
    ) -> str:
        """Return the reason why a job's miss needs no attention, or "". `labels` identify its member.

        A pause or a retirement covers the slots that were missed before its end. A retirement also covers earlier runs.
        A repeating pause covers the slots that were missed in its windows before it was set; it expects no later ones.
        """
        if excuse := self.excuse(job, attempts, began or missed):
            return excuse.text
        found = self.all_breaks(parse_job_key(job).tenant, series)
        is_slot = is_placeholder_key(job) and (attempts or 1) == 1
        for pause in found.repeating if is_slot else ():
            if began <= pause.since and window_at(pause, began):
                return pause.text
        for period in reversed([*(one for one in found.members if one.applies_to(labels or {})), *found.periods]):
            if period.is_undone and missed < period.since:
                continue
            if is_slot and period.outlasts(began):
                return period.text
            if period.kind == "retired" and began <= period.since and period.outlasts(missed):
                return period.text
        return ""


def profile_of(
    settings: Settings, contract: Contract | None, labels: Mapping[str, str]
) -> tuple[Profile, dict[str, str]]:
    """Return the profile and the labels of a series that has these settings. `labels` are those of a run."""
    fields = (contract.profile if contract else {}) | settings.fields
    merged = {**labels, **settings.labels}
    owner, description = (_one_line(fields.get(field, "")) for field in ("owner", "description"))
    if not (fields or merged):
        return NO_PROFILE, merged
    return Profile(owner, description, fields.get("runbook", ""), fields.get("severity", ""), tags_of(merged)), merged


def member_labels(run: StoredRun) -> Mapping[str, str]:
    """Return the labels by which a run belongs to a retired member. A missed slot's other labels are only copies."""
    return dict(run.member.labels) if is_placeholder_key(run.job) else run.labels


def had_begun(run: StoredRun, excused_ms: int) -> bool:
    """Whether an excuse from this time can be about this run, and not about an earlier one with the same key."""
    return _began_ms(run) <= excused_ms + _SKEW_MS


def _joined(records: list[Breaks], now_ms: int) -> Breaks:
    """Combine the records of a series' names, so that a pause or a retirement that is in effect comes last."""
    periods = [one for record in records for one in record.periods]
    return Breaks(
        records[-1].tenant,
        records[-1].name,
        tuple(sorted(periods, key=lambda one: (one.outlasts(now_ms), one.since))),
        tuple(one for record in records for one in record.repeating),
        tuple(one for record in records for one in record.members),
    )


def _open_retirements(notes: Notes, now_ns: int) -> dict[tuple[str, str], Break]:
    aliases = aliases_of(notes, now_ns)
    rows = [row for row in BREAKS.all(notes, now_ns).values() if row.name in aliases.keys(row.tenant, row.name)]
    found = [(row.tenant, row.name, last) for row in rows for last in row.periods[-1:] if not last.until]
    return {(tenant, aliases.current(tenant, name)): last for tenant, name, last in found}


def _excuses_by_series(notes: Notes, now_ns: int) -> dict[tuple[str, str], dict[str, Excuse]]:
    found: dict[tuple[str, str], dict[str, Excuse]] = {}
    aliases = aliases_of(notes, now_ns)
    for job, excuse in EXCUSES.all(notes, now_ns).items():
        found.setdefault((excuse.tenant, aliases.current(excuse.tenant, excuse.series)), {})[job] = excuse
    return found


def _began_ms(run: StoredRun) -> int:
    """Return the latest time at which the relevant attempt can have begun.

    A wrong clock can put the reported start after the time of its entry.
    """
    if failure := run.standing_failure:
        return min(failure.missed_ns, failure.time_ns) // 10**6
    return min(run.began, run.time_ns or run.began) // 10**6


def _one_line(text: str) -> str:
    return text if text.isprintable() else "".join(one if one.isprintable() else " " for one in text).strip()
