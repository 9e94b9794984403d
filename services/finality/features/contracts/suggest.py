"""Suggests one contract for each series, and revises them until a dry run flags no healthy history."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import count
from tempfile import TemporaryFile
from typing import NamedTuple
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import msgspec

from finality.core.contracts.contract import Contract, compile_contract
from finality.core.contracts.quantity import parse_duration
from finality.core.contracts.write_yaml import write_yaml
from finality.core.errors import UsageError
from finality.core.event import Event, decode_event, encode_event
from finality.core.plurals import counted
from finality.features.contracts.admission import MAX_TENANT_CONTRACTS
from finality.features.contracts.backtest import Backtest
from finality.features.contracts.documents import SkippedSeries, Suggestion, Suggestions
from finality.features.contracts.draft import Draft, free_name
from finality.features.contracts.dry_run import Rehearsal
from finality.features.contracts.given import NONE, Given, fault_in_words, set_after
from finality.features.contracts.host_split import Split
from finality.features.contracts.lineage import Lineage
from finality.features.contracts.monitor_edit import edited
from finality.features.contracts.replay import Applied, is_misdated, replay
from finality.features.contracts.sentences import Sentences, sentences_of
from finality.features.contracts.series_draft import (
    LEAST_RUNS,
    draft_series,
    guessed_bounds,
    offered_split,
    reports_starts,
)
from finality.features.contracts.series_groups import Group, Series, SeriesGroups, group_of
from finality.features.contracts.spark_warning import HIDDEN_SPARK_FAILURE, reports_only_complete
from finality.features.contracts.stored_runs import Effort, Period, StoredRuns, is_placeholder
from finality.features.contracts.written_form import written_form
from finality.index.find_runs import RunQuery
from finality.index.miss_definition import miss_of_entry
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun

__all__ = [
    "Given",
    "Proposal",
    "propose_contract",
    "propose_edit",
    "sentences_for",
    "stored_runs_of",
    "suggest_from_events",
    "suggest_from_index",
    "zone_of",
]

_DryRun = Callable[[Sequence[Contract]], Rehearsal]
_WIDENINGS = 2  # dry runs after which a faulty term is removed instead
_ON_OTHER_SERIES = ("after", "followedBy", "evidenceWait")
_WITHOUT_OTHER_SERIES = "The preview leaves out the requirements on other series."


class Proposal(NamedTuple):
    """A proposed contract for one series.

    `suggestion` has its YAML and the counts of its dry run. `remarks` are the comments in the YAML other than its
    `sentences`. `misses` has the past runs and empty slots that it would have reported, newest first. `bounds` and
    `split` are what the runs suggest in addition.
    """

    suggestion: Suggestion
    contract: Contract
    sentences: Sentences
    remarks: list[str]
    misses: list[StoredRun]
    bounds: Given
    split: Split | None


def zone_of(name: str) -> str:
    """The time zone that schedules should prefer. Raises `UsageError` for an unknown one."""
    try:
        return ZoneInfo(name or "UTC").key
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise UsageError(f"{name[:64]!r} is not a known time zone; use a name such as Europe/Zurich") from None


def stored_runs_of(jobs: IndexReader, tenant: str, series: str, period: Period, effort: Effort) -> list[StoredRun]:
    """The newest runs of one series in a period, for `propose_contract`."""
    query = RunQuery(tenant, effort.runs, series, since=period.since, newest_first=True)
    return [row.run.renamed for row in jobs.runs(query) if not is_misdated(row.run, period)]


def propose_contract(
    tenant: str,
    series: str,
    given: Given,
    runs: Sequence[StoredRun],
    applied: Sequence[Contract],
    period: Period,
    effort: Effort,
) -> Proposal:
    """Propose a contract for one series, which may have no runs. Raises `UsageError` if `given` is invalid.

    The given values are kept even if past runs miss them. Apart from the deadline, it has only the given bounds. The
    name differs from that of every applied contract.
    """
    given = given._replace(zone=zone_of(given.zone))
    known = {(one.tenant, one.name): one for one in applied}
    own = [run for run in runs if not is_placeholder(run)]
    draft = draft_series(tenant, free_name(tenant, series, known), series, own, known, given)
    skipped: list[SkippedSeries] = []

    def dry_run(contracts: Sequence[Contract]) -> Rehearsal:
        return replay(contracts, own, known, period, effort) if own else Rehearsal([])

    rehearsal = _backtested([draft], skipped, dry_run, given.zone)
    set_after(draft.spec, given)
    if given.after:
        draft.remark(_WITHOUT_OTHER_SERIES)
    contract = draft.load(fault_in_words)
    if isinstance(contract, str):
        raise UsageError(f"{series[:64]!r} cannot be monitored, because {contract}")
    (suggestion,) = _counted([draft], rehearsal)
    misses = _misses(contract, rehearsal)
    split = offered_split(contract, own, known)
    return Proposal(
        suggestion, contract, draft.sentences(), draft.remarks, misses, _unused_bounds(contract, own), split
    )


def propose_edit(
    old: Contract, series: str, given: Given, runs: Sequence[StoredRun], period: Period, effort: Effort
) -> Proposal:
    """Propose the applied contract of a series with the given values changed. Raises `UsageError` for invalid ones."""
    known = {(old.tenant, old.name): old}
    own = [run for run in runs if not is_placeholder(run)]
    contract = edited(old, given._replace(zone=given.zone and zone_of(given.zone)), own)
    tree = written_form(contract)
    text = write_yaml(tree)
    remarks = []
    if contract.terms and (contract.terms.upstream or contract.terms.followed_by):
        remarks.append(_WITHOUT_OTHER_SERIES)
        tree["spec"] = {key: value for key, value in tree["spec"].items() if key not in _ON_OTHER_SERIES}
    if given.split_by not in ("", NONE) and contract.expect and (chosen := offered_split(old, own, known)):
        remarks += filter(None, [chosen.warning])
    alone = compile_contract(msgspec.json.encode(tree))
    rehearsal = replay([alone], own, known, period, effort) if own else Rehearsal([])
    suggestion = _suggestion(old.tenant, old.name, series, _counts(rehearsal)[old.tenant, old.name], text)
    misses = _misses(contract, rehearsal)
    split = offered_split(contract, own, known)
    sentences = sentences_for(contract, own)
    return Proposal(suggestion, contract, sentences, remarks, misses, _unused_bounds(contract, own), split)


def sentences_for(contract: Contract, runs: Sequence[StoredRun], with_profile: bool = True) -> Sentences:
    """Describe an applied contract, including what it would overlook because of how these runs are reported."""
    rests_on_spark = bool(runs) and reports_only_complete(max(runs, key=lambda run: run.began))
    hidden_failure = HIDDEN_SPARK_FAILURE if rests_on_spark else ""
    return sentences_of(contract, reports_starts(runs), hidden_failure, with_profile)


def _misses(contract: Contract, rehearsal: Rehearsal) -> list[StoredRun]:
    entries = (entry for entry in rehearsal.said.values() if entry["contract"][0] == contract.name)
    misses = [msgspec.convert(entry, StoredRun) for entry in entries if miss_of_entry(entry)]
    return sorted(misses, key=lambda run: run.began, reverse=True)


def _unused_bounds(contract: Contract, runs: Sequence[StoredRun]) -> Given:
    """Return the guessed bounds that the contract lacks. A run time beyond its deadline would have no effect."""
    guessed = guessed_bounds(runs)
    is_useful = guessed.run_time and not contract.run_time
    is_useful = is_useful and (not contract.deadline or parse_duration(guessed.run_time) < contract.deadline)
    metrics = {name: bound for name, bound in guessed.metrics.items() if name not in contract.bounds}
    return Given(run_time=guessed.run_time if is_useful else "", metrics=metrics)


def suggest_from_events(
    events: Iterable[Event], zone: str, effort: Effort, lineage: Lineage | None = None, owner: str = "default"
) -> Suggestions:
    """Suggest contracts for recorded events, which are read once and kept in a temporary file for the dry runs.

    `lineage` supplies the dependencies, and must be complete once the last event has been read. `owner` replaces the
    tenant `default`, which records without a tenant get.
    """
    with TemporaryFile() as kept:
        for number, event in enumerate(events):
            kept.write(encode_event(event) + b"\n")
            if number % 1_000 == 0:
                effort.report(number, f"{number:,} events read")

        def dry_run(contracts: Sequence[Contract]) -> Rehearsal:
            rehearsal = Rehearsal(contracts)
            kept.seek(0)
            for number, line in enumerate(kept):
                rehearsal.fold(decode_event(line))
                if number % 1_000 == 0:
                    effort.report(number, f"{number:,} events evaluated")
            rehearsal.finish()
            return rehearsal

        return _suggest_recorded(dry_run([]).runs(), zone, dry_run, effort, lineage, owner)


def suggest_from_index(
    jobs: IndexReader,
    tenants: frozenset[str] | None,
    applied: Sequence[Contract],
    period: Period,
    zone: str,
    effort: Effort,
) -> Suggestions:
    """Contracts for the stored runs of some tenants, or of all. No suggestion has the name of an applied contract.

    Only the runs of one series, with those that are related to it, are in memory at a time.
    """
    stored = StoredRuns(jobs, [], period, effort)
    groups = SeriesGroups()
    rows = defaultdict[Series, list[int]](list)
    for row, run in stored.scan(tenants, lambda run: not is_misdated(run, period)):
        groups.add(run)
        rows[run.tenant, run.group].append(row)
    known = {(one.tenant, one.name): one for one in applied}
    names, skipped = _names_of(groups, known)
    # Without its own clock, a site's history ends with the last run of any series.
    whole = stored.period if period.is_live else Period(stored.period.since, groups.last_ns)
    quiet = effort.without_progress()
    related = groups.related()
    end_s = groups.end_s
    found = Suggestions(contracts=[], skipped=skipped, notes=[*stored.notes, *_unnamed_note(groups)])
    notes_on_runs = []
    for number, group in enumerate(sorted(names, key=lambda group: (group[0], names[group]))):
        effort.report(number, f"{number:,} of {len(names):,} series")
        together = related.get(group[:2], [group[:2]])
        if runs := stored.runs_of([row for series in together for row in rows.pop(series, ())]):
            drafts = _drafts(runs, names, known, zone, end_s, quiet)
            dry_run = partial(_replay_settled, runs=runs, applied=known, period=whole, effort=quiet)
            rehearsal = _backtested(drafts, skipped, dry_run, zone)
            found.contracts += _counted(drafts, rehearsal)
            schedules = rehearsal.schedules
            found.notes += schedules.notes[: schedules.contract_notes]
            notes_on_runs += schedules.notes[schedules.contract_notes :]
    found.contracts.sort(key=lambda one: (one.tenant, one.name))
    found.notes += notes_on_runs
    return found


def _replay_settled(
    contracts: Sequence[Contract], runs: Sequence[StoredRun], applied: Applied, period: Period, effort: Effort
) -> Rehearsal:
    """Replay stored runs. A success without an outcome counts as no miss, because its metrics may still arrive."""
    rehearsal = replay(contracts, runs=runs, applied=applied, period=period, effort=effort, takes_shortcuts=True)
    for run in runs:
        is_settling = run.phase == "SUCCEEDED" and not run.outcome
        if is_settling and (entry := rehearsal.said.get(run.job)) and miss_of_entry(entry):
            del rehearsal.said[run.job]
    return rehearsal


def _suggest_recorded(
    runs: Sequence[StoredRun], zone: str, dry_run: _DryRun, effort: Effort, lineage: Lineage | None, owner: str
) -> Suggestions:
    groups = SeriesGroups()
    for run in runs:
        groups.add(run)
    names, skipped = _names_of(groups, {})
    drafts = _drafts(runs, names, {}, zone, groups.end_s, effort)
    if lineage is not None:
        lineage.propose(drafts, _by_series(runs))
    rehearsal = _backtested(drafts, skipped, dry_run, zone)
    notes = _unnamed_note(groups)
    if lineage is not None and not lineage.links:
        notes.append("no dependencies are suggested, because no OpenLineage event names an input or an output")
    tenants = {draft.tenant for draft in drafts}
    if owner != "default" and tenants == {"default"}:
        notes.append(f"the contracts name the token's tenant {owner}; the records have the tenant default")
    else:
        owner = ""
    contracts = list(_counted(drafts, rehearsal, owner))
    return Suggestions(contracts=contracts, skipped=skipped, notes=[*notes, *rehearsal.schedules.notes])


def _names_of(groups: SeriesGroups, applied: Applied) -> tuple[dict[Group, str], list[SkippedSeries]]:
    """Name the contract of each group that gets one, the largest group first, and say why the others get none."""
    names = {}
    skipped = []
    taken = set(applied)
    room = Counter(tenant for tenant, _ in applied)
    for group, size in sorted(groups.sizes.items(), key=lambda item: (-item[1].runs, item[0])):
        tenant, series, _ = group
        if size.successes < LEAST_RUNS:
            reason = f"it has fewer than {LEAST_RUNS} successful runs"
        elif room[tenant] >= MAX_TENANT_CONTRACTS:
            reason = f"a tenant can have at most {MAX_TENANT_CONTRACTS:,} contracts, and other series have more runs"
        else:
            names[group] = free_name(tenant, series, taken)
            taken.add((tenant, names[group]))
            room[tenant] += 1
            continue
        skipped.append(SkippedSeries(tenant=tenant, series=series, runs=size.runs, reason=reason))
    return names, skipped


def _drafts(
    runs: Iterable[StoredRun], names: Mapping[Group, str], applied: Applied, zone: str, end_s: float, effort: Effort
) -> list[Draft]:
    """Draft a contract for each group among these runs that has a name."""
    groups = defaultdict[Group, list[StoredRun]](list)
    for run in runs:
        if (group := group_of(run)) is not None and group in names:
            groups[group].append(run)
    drafts = []
    for number, (group, own) in enumerate(groups.items()):
        effort.report(number, f"{number:,} of {len(groups):,} series")
        tenant, series, _ = group
        given = Given(zone=zone)
        drafts.append(draft_series(tenant, names[group], series, own, applied, given, end_s, guesses_bounds=True))
    return sorted(drafts, key=lambda one: (one.tenant, one.name))


def _unnamed_note(groups: SeriesGroups) -> list[str]:
    jobs = counted(groups.unnamed, "job")
    return [f"no contract is suggested for {jobs} without a name or a series"] if groups.unnamed else []


def _by_series(runs: Iterable[StoredRun]) -> dict[tuple[str, str], list[StoredRun]]:
    found = defaultdict(list)
    for run in sorted(runs, key=lambda run: run.began):
        found[run.tenant, run.group].append(run)
    return found


def _backtested(drafts: list[Draft], skipped: list[SkippedSeries], dry_run: _DryRun, zone: str) -> Rehearsal:
    """Revise the drafts until none changes, and return their last dry run. The late rounds only remove terms."""
    for number in count():
        contracts = []
        for draft in list(drafts):
            if isinstance(loaded := draft.load(), str):
                drafts.remove(draft)
                skipped.append(
                    SkippedSeries(tenant=draft.tenant, series=draft.series, runs=len(draft.starts), reason=loaded)
                )
            else:
                contracts.append(loaded)
        rehearsal = dry_run(contracts) if contracts else Rehearsal([])
        results = rehearsal.runs()
        by_series, own = _by_series(results), defaultdict(list)
        for run in results:
            own[run.tenant, run.contract[0]].append(run)
        tests = [Backtest(one, own[one.tenant, one.name], zone) for one in drafts]
        if not sum(test.revise(by_series, may_widen=number < _WIDENINGS) for test in tests):
            break
    return rehearsal


def _counts(rehearsal: Rehearsal) -> defaultdict[tuple[str, str], Counter[str]]:
    """Count the results of a dry run by tenant and contract."""
    counts: defaultdict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    for run in rehearsal.runs():
        own = counts[run.tenant, run.contract[0]]
        if run.reason == "NEVER_BEGAN":
            own["missed"] += 1
        else:
            own["runs"] += 1
            own["flagged"] += bool(run.miss)
            own["failed"] += bool(run.miss) and run.phase == "FAILED"
    return counts


def _counted(drafts: Sequence[Draft], rehearsal: Rehearsal, owner: str = "") -> Iterator[Suggestion]:
    """Yield each draft as a suggestion with the counts of its dry run. `owner` replaces the drafts' tenant."""
    counts = _counts(rehearsal)
    for draft in drafts:
        own = counts[draft.tenant, draft.name]
        draft.tenant = owner or draft.tenant
        line = f"This contract would have flagged {own['flagged']:,} of {counted(own['runs'], 'past run')}"
        line += f" ({own['failed']:,} failed)" if own["failed"] else ""
        line += f", and reported {counted(own['missed'], 'missed run')}." if own["missed"] else "."
        yield _suggestion(
            draft.tenant, draft.name, draft.series, own, draft.text(line) if own.total() else draft.text()
        )


def _suggestion(tenant: str, name: str, series: str, counts: Counter[str], text: str) -> Suggestion:
    return Suggestion(
        tenant=tenant,
        name=name,
        series=series,
        runs=counts["runs"],
        flagged=counts["flagged"],
        missed_runs=counts["missed"],
        text=text,
    )
