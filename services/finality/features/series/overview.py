"""Builds the list of series for the dashboard and the API from the job index, the contracts and the stored settings.

Without a schedule, `api/http/series_responses.py` estimates the next run from four to eight runs at regular intervals.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from functools import cached_property, partial
from operator import attrgetter
from typing import Any, Literal, NamedTuple

from finality.clock import rfc3339
from finality.core.contracts.contract import Contract
from finality.core.contracts.contract_set import ContractSet
from finality.features.series.contract_pauses import paused_since
from finality.features.series.destinations import Subject, chosen, has_declined
from finality.features.series.documents import SeriesBreak, SeriesSettings, SharedSeries, break_document
from finality.features.series.profile import Routing
from finality.features.series.records import BREAKS, EXCUSES, SETTINGS, SHARES, Break, Excuse, Settings
from finality.features.series.rename_detection import successor_of
from finality.features.series.settings_lookup import Registry, member_labels, profile_of
from finality.index.find_series import RecentRun, SeriesQuery
from finality.index.job_query import JobQuery
from finality.index.member_table import MAX_MEMBERS
from finality.index.read_index import IndexReader, MemberStatus, Row, SeriesRuns
from finality.index.runs import LATEST, RunState, StoredRun
from finality.index.search_text import searchable, tag_of
from finality.index.series_members import is_placeholder_key
from finality.index.series_queries import (
    SeriesHead,
    first_runs_after,
    latest_real_runs,
    running_rows,
    series_and_contracts,
    series_heads,
    settling_rows,
)
from finality.index.series_table import STATUS_OF, rank_of_state

_TROUBLED = frozenset(state for state, status in STATUS_OF.items() if status in ("failing", "late"))

_Break = tuple[Literal["paused", "retired"], SeriesBreak]


class Selection(NamedTuple):
    """The filters that the job index cannot apply. With `retired`, only retired series are listed."""

    owner: str = ""
    labels: Mapping[str, str] = {}
    retired: bool = False


class Overview:
    """Answers the queries about series for one request. `contracts` are keyed by tenant and name.

    `notifies_no_one` returns whether it is known that a series' misses would reach no receiver or destination.
    `is_success` returns whether an open run is to be shown as succeeded.
    """

    def __init__(
        self,
        jobs: IndexReader,
        registry: Registry,
        contracts: ContractSet,
        notifies_no_one: Callable[[Routing], bool] = lambda routing: False,
        is_success: Callable[[StoredRun], bool] | None = None,
    ) -> None:
        self.jobs = jobs
        self.registry = registry
        self.contracts = contracts
        self.notifies_no_one = notifies_no_one
        self._is_success = is_success
        self._runs: dict[Row, StoredRun] = {}

    def run_of(self, row: Row) -> StoredRun:
        """Return `row.run`. It is decoded only once, so the caller must not change it."""
        if row not in self._runs:
            self._runs[row] = row.run
        return self._runs[row]

    def page(
        self, query: SeriesQuery, selection: Selection, limit: int, offset: int
    ) -> tuple[list[SeriesRuns], Counter[RunState], int]:
        """Return one page of series, the number of series in each state, and the number of matching retired series."""
        if not any(selection) and not self.registry.dismissals and not self._with_successes:
            found, states = self.jobs.series(query, limit, offset)
            return list(map(self._with_shown_states, found)), states, 0
        heads, retired = self._heads(query, selection)
        matching = [head for head in heads if query.status == STATUS_OF[head.state]] if query.status else heads
        ids = {head[:2]: head.id for head in sorted(matching, key=attrgetter("rank"))[offset : offset + limit]}
        found, _ = self.jobs.series(SeriesQuery(ids=tuple(ids.values())), len(ids))
        rows = {row[:2]: row for row in found}
        shown = [self._as_judged(rows[place]) for place in ids if place in rows]
        return shown, Counter(map(attrgetter("state"), heads)), retired

    def heads(self, query: SeriesQuery, selection: Selection) -> list[SeriesHead]:
        """Return all matching series of any status, each in the state that `page` gives it."""
        return self._heads(query, selection)[0]

    def _heads(self, query: SeriesQuery, selection: Selection) -> tuple[list[SeriesHead], int]:
        heads = self.jobs.ask(series_heads, query._replace(status=""), bool(selection.labels))
        if self._deleted or selection.owner or selection.labels:
            heads = [head for head in heads if head[:2] not in self._deleted and self._is_selected(head, selection)]
        retired = 0
        if self._retired or selection.retired:
            retired = sum(head[:2] in self._retired for head in heads)
            heads = [head for head in heads if (head[:2] in self._retired) == selection.retired]
        names = {name for _, name in self._with_dismissals | self._with_successes}
        return [self._judged(head) if head.name in names else head for head in heads], retired

    def find(self, tenant: str, name: str) -> SeriesRuns | None:
        """Return one series, even if it is retired, or None if it is unknown or deleted."""
        if (tenant, name) in self._deleted:
            return None
        rows, _ = self.jobs.series(SeriesQuery(None, tenant, name), 1)
        return self._as_judged(rows[0]) if rows else None

    def is_excused(self, run: RecentRun) -> bool:
        """Whether an excuse covers one of a series' recent runs."""
        row = self.jobs.job(run.key) if run.key in self._excuses else None
        return row is not None and self.registry.excuse_of(row.run) is not None

    def last_real_run(self, row: SeriesRuns) -> StoredRun | None:
        """Return the latest run of a series that took place, or None if it has only missed slots."""
        if not is_placeholder_key(row.runs[0].key):
            return self.run_of(row.latest)
        keys = self.jobs.ask(latest_real_runs, row.tenant, row.name, LATEST, {}, 1)
        return next((found.run for found in map(self.jobs.job, keys) if found), None)

    def state_of(self, run: StoredRun, state: RunState) -> RunState:
        """Return the state in which a run is shown, given the one that the job index has for it."""
        return "succeeded" if state == "running" and self._is_success and self._is_success(run) else state

    def provisional_successes(self, query: JobQuery) -> list[Row]:
        """Return the open jobs of a query's tenants, source and contract that are shown as succeeded."""
        rows = self.jobs.ask(settling_rows, query) if self._is_success else []
        return [
            row for row in rows if (run := row.run).state == "running" and self.state_of(run, run.state) != "running"
        ]

    def current_break(self, tenant: str, name: str, contract: Contract | None) -> _Break | None:
        """Return the kind and the document of the series' own pause or retirement, or else of its contract's pause."""
        if period := self.registry.current_break(tenant, name, self.jobs):
            return period.kind, break_document(period)
        if contract is None or (since := paused_since(contract, self.registry.now_ns())) is None:
            return None
        return "paused", SeriesBreak(by="", reason="", at=rfc3339(since), until="", contract=contract.name)

    def awaited(self, query: SeriesQuery, selection: Selection) -> Iterator[tuple[str, Contract]]:
        """The name and the contract of each matching series that has a schedule, but neither a run nor a miss."""
        if query.status or selection.retired or self.jobs.catching_up or not self.contracts.scheduled:
            return
        known, used = self.jobs.ask(series_and_contracts)
        scheduled = self.contracts.scheduled
        for tenant, selected in sorted(scheduled.keys() - known.difference(self.registry.aliases.former)):
            place = scheduled[tenant, selected]
            name = self.registry.aliases.current(tenant, selected)
            is_visible = query.tenant in ("", tenant) and (query.tenants is None or tenant in query.tenants)
            is_new = (tenant, name) not in known and (tenant, name) not in self._retired and place not in used
            if is_visible and is_new and searchable(query.text) in searchable(name):
                profile, labels = self.registry.describe(tenant, name, self.contracts[place], {})
                if selection.owner in ("", profile.owner) and selection.labels.items() <= labels.items():
                    yield name, self.contracts[place]

    def members(self, tenant: str, name: str, limit: int) -> list[MemberStatus]:
        """Return the status of a series' members, most urgent first, without the retired ones.

        A dismissed run gives the state `cancelled`.
        """
        members = self.jobs.members(tenant, name, 2 * MAX_MEMBERS, partial(self.registry.ending_of, name))
        for period in self._retired_members(tenant, name):
            members = [one for one in members if not period.applies_to(member_labels(one.row.run))] or members
        members = [one._replace(state=self.state_of(one.row.run, one.state)) for one in members]
        for at, (row, state, _) in enumerate(members):
            run = row.run if state in _TROUBLED and self.registry.dismissals else None
            if run is not None and not run.miss and (text := self.registry.dismissal(run)):  # It has no outcome yet.
                members[at] = MemberStatus(row, "cancelled", text)
        return sorted(members, key=lambda member: rank_of_state(member.state))[:limit]

    def contract_of(self, tenant: str, name: str, judged_by: str = "") -> Contract | None:
        """Return a series' contract: the one named `judged_by`, or else one that selects exactly this series,
        or None.
        """
        if (judge := self.contracts.get((tenant, judged_by))) is not None and not self._has_left(judge, name):
            return judge
        return self._named_contract(tenant, name)

    def contract_of_row(self, tenant: str, name: str, row: SeriesRuns | None) -> Contract | None:
        """Return the contract of a series, given the result of `find`."""
        return self.contract_of(tenant, name, self.run_of(row.worst.row).contract[0] if row else "")

    def routing(
        self,
        tenant: str,
        name: str,
        row: SeriesRuns | None,
        *,
        contract: Contract | None = None,
        settings: Settings | None = None,
        destinations: Mapping[Subject, tuple[str, ...]] | None = None,
    ) -> Routing:
        """Return what decides who gets a series' alerts. `row` is the result of `find`.

        The keyword arguments replace the stored values, which shows the effect of a change before it is made.
        """
        contract = contract or self.contract_of_row(tenant, name, row)
        settings = settings or self.registry.settings(tenant, name)
        subjects = [Subject(tenant, "series", name)]
        subjects += [Subject(tenant, "contract", contract.name)] if contract else []
        changed = destinations or {}
        found = [changed.get(one, chosen(self.registry.notes, one, self.registry.now_ns())) for one in subjects]
        profile, labels = profile_of(settings, contract, self._labels(row) if row else {})
        is_declined = has_declined(self.registry.notes, subjects[0], self.registry.now_ns())
        is_declined = not changed[subjects[0]] if subjects[0] in changed else is_declined
        return Routing(tenant, contract, profile, labels, sum(found, ()), is_declined)

    def managed_fields(self, tenant: str, name: str, row: SeriesRuns | None) -> dict[str, Any]:
        """The fields that `Series` and `SeriesSettings` have in common."""
        routing = self.routing(tenant, name, row)
        settings = self.registry.settings(tenant, name)
        period = self.current_break(tenant, name, routing.contract)
        pending = self._pending_renames.items()
        retired_names = sorted(old for (owner, old), new in pending if (owner, new) == (tenant, name))
        return {
            **routing.profile.fields,
            **dict([period] if period else []),
            "labels": routing.labels,
            "overridden": sorted([*settings.fields, *(f"labels.{label}" for label in settings.labels)]),
            "shared_with": list(self.registry.shared_with(tenant, name)),
            "notifies_no_one": not (period and period[0] == "retired") and self.notifies_no_one(routing),
            "repeating_pause": (pause := self.registry.repeating_pause(tenant, name)) and break_document(pause),
            "retired_members": list(map(break_document, self._retired_members(tenant, name))),
            "renamed_from": [*self.registry.aliases.names(tenant, name)[1:], *retired_names],
            "renamed_to": self._pending_renames.get((tenant, name), ""),
        }

    def settings(self, tenant: str, name: str) -> SeriesSettings:
        """Return the owner, labels, pause, sharing and other settings of a series."""
        own = [self.contracts[place] for place in self.contracts if place[0] == tenant]
        names = self.registry.aliases.names(tenant, name)
        later = [one.name for one in own if one.terms and any(row.series in names for row in one.terms.after.values())]
        fields = self.managed_fields(tenant, name, self.find(tenant, name))
        successor = successor_of(self.jobs, tenant, name)
        fields["notify"] = list(chosen(self.registry.notes, Subject(tenant, "series", name), self.registry.now_ns()))
        return SeriesSettings(tenant=tenant, name=name, downstream=sorted(later), successor=successor, **fields)

    def series_under(self, contract: Contract) -> list[str]:
        """Return the names of the series to which a contract applies, without the retired ones."""
        heads = self.jobs.ask(series_heads, SeriesQuery(None, contract.tenant))
        names = {head.name for head in heads if self.contract_of(*head[:3]) is contract}
        names = names or set(filter(None, [self.registry.aliases.current(contract.tenant, named_series(contract))]))
        return sorted(name for name in names if (contract.tenant, name) not in self._retired)

    def tenants_of(self, name: str) -> set[str]:
        """Return the tenants in which a series of this name has runs, a contract, stored settings or a former name."""
        notes = self.registry.notes
        now_ns = self.registry.now_ns()
        noted = [
            (row.tenant, row.name) for kind in (SETTINGS, BREAKS, SHARES) for row in kind.all(notes, now_ns).values()
        ]
        former = self.registry.aliases.former
        renames = former | self._pending_renames
        noted += [(tenant, one) for (tenant, old), current in renames.items() for one in (old, current)]
        indexed = {head.tenant for head in self.jobs.ask(series_heads, SeriesQuery(name=name))}
        known = indexed | {tenant for tenant, series in noted if series == name}
        named = {tenant for tenant, series in self.contracts.named if series == name}
        return {tenant for tenant in known if (tenant, former.get((tenant, name), name)) not in self._deleted} | named

    def owners(self, query: SeriesQuery) -> list[str]:
        """List the series owners that appear in the contracts and series settings of the query's tenants."""
        found = self.contracts.owners | {
            (one.tenant, one.fields.get("owner", ""))
            for one in SETTINGS.all(self.registry.notes, self.registry.now_ns()).values()
        }
        visible = [(tenant, owner) for tenant, owner in found if query.tenants is None or tenant in query.tenants]
        return sorted({owner for tenant, owner in visible if owner and query.tenant in ("", tenant)})

    def shared(self, tenants: frozenset[str] | None) -> list[SharedSeries]:
        """Return the series that other tenants share with these tenants, with their status.

        The status ignores excuses, because an excused run's result is still missing for those who depend on it.
        """
        found = []
        shares = SHARES.all(self.registry.notes, self.registry.now_ns()).values()
        for tenant, name in sorted(
            {(one.tenant, self.registry.aliases.current(one.tenant, one.name)) for one in shares}
        ):
            if any(tenants is None or other in tenants for other in self.registry.shared_with(tenant, name)):
                heads = self.jobs.ask(series_heads, SeriesQuery(None, tenant, name))
                contract = self.contract_of(tenant, name, heads[0].contract if heads else "")
                period = self.current_break(tenant, name, contract)
                status = period[0] if period else STATUS_OF[heads[0].state] if heads else ""
                found.append(SharedSeries(tenant=tenant, name=name, status=status))
        return found

    @cached_property
    def _retired(self) -> set[tuple[str, str]]:
        retirements = self.registry.retirements()
        return {row[:2] for row in retirements} - self.jobs.ask(first_runs_after, retirements).keys()

    @cached_property
    def _deleted(self) -> frozenset[tuple[str, str]]:
        return self.registry.deleted(self.jobs)

    @cached_property
    def _pending_renames(self) -> dict[tuple[str, str], str]:
        """The new names from the renames of release 1.2 that the validator has not turned into aliases yet."""
        return {place: one.renamed_to for place, one in self.registry.open_retirements.items() if one.renamed_to}

    def _has_left(self, contract: Contract, name: str) -> bool:
        """Whether the contract that judged a series' runs now selects another series."""
        other = self.registry.aliases.current(contract.tenant, named_series(contract))
        return other not in ("", name) and contract.series is not None  # A job's name may differ from its series.

    def _named_contract(self, tenant: str, name: str) -> Contract | None:
        places = (self.contracts.named.get((tenant, one)) for one in self.registry.aliases.names(tenant, name))
        return next((self.contracts[place] for place in places if place is not None), None)

    def _retired_members(self, tenant: str, name: str) -> list[Break]:
        """Return the retirements of the members that have neither run again nor aged out."""
        periods = [one for one, returned in self.registry.retired_members(tenant, name, self.jobs) if not returned]
        members = self.jobs.members(tenant, name, 2 * MAX_MEMBERS) if periods else []
        return [one for one in periods if any(one.applies_to(member_labels(member.row.run)) for member in members)]

    @cached_property
    def _excuses(self) -> dict[str, Excuse]:
        return EXCUSES.all(self.registry.notes, self.registry.now_ns())

    @cached_property
    def _with_dismissals(self) -> set[tuple[str, str]]:
        notes = self.registry.notes
        now_ns = self.registry.now_ns()
        current = self.registry.aliases.current
        excused = {(one.tenant, current(one.tenant, one.series)) for one in self._excuses.values()}
        return excused | {(one.tenant, current(one.tenant, one.name)) for one in BREAKS.all(notes, now_ns).values()}

    @cached_property
    def _with_successes(self) -> set[tuple[str, str]]:
        """The running series whose status comes from a run that is shown as succeeded."""
        runs = (row.run for row in self.jobs.ask(running_rows)) if self._is_success else ()
        return {(run.origin[0], run.group) for run in runs if self.state_of(run, "running") == "succeeded"}

    def _as_judged(self, series: SeriesRuns) -> SeriesRuns:
        if worst := self._worst(series.tenant, series.name, series.worst.state):
            series = series._replace(worst=worst)
        return self._with_shown_states(series)

    def _with_shown_states(self, series: SeriesRuns) -> SeriesRuns:
        return series._replace(runs=list(map(self._as_shown, series.runs))) if self._is_success else series

    def _as_shown(self, run: RecentRun) -> RecentRun:
        """Count a run that has no outcome yet by the state in which it is shown."""
        is_undecided = run.state == "running" or (run.state in _TROUBLED and not run.is_miss)
        row = self.jobs.job(run.key) if is_undecided else None
        if row is None or (stored := row.run).outcome:
            return run
        return run._replace(state=self.state_of(stored, run.state), is_miss=run.state in _TROUBLED)

    def _labels(self, row: SeriesRuns) -> dict[str, str]:
        return (self.last_real_run(row) or row.latest.run).labels

    def _is_selected(self, head: SeriesHead, selection: Selection) -> bool:
        if not (selection.owner or selection.labels):
            return True
        profile, own = self.registry.describe(head.tenant, head.name, self.contract_of(*head[:3]), {})
        return selection.owner in ("", profile.owner) and all(
            own[name] == value if name in own else tag_of(f"{name}={value}") in head.tags
            for name, value in selection.labels.items()
        )

    def _judged(self, head: SeriesHead) -> SeriesHead:
        if worst := self._worst(head.tenant, head.name, head.state):
            return head._replace(state=worst.state, rank=rank_of_state(worst.state))
        return head

    def _worst(self, tenant: str, name: str, state: RunState) -> MemberStatus | None:
        """Return a series' worst member if it may differ from the stored one, or else None."""
        is_dismissed = state in _TROUBLED and (tenant, name) in self._with_dismissals
        may_differ = is_dismissed or (state == "running" and (tenant, name) in self._with_successes)
        return next(iter(self.members(tenant, name, 1)), None) if may_differ else None


def named_series(contract: Contract) -> str:
    """The one series that a contract selects, or "" if its selector can match several."""
    pattern = contract.series or contract.names
    return pattern.name if pattern is not None else ""
