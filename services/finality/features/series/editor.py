"""Validates and stores changes to series and excuses, each with an entry in the audit trail."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from collections.abc import Collection as Items
from secrets import token_hex
from typing import Any, Literal

from msgspec.structs import replace

from finality.core.contracts.descriptive_fields import MAX_DESCRIPTION, MAX_OWNER, MAX_RUNBOOK, RUNBOOK
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.errors import DependencyError, UsageError
from finality.core.job_key import parse_job_key
from finality.core.note_collections import Collection, Write
from finality.core.series_aliases import RENAMES, Rename
from finality.features.series.destinations import (
    DESTINATIONS,
    Choice,
    Subject,
    chosen,
    has_declined,
    parse_destinations,
    require_allowed,
    require_room,
)
from finality.features.series.documents import break_document
from finality.features.series.profile import SEVERITIES, check_labels
from finality.features.series.records import (
    BREAKS,
    EXCUSES,
    SETTINGS,
    SHARES,
    Break,
    Breaks,
    Excuse,
    Settings,
    Share,
    series_id,
)
from finality.features.series.repeating_pauses import check_repetition
from finality.features.series.settings_lookup import Registry
from finality.index.member_table import MAX_MEMBERS
from finality.index.parallel_hosts import hosts_apart_from
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun
from finality.index.series_queries import first_runs_after
from finality.options import ReceiverOptions
from finality.settings.scrubbing import scrub
from finality.site.audit.actor import actor
from finality.site.audit.changes import Change, change_of
from finality.site.audit.stored_changes import AUDIT

_MAX_REASON = 200
_MAX_BREAKS = 20
_MAX_RETIRED_MEMBERS = 100
_MAX_TENANTS = 100
_TENANT = re.compile("[A-Za-z0-9][-A-Za-z0-9_.]{0,62}")  # Only such a tenant can have contracts.
_PAUSE_NS = range(60 * 10**9, 366 * 86_400 * 10**9 + 1)


class Editor:
    """Changes series on behalf of the current actor, with one audit reason. Invalid input raises `UsageError`.

    A new value is stored under the first name of a series. The value that it replaces is removed under every name.
    """

    def __init__(self, registry: Registry, jobs: IndexReader, reason: str, via: Write | None = None) -> None:
        _check_text("reason", reason, _MAX_REASON)
        self._registry = registry
        self._jobs = jobs
        self._reason = scrub(reason.strip())
        self._via = via
        self._now_ms = registry.now_ns() // 10**6

    def described(self, tenant: str, name: str, fields: Mapping[str, str], labels: Mapping[str, str]) -> Settings:
        """Validate new fields and labels for a series, and return the resulting settings without storing them."""
        _check_fields(fields)
        check_labels(labels)
        old = self._registry.settings(tenant, name)
        new = Settings(tenant, name, _merged(old.fields, fields), _merged(old.labels, labels))
        check_labels(new.labels)
        return new

    def describe(self, tenant: str, name: str, fields: Mapping[str, str], labels: Mapping[str, str]) -> None:
        """Set a series' fields, such as its owner, and its labels. An empty value clears one."""
        old = self._registry.settings(tenant, name)
        new = self.described(tenant, name, fields, labels)
        if new != old:
            shown = [one.fields | {f"labels.{key}": value for key, value in one.labels.items()} for one in (old, new)]
            records: dict[str, Settings | None] = {}
            for at, key in enumerate(self._registry.aliases.keys(tenant, name)):
                own = self._stored(SETTINGS, tenant, key) or Settings(tenant, key)
                given = [dict.fromkeys(one, "") if at else one for one in (fields, labels)]
                own = Settings(tenant, key, _merged(own.fields, given[0]), _merged(own.labels, given[1]))
                records[key] = own if own.fields or own.labels else None
            self._store_series(SETTINGS, tenant, name, records, *shown)

    def notify(self, subject: Subject, texts: Sequence[str], receivers: Mapping[str, ReceiverOptions]) -> None:
        """Replace a series' or contract's alert destinations.

        An existing one may stay even if it is no longer allowed. A series that gets none declines the last resort too.
        """
        old = chosen(self._registry.notes, subject, self._registry.now_ns())
        new = parse_destinations(texts)
        require_allowed(receivers, subject.tenant, [one for one in new if one not in old])
        if not new and subject.kind == "series":
            if not has_declined(self._registry.notes, subject, self._registry.now_ns()):
                self._store_choice(subject, old, Choice(subject.tenant, ()))
        elif new != old:
            require_room(self._registry.notes, subject, new, self._registry.now_ns())
            self.store_destinations(subject, new)

    def store_destinations(self, subject: Subject, new: tuple[str, ...]) -> None:
        """Replace destinations with ones that the tenant already uses, so that they need no check."""
        old = chosen(self._registry.notes, subject, self._registry.now_ns())
        if new != old:
            self._store_choice(subject, old, Choice(subject.tenant, new) if new else None)

    def _store_choice(self, subject: Subject, old: tuple[str, ...], choice: Choice | None) -> None:
        new = choice.destinations if choice else ()
        shown = [{subject.kind: subject.name, "notify": ", ".join(found)} for found in (old, new)]
        change = self._change("destinations", subject.tenant, subject.name, *shown)
        first, *others = subject.stored_as(self._registry.aliases)
        self._store(DESTINATIONS, {first.ident: choice} | {one.ident: None for one in others}, change)

    def pause(self, tenant: str, name: str, duration: str, every: str = "", zone: str = "") -> None:
        """Pause a series for `duration`, so that no runs are expected. This replaces a current pause or retirement.

        With `every`, the pause repeats at that time in `zone`, and replaces only another repeating pause.
        """
        try:
            length = parse_written_duration(duration)
        except ValueError as error:
            raise UsageError(f"the duration {duration[:40]!r} {error}") from None
        if length not in _PAUSE_NS:
            raise UsageError("a pause lasts from 1m to 366d; retire a series that will not run again")
        if every:
            check_repetition(every, zone, length // 10**6)
            pause = self._break("paused", every=every.strip(), zone=zone or "UTC", lasts=length // 10**6)
            self.set_repeating_pause(tenant, name, pause)
        elif zone:
            raise UsageError("only a repeating pause has a time zone; add --every, or leave out --zone")
        else:
            self._set_break(tenant, name, replace(self._break("paused"), until=self._now_ms + length // 10**6))

    def set_repeating_pause(self, tenant: str, name: str, new: Break | None) -> None:
        """End a series' repeating pause, if it has one, and start `new` now."""
        old = self._registry.repeating_pause(tenant, name)

        def change(breaks: Breaks, is_first: bool) -> Breaks:
            pauses = [replace(one, until=one.until or self._now_ms) for one in breaks.repeating]
            pauses += [replace(new, since=self._now_ms)] if new and is_first else []
            return replace(breaks, repeating=tuple(pauses[-_MAX_BREAKS:]))

        if old or new:
            shown = [{"repeating_pause": _repetition(one)} if one else {} for one in (old, new)]
            self._change_breaks(tenant, name, change, *shown)

    def retire(self, tenant: str, name: str) -> None:
        """Retire a series, so that no runs are expected until it runs again."""
        self._require_reason()
        self._set_break(tenant, name, self._break("retired"))

    def retire_member(self, tenant: str, name: str, labels: Mapping[str, str]) -> None:
        """Retire the members with these labels, so that no runs are expected of them until they run again."""
        self._require_reason()
        check_labels(labels)
        self.restore_members(tenant, name)
        breaks = self._registry.all_breaks(tenant, name)
        retired = [one for one in breaks.members if not one.until]
        if any(one.labels == labels for one in retired):
            return
        new = self._break("retired", labels=dict(labels))
        known = [dict(one.row.run.member.labels) for one in self._jobs.members(tenant, name, 2 * MAX_MEMBERS)]
        _check_member(new, [own for own in known if own and not any(one.applies_to(own) for one in retired)])

        def change(own: Breaks, is_first: bool) -> Breaks:
            kept = sorted(own.members, key=lambda one: (not one.until, one.since))[1 - _MAX_RETIRED_MEMBERS :]
            return replace(own, members=(*kept, new)) if is_first else own

        self._change_breaks(tenant, name, change, *[{f"member.{new.member}": state} for state in ("active", "retired")])

    def restore_members(self, tenant: str, name: str) -> None:
        """Record the end of the retirement of each member that has run again."""
        for period, returned in self._registry.retired_members(tenant, name, self._jobs):
            if returned:
                self._restore_member(tenant, name, period, min(returned, self._now_ms))

    def _restore_member(self, tenant: str, name: str, period: Break, until_ms: int) -> None:
        def change(breaks: Breaks, is_first: bool) -> Breaks:
            members = [replace(one, until=until_ms) if one == period else one for one in breaks.members]
            return replace(breaks, members=tuple(members))

        shown = [{f"member.{period.member}": state} for state in ("retired", "active")]
        self._change_breaks(tenant, name, change, *shown)

    def store_rename(self, tenant: str, name: str, new: Rename | None) -> None:
        """Make a name an alias of another, or free it again."""
        old = self._stored(RENAMES, tenant, name)
        if old is not None and old.is_copied and new is None:
            self._correct_outdated_records(tenant, name)
        if new != old:
            shown = [{"state": f"renamed to {one.new_name}" if one else "active"} for one in (old, new)]
            self._store_series(RENAMES, tenant, name, {name: new}, *shown)

    def _correct_outdated_records(self, tenant: str, name: str) -> None:
        """Give a former name the present settings of its series, because an earlier release has left old ones there.

        A share that has ended since would otherwise return with the name.
        """
        now_ns = self._registry.now_ns()
        settings = self._registry.settings(tenant, name)
        shared = self._stored(SHARES, tenant, name)
        tenants = tuple(one for one in self._registry.shared_with(tenant, name) if shared and one in shared.tenants)
        subject = Subject(tenant, "series", name)
        destinations = chosen(self._registry.notes, subject, now_ns)
        ident = series_id(tenant, name)
        self._write(SETTINGS, {ident: settings if settings.fields or settings.labels else None})
        self._write(SHARES, {ident: Share(tenant, name, tenants) if tenants else None})
        self._write(DESTINATIONS, {subject.ident: Choice(tenant, destinations) if destinations else None})
        self._write(BREAKS, {ident: None})

    def mark_deleted(self, tenant: str, name: str) -> None:
        """Retire a series, and hide it until it runs again."""
        self._set_break(tenant, name, self._break("retired", is_deleted=True))

    def undo_deletion(self, tenant: str, name: str, interrupted: Break | None) -> None:
        """Let the misses stand that the last deletion has ended, and resume the pause or retirement that it ended."""
        periods = self._registry.breaks(tenant, name)
        deletion = next((one for one in reversed(periods) if one.is_deleted), None)
        if deletion is None or deletion.is_undone:
            return
        returned = self._jobs.ask(first_runs_after, [(tenant, name, deletion.since)])
        undone = replace(deletion, until=deletion.until or min([self._now_ms, *returned.values()]), is_undone=True)
        resumed = None
        if interrupted is not None and interrupted.outlasts(self._now_ms) and deletion is periods[-1]:
            has_ended = interrupted.kind == "retired" and bool(returned)
            resumed = None if has_ended else replace(interrupted, since=self._now_ms)

        def change(breaks: Breaks, is_first: bool) -> Breaks:
            own = [undone if one.is_deleted and one.since == undone.since else one for one in breaks.periods]
            return replace(breaks, periods=tuple([*own, resumed] if resumed and is_first else own)[-_MAX_BREAKS:])

        self._change_breaks(tenant, name, change, _state(deletion), _state(resumed))

    def resume(self, tenant: str, name: str) -> None:
        """End a pause or a retirement, if there is one."""
        self._set_break(tenant, name, None)

    def share(self, tenant: str, name: str, added: Items[str] = (), removed: Items[str] = ()) -> None:
        """Change which other tenants see the status of a series."""
        old = self._registry.shared_with(tenant, name)
        new = tuple(sorted({*old, *added}.difference(removed)))
        if not 0 < len(added) + len(removed) <= _MAX_TENANTS or len(new) > _MAX_TENANTS:
            raise UsageError(f"name at least one tenant; a series can be shared with at most {_MAX_TENANTS}")
        for other in added:
            if other == tenant or not _TENANT.fullmatch(other):
                raise UsageError(f"the series cannot be shared with {other[:40]!r}; give the name of another tenant")
        if unknown := sorted(set(removed).difference(old)):
            raise UsageError(
                f"the series is not shared with {unknown[0][:40]!r}; 'finality series show' lists its tenants"
            )
        records: dict[str, Share | None] = {}
        for at, key in enumerate(self._registry.aliases.keys(tenant, name)):
            own = self._stored(SHARES, tenant, key)
            tenants = {*(own.tenants if own else ()), *(() if at else added)}.difference(removed)
            records[key] = Share(tenant, key, tuple(sorted(tenants))) if tenants else None
        if new != old:
            shown = [{f"shared_with.{other}": True for other in one} for one in (old, new)]
            self._store_series(SHARES, tenant, name, records, *shown)

    def excuse(self, run: StoredRun) -> Excuse:
        """Excuse a run that has missed its contract, or that has failed and waits for an action."""
        self._require_reason()
        if run.is_rerun:
            raise UsageError("this run is an attempt of another job; excuse the original job instead")
        if not run.miss and run.state not in ("failed", "overdue"):
            raise UsageError("this run has not missed its contract, so there is nothing to excuse")
        tenant = parse_job_key(run.job).tenant
        attempts = run.attempts or 1
        first_start = (run.slot_ns or run.appeared) if attempts > 1 else run.began
        began = min(first_start // 10**6, self._now_ms)
        other_hosts = self._jobs.ask(hosts_apart_from, run.job)
        excuse = Excuse(
            tenant,
            run.reported_series,
            run.member.key,
            began,
            attempts,
            actor(),
            self._reason,
            self._now_ms,
            other_hosts,
        )
        self._store_excuse(run.job, excuse)
        return excuse

    def withdraw_excuse(self, job: str) -> None:
        """Remove the excuse of a run."""
        self._store_excuse(job, None)

    def _require_reason(self) -> None:
        if not self._reason:
            raise UsageError("a reason is required; it is stored in the audit trail")

    def _break(self, kind: Literal["paused", "retired"], **fields: Any) -> Break:
        return Break(kind, self._now_ms, 0, actor(), self._reason, **fields)

    def _set_break(self, tenant: str, name: str, new: Break | None) -> None:
        old = next((one for one in self._registry.breaks(tenant, name)[-1:] if one.outlasts(self._now_ms)), None)

        def change(breaks: Breaks, is_first: bool) -> Breaks:
            periods = list(breaks.periods)
            if periods and (last := periods[-1]).outlasts(self._now_ms):
                returned = {} if last.until else self._jobs.ask(first_runs_after, [(tenant, name, last.since)])
                periods[-1] = replace(last, until=min([self._now_ms, *returned.values()]))
            return replace(breaks, periods=tuple([*periods, new] if new and is_first else periods)[-_MAX_BREAKS:])

        if old or new:
            self._change_breaks(tenant, name, change, _state(old), _state(new))

    def _change_breaks(
        self, tenant: str, name: str, change: Callable[[Breaks, bool], Breaks], *shown: Mapping[str, Any]
    ) -> None:
        """Call `change` with the record of each name of a series, and with whether that name is the first."""
        records: dict[str, Breaks | None] = {}
        for at, key in enumerate(self._registry.aliases.keys(tenant, name)):
            old = self._stored(BREAKS, tenant, key) or Breaks(tenant, key, ())
            if (new := change(old, not at)) != old:
                records[key] = new
        self._store_series(BREAKS, tenant, name, records, *shown)

    def _store_excuse(self, job: str, new: Excuse | None) -> None:
        old = EXCUSES.get(self._registry.notes, job, self._now_ms * 10**6)
        shown = [one and {"reason": one.reason} for one in (old, new)]
        self._store(
            EXCUSES, {job: new}, self._change("excuse", parse_job_key(job).tenant, job.partition("/")[2], *shown)
        )

    def _stored[T](self, kind: Collection[T], tenant: str, key: str) -> T | None:
        return kind.get(self._registry.notes, series_id(tenant, key), self._registry.now_ns())

    def _store_series[T](
        self, kind: Collection[T], tenant: str, name: str, records: Mapping[str, T | None], *shown: Mapping[str, Any]
    ) -> None:
        change = self._change("series", tenant, name, *[{"name": name, **fields} for fields in shown])
        self._store(kind, {series_id(tenant, key): record for key, record in records.items()}, change)

    def _change(self, kind: str, tenant: str, name: str, *shown: Any) -> Change:
        subject = {"kind": kind, "tenant": tenant, "name": name}
        return change_of(*shown, id=token_hex(8), at=self._now_ms, by=actor(), comment=self._reason, **subject)

    def _store[T](self, kind: Collection[T], records: Mapping[str, T | None], change: Change) -> None:
        notes = self._registry.notes
        now_ns = self._registry.now_ns()
        try:
            self._write(kind, records)
        except DependencyError:  # The write stays queued, so its audit entry must be queued too.
            AUDIT.put(notes, change.id, change, now_ns, via=self._via)
            raise
        AUDIT.put(notes, change.id, change, now_ns, via=self._via)

    def _write[T](self, kind: Collection[T], records: Mapping[str, T | None]) -> None:
        notes = self._registry.notes
        now_ns = self._registry.now_ns()
        for ident, new in records.items():
            if new is not None:
                kind.put(notes, ident, new, now_ns, via=self._via)
            elif len(records) == 1 or kind.get(notes, ident, now_ns) is not None:
                kind.delete(notes, ident, now_ns, via=self._via)


def _state(period: Break | None) -> dict[str, str]:
    if period is None:
        return {"state": "active"}
    if period.until:
        return {"state": f"paused until {break_document(period).until}"}
    if period.renamed_to:
        return {"state": f"renamed to {period.renamed_to}"}
    return {"state": "deleted" if period.is_deleted else "retired"}


def _repetition(pause: Break) -> str:
    return f"every {pause.every} {pause.zone} for {break_document(pause).duration}"


def _check_member(retirement: Break, active: Sequence[Mapping[str, str]]) -> None:
    """Raise `UsageError` unless a retirement concerns some, but not all, of the members with these labels."""
    if not active:
        raise UsageError("this series has no members with labels; retire all of it, or add 'splitBy' to its contract")
    if not any(map(retirement.applies_to, active)):
        titles = sorted({", ".join(map("=".join, labels.items()))[:60] for labels in active})
        known = "; ".join(titles[:3]) + (f" and {len(titles) - 3:,} more" if len(titles) > 3 else "")
        raise UsageError(f"no active member of this series has {retirement.member[:60]!r}; choose among {known}")
    if all(map(retirement.applies_to, active)):
        raise UsageError("no other member of this series would remain; retire the whole series instead")


def _merged(old: Mapping[str, str], new: Mapping[str, str]) -> dict[str, str]:
    return {name: text.strip() for name, text in {**old, **new}.items() if text.strip()}


def _check_fields(fields: Mapping[str, str]) -> None:
    for name, longest in (("owner", MAX_OWNER), ("description", MAX_DESCRIPTION), ("runbook", MAX_RUNBOOK)):
        _check_text(name, fields.get(name, ""), longest)
    if fields.get("runbook") and not re.fullmatch(RUNBOOK, fields["runbook"]):
        raise UsageError("the runbook must be an http:// or https:// URL; percent-encode spaces and special characters")
    if fields.get("severity", "") not in SEVERITIES:
        raise UsageError(f"{fields['severity'][:40]!r} is not a severity; use critical, error, warning or info")


def _check_text(name: str, text: str, longest: int) -> None:
    if len(text) > longest or not text.isprintable():
        raise UsageError(f"the {name} must be one line of at most {longest} printable characters")
