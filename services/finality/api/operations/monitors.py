"""Creates, describes and edits the monitor of a series, which is its own contract and its alert destinations."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from finality.api.backend.backend import AnalysisLimits, Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import monitors as declared
from finality.api.declarations.monitors import Monitor, OfferedSplit, PastMiss, Terms
from finality.api.operations.caller import Caller, implements
from finality.api.operations.contracts import store_contracts, visible_contracts
from finality.api.operations.monitor_values import checked, upstream_series
from finality.api.operations.series import current_overview, editor_for, series_tenant
from finality.api.operations.versions import require_version, version_of
from finality.calendar.compiled import is_rolling
from finality.clock import rfc3339
from finality.core.contracts.contract import Contract
from finality.core.contracts.quantity import format_duration
from finality.core.contracts.selector_index import SelectorIndex
from finality.core.contracts.write_yaml import write_yaml
from finality.core.error_line import error_line
from finality.core.errors import DependencyError, NotFound, UsageError
from finality.core.job_key import parse_job_key
from finality.core.plurals import counted
from finality.features.alerts.audience import audience_of
from finality.features.alerts.run_description import state_of, what_happened, what_missed
from finality.features.alerts.time_format import written
from finality.features.contracts.apply import differences
from finality.features.contracts.circles import circle_faults
from finality.features.contracts.documents import Suggestion
from finality.features.contracts.given import NONE, Given, fault_in_words
from finality.features.contracts.host_split import Split
from finality.features.contracts.managed_elsewhere import management_warning, record_monitor
from finality.features.contracts.sentences import listed, schedule_in_words
from finality.features.contracts.series_draft import offered_split
from finality.features.contracts.stored_runs import Effort, Period, is_placeholder, period_of
from finality.features.contracts.suggest import Proposal, propose_contract, propose_edit, sentences_for, stored_runs_of
from finality.features.contracts.written_form import document_of, written_form
from finality.features.kubernetes.owners import Owner, owners_in
from finality.features.schedules.validation_and_slots import next_slots
from finality.features.series import destinations
from finality.features.series.contract_references import selects_only
from finality.features.series.destinations import DESTINATIONS, MAX_DESTINATIONS, Subject, allowed, is_destination
from finality.features.series.profile import Routing
from finality.features.series.settings_lookup import Registry
from finality.index.find_runs import RunQuery
from finality.index.parallel_hosts import stopped_hosts
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun

_HISTORY = "30d"
_LISTED_MISSES = 5
_RECENT_RUNS = 1_000  # A series' page reads this many runs to see how it is reported, and on which hosts.
_OLDER_RUNS = 500  # It may also read this many from before a host stopped.


class _Plan(NamedTuple):
    """What applying would do. `old` is the series' applied contract, if it has one."""

    monitor: Monitor
    contract: Contract
    old: Contract | None


@implements(declared.show_terms)
def show_terms(caller: Caller, backend: Backend, tenant: str, contract: str, series: str = "") -> Terms:
    """Return the sentences of an applied contract, and what the page of a series can offer for it."""
    tenant = caller.tenant(tenant)
    applied = _applied(caller, backend, tenant, Freshness.LATEST)
    found = next((one for one in applied if one.name == contract), None)
    if found is None:
        raise NotFound(f"there is no contract {contract[:80]!r}; run 'finality contracts list' to list them")
    is_editable = _own_contracts(applied, backend.notes.aliases().names(tenant, series)) == [found]
    runs: list[StoredRun] = []
    split = None
    if series:
        overview = current_overview(backend)
        series_tenant(caller, overview, tenant, series)
        period = period_of(_HISTORY, backend.runs.has_ticks())
        runs = stored_runs_of(overview.jobs, tenant, series, period, Effort(_RECENT_RUNS, 0))
        runs = [run for run in runs if not is_placeholder(run)]
        if is_editable:
            split = _split_to_offer(overview.jobs, series, found, runs)
    sentences = sentences_for(found, runs, with_profile=False)
    return Terms(
        version=found.version,
        text=write_yaml(written_form(found)),
        notices=sentences.notices,
        blind_spots=_for_form(sentences.blind_spots) if is_editable else sentences.blind_spots,
        schedule=schedule_in_words(found.expect) if found.expect else "",
        is_editable=is_editable,
        offered_split=_offer(split),
    )


def _split_to_offer(jobs: IndexReader, series: str, contract: Contract, recent: list[StoredRun]) -> Split | None:
    """Return the split that the recent runs suggest, or else the runs up to the last one of a stopped host."""
    applied = {(contract.tenant, contract.name): contract}
    split = offered_split(contract, recent, applied)
    if split is not None or contract.expect is None or contract.expect.per is not None:
        return split
    stopped = jobs.ask(stopped_hosts, series, contract, with_aged=True)
    if not stopped:
        return None
    query = RunQuery(contract.tenant, _OLDER_RUNS, series, until=stopped[0].run.began, newest_first=True)
    older = [row.run.renamed for row in jobs.runs(query) if not is_placeholder(row.run)]
    return offered_split(contract, older, applied)


@implements(declared.propose_monitor)
def propose_monitor(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    *,
    cron: str = "",
    zone: str = "",
    deadline: str = "",
    notify: list[str] | None = None,
    grace: str = "",
    run_time: str = "",
    metrics: dict[str, str] | None = None,
    split_by: str = "",
    update: bool = False,
    every: str = "",
    after: list[str] | None = None,
    after_within: str = "",
) -> Monitor:
    """Return what `apply_monitor` would do with the same values."""
    given = Given(cron, zone, deadline, grace=grace, run_time=run_time, metrics=metrics or {}, split_by=split_by)
    given = given._replace(every=every, after=None if after is None else tuple(after), after_within=after_within)
    return _plan(caller, backend, tenant, name, checked(given), notify, update, Freshness.LATEST).monitor


@implements(declared.apply_monitor)
def apply_monitor(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    *,
    cron: str = "",
    zone: str = "",
    deadline: str = "",
    notify: list[str] | None = None,
    version: str = "",
    wait: float = 30,
    grace: str = "",
    run_time: str = "",
    metrics: dict[str, str] | None = None,
    split_by: str = "",
    update: bool = False,
    every: str = "",
    after: list[str] | None = None,
    after_within: str = "",
    if_version: str | None = None,
) -> Monitor:
    """Store the contract and the destinations, once both are known to be valid. Repeating it changes nothing."""
    given = Given(cron, zone, deadline, grace=grace, run_time=run_time, metrics=metrics or {}, split_by=split_by)
    given = given._replace(every=every, after=None if after is None else tuple(after), after_within=after_within)
    monitor, contract, old = _plan(caller, backend, tenant, name, checked(given), notify, update, Freshness.CURRENT)
    require_version(if_version, monitor.current_version, "someone has changed this monitor since you read it")
    if version not in ("", contract.version):
        cause = "the contract has changed since the preview" if update else "new runs have changed the proposal"
        raise UsageError(f"{cause}, so nothing was applied; review it again")
    (stored,) = store_contracts(
        caller, backend, [contract], lambda fault: monitor.remarks.append(fault.render()), old.version if old else ""
    )
    subject = Subject(monitor.tenant, "series", backend.notes.series.aliases.current(monitor.tenant, name))
    if monitor.notify:
        editor_for(backend, "").notify(subject, monitor.notify, backend.settings.alerts.receivers)
    else:  # An empty field of this form does not decline the last resort.
        editor_for(backend, "").store_destinations(subject, ())
    record_monitor(backend.notes.records, old, contract, backend.now_ns(), backend.notes.write)
    if wait and len(backend.commands.wait(stored.place, wait)) < backend.commands.partitions:
        raise DependencyError(
            f"the contract {contract.name} is stored, but not all partitions processed it within {wait:g} s; it takes "
            "effect when they reach it. Check 'finality site status'"
        )
    return replace(monitor, is_applied=True)


def _plan(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    given: Given,
    notify: list[str] | None,
    is_update: bool,
    freshness: Freshness,
) -> _Plan:
    overview = current_overview(backend)
    try:
        tenant = series_tenant(caller, overview, tenant, name)
    except NotFound:
        tenant = caller.tenant(tenant)
    name = overview.registry.aliases.current(tenant, name)
    row = overview.find(tenant, name)
    applied = _applied(caller, backend, tenant, freshness)
    aliases = overview.registry.aliases
    own = _own_contracts(applied, aliases.names(tenant, name))
    existing = (
        own[0]
        if own
        else _selecting_contract(SelectorIndex(applied, lambda: aliases), name, row.latest.run if row else None)
    )
    if is_update:
        _require_editable(own, name, existing)
    elif row is None and existing is None and given.cron in ("", NONE) and not given.every:
        raise NotFound(
            f"the series {name[:80]!r} has not run yet; give its schedule with --cron or --every, or check the "
            "name with 'finality series list'"
        )
    if given.after:
        given = given._replace(after=upstream_series(overview, tenant, name, given.after))
    subject = Subject(tenant, "series", name)
    chosen = _destinations(backend, subject, notify, is_update)
    edited = existing if is_update else None
    others = [one for one in applied if one is not existing]
    period = period_of(_HISTORY, backend.runs.has_ticks())
    call = partial(_propose, overview.jobs, tenant, name, given, edited, others, period, backend.analysis_limits)
    proposal = _without_breaks(backend.analyse(caller.tenants, call), overview.registry, name)
    if not is_update and existing is not None and existing.version != proposal.contract.version:
        advice = "add --update to change it" if own == [existing] else "edit that contract"
        raise UsageError(f"the series {name[:80]!r} already has the contract {existing.name}; {advice}")
    if circles := circle_faults(proposal.contract, applied, aliases):
        raise UsageError(fault_in_words(circles[0]))
    routing = overview.routing(tenant, name, row, contract=proposal.contract, destinations={subject: tuple(chosen)})
    routing = routing._replace(has_declined=destinations.has_declined(backend.notes.records, subject, backend.now_ns()))
    audience = [] if overview.notifies_no_one(routing) else _audience(backend, routing)
    monitor = _describe_monitor(backend, proposal, chosen, audience, has_run=row is not None)
    stored = destinations.chosen(backend.notes.records, subject, backend.now_ns())
    monitor.current_version = version_of((existing.version, *stored) if existing else stored)
    if edited is not None:
        _add_changes(backend, monitor, subject, edited, proposal.contract)
    return _Plan(monitor, proposal.contract, existing)


def _applied(caller: Caller, backend: Backend, tenant: str, freshness: Freshness) -> list[Contract]:
    return [one.contract for one in visible_contracts(caller, backend, freshness) if one.contract.tenant == tenant]


def _own_contracts(applied: list[Contract], names: Sequence[str]) -> list[Contract]:
    """Return the contracts that can select only the series with these names, for the latest name that has any."""
    return next(filter(None, ([one for one in applied if selects_only(one, name)] for name in names)), [])


def _require_editable(own: list[Contract], name: str, existing: Contract | None) -> None:
    if existing is None:
        raise NotFound(f"the series {name[:80]!r} has no contract; leave out --update to start monitoring it")
    if len(own) != 1:
        names = listed(one.name for one in own[:5]) if own else ""
        problem = (
            f"the contracts {names}" if own else f"the contract {existing.name}, which can select other series too"
        )
        raise UsageError(f"the series {name[:80]!r} has {problem}; edit the YAML, and use 'finality contracts apply'")


def _selecting_contract(applied: SelectorIndex, name: str, latest: StoredRun | None) -> Contract | None:
    """Return the applied contract that already covers the series, or None.

    A second contract would either never apply or silently replace its requirements.
    """
    if latest is None:
        return applied.select("script", "run", name, {}, name)
    key = parse_job_key(latest.job)
    return applied.select(key.source, key.kind, latest.name, latest.labels, latest.series, key.instance)


def _propose(
    index: IndexReader,
    tenant: str,
    name: str,
    given: Given,
    edited: Contract | None,
    applied: Sequence[Contract],
    period: Period,
    limits: AnalysisLimits,
) -> Proposal:
    effort = Effort(limits.history_runs, limits.history_s)
    runs = stored_runs_of(index, tenant, name, period, effort)
    if edited is not None:
        return propose_edit(edited, name, given, runs, period, effort)
    return propose_contract(tenant, name, given, runs, applied, period, effort)


def _without_breaks(proposal: Proposal, registry: Registry, name: str) -> Proposal:
    """Leave out the missing runs of the times in which the series or their member was paused or retired."""

    def is_covered(run: StoredRun) -> bool:
        slot = run.began // 10**6
        periods = registry.breaks_between(proposal.contract.tenant, name, slot, slot + 1)
        return any(period.applies_to(run.labels) for period in periods)

    misses = [run for run in proposal.misses if not (is_placeholder(run) and is_covered(run))]
    missed_runs = proposal.suggestion.missed_runs - (len(proposal.misses) - len(misses))
    return proposal._replace(misses=misses, suggestion=replace(proposal.suggestion, missed_runs=missed_runs))


def _destinations(backend: Backend, subject: Subject, notify: list[str] | None, is_update: bool) -> list[str]:
    """Return the series' destinations. In an update, `notify` replaces them, and otherwise it adds to them.

    If a new monitor has none and `notify` is None, the tenant's most used destination is chosen.
    """
    notes = backend.notes.records
    own = destinations.chosen(notes, subject, backend.now_ns())
    if notify is None:
        notify = list(own) if own or is_update else _usual_destination(backend, subject.tenant)
    wanted = {destinations.parse_destination(text) for text in notify if text}.union(() if is_update else own)
    if len(wanted) > MAX_DESTINATIONS:
        raise UsageError(f"there are {len(wanted):,} destinations; use at most {MAX_DESTINATIONS}")
    if added := sorted(wanted.difference(own)):
        destinations.require_allowed(backend.settings.alerts.receivers, subject.tenant, added)
        destinations.require_room(notes, subject, wanted, backend.now_ns())
    return sorted(wanted)


def _usual_destination(backend: Backend, tenant: str) -> list[str]:
    """The destination that the tenant uses most, or else its only allowed channel."""
    receivers = backend.settings.alerts.receivers
    choices = DESTINATIONS.all(backend.notes.records, backend.now_ns()).values()
    used = Counter(sorted(one for choice in choices if choice.tenant == tenant for one in choice.destinations))
    ranked = [one for one, _ in used.most_common() if destinations.receiver_for(receivers, tenant, one)]
    channels = destinations.allowed(receivers, tenant, "slack")
    return ranked[:1] or (channels if len(channels) == 1 else [])


def _describe_monitor(
    backend: Backend, proposal: Proposal, notify: list[str], audience: list[str], has_run: bool
) -> Monitor:
    """Return the document for a proposal and its destinations.

    Both the dashboard and the command show its words.
    """
    contract = proposal.contract
    expect = contract.expect
    upcoming = next_slots(expect, backend.now_ns(), 1) if expect else []
    receivers = backend.settings.alerts.receivers
    upstream = [term for term in document_of(contract).spec.after or () if term.tenant is None]
    ages = {term.within or "" for term in upstream}
    return Monitor(
        tenant=contract.tenant,
        series=proposal.suggestion.series,
        contract=contract.name,
        version=contract.version,
        text=proposal.suggestion.text,
        cron=(expect and expect.cron) or "",
        every=(expect and expect.every) or "",
        zone=expect.zone if expect and (expect.zone != "UTC" or not is_rolling(expect)) else "",
        deadline=format_duration(contract.deadline) if contract.deadline else "",
        next_run=rfc3339(upcoming[0]) if upcoming else "",
        has_run=has_run,
        notices=proposal.sentences.notices,
        blind_spots=_for_form(proposal.sentences.blind_spots),
        history=_history(proposal.suggestion),
        misses=[_past_miss(run, contract) for run in proposal.misses[:_LISTED_MISSES]],
        remarks=list(proposal.remarks),
        notify=notify,
        audience=f"Alerts go to {listed(audience)}." if audience else _why_nobody(backend, contract.tenant),
        allowed_channels=allowed(receivers, contract.tenant, "slack"),
        allowed_domains=allowed(receivers, contract.tenant, "email"),
        schedule=schedule_in_words(expect) if expect else "",
        grace=expect.grace if expect else "",
        run_time=format_duration(contract.run_time) if contract.run_time else "",
        metrics={name: bound.text for name, bound in contract.bounds.items()},
        split_by=list(contract.split_by),
        offered_run_time=proposal.bounds.run_time,
        offered_metrics=dict(proposal.bounds.metrics),
        offered_split=_offer(proposal.split),
        warnings=[] if audience else [_why_nobody(backend, contract.tenant)],
        interval=(expect and (expect.every or expect.success_every)) or "",
        after=[term.series for term in upstream],
        after_within=ages.pop() if len(ages) == 1 else "",
    )


def _for_form(blind_spots: Sequence[str]) -> list[str]:
    """Leave out the name in YAML of what the form has a field for."""
    return [line.replace(" as expect.cron", "") for line in blind_spots]


def _offer(split: Split | None) -> OfferedSplit | None:
    return OfferedSplit(label=split.label, finding=split.finding) if split else None


def _add_changes(backend: Backend, monitor: Monitor, subject: Subject, old: Contract, new: Contract) -> None:
    """List what an update changes, and warn about what may undo it or be ended by it."""
    notes = backend.notes.records
    monitor.changes = _changes_in_words(old, new)
    if (before := list(destinations.chosen(notes, subject, backend.now_ns()))) != monitor.notify:
        monitor.changes.append(f"destinations: {', '.join(before) or NONE} → {', '.join(monitor.notify) or NONE}")
    if old.version == new.version:
        return
    owner = owners_in(notes).get(f"contract/{old.tenant}/{old.name}", Owner("", "", ()))
    if warning := management_warning(notes, old, backend.now_ns(), owner.resource, owner.instance):
        monitor.warnings.append(warning)
    if (old.tenant, old.name) in backend.contracts.rollouts().running:
        monitor.warnings.append("A new version of this contract is being rolled out. This change ends that rollout.")


def _changes_in_words(old: Contract, new: Contract) -> list[str]:
    """Return one line for each field that differs, such as `deadline: 1h → 2h`."""
    return [
        f"{path.removeprefix('spec.')}: {before or NONE} → {after or NONE}".replace("\n", "; ")
        for path, before, after in differences(old, new)
        if "{}" not in (before, after)  # An empty mapping only makes way for its first field, or follows its last.
    ]


def _history(found: Suggestion) -> str:
    if not found.runs:
        return "There is no run in the last 30 days to try it on."
    runs = counted(found.runs, "run", grouped=True)
    missed = f", and {counted(found.missed_runs, 'missing run', grouped=True)}" if found.missed_runs else ""
    return f"In the last 30 days, it would have reported {found.flagged:,} of {runs}{missed}."


def _past_miss(run: StoredRun, contract: Contract) -> PastMiss:
    what = what_happened(run)
    error = error_line(run.message)
    detail = () if run.reason == "NEVER_BEGAN" else (error,) if error else what_missed(run)
    member = ", ".join(f"{label}={run.labels[label]}" for label in contract.split_by if label in run.labels)
    return PastMiss(
        time=rfc3339(run.began),
        what=": ".join(filter(None, (member, written(what), written(detail)))),
        member=member,
        state=state_of(run),
        wordings={"what": list(what), "detail": list(detail)},
    )


def _audience(backend: Backend, routing: Routing) -> list[str]:
    """Return who is notified about a series that has an audience. The API may not know the validator's receivers."""
    found = audience_of(backend.settings.alerts.receivers, routing)
    chosen = list(filter(is_destination, found))
    return chosen if chosen and chosen == found else [*chosen, "the site's matching receivers"]


def _why_nobody(backend: Backend, tenant: str) -> str:
    receivers = backend.settings.alerts.receivers
    if allowed(receivers, tenant, "slack") or allowed(receivers, tenant, "email"):
        return "Alerts would notify no one, because no destination is chosen."
    return "Alerts would notify no one, because the site's configuration has no receiver for this series."
