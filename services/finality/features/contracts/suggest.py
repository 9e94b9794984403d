"""Suggests one contract for each series, and revises them until a dry run flags no healthy history."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import count, pairwise
from tempfile import TemporaryFile
from typing import Any
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.errors import UsageError
from finality.core.event import TRIGGER, UNSCHEDULED, Event, decode_event, encode_event
from finality.core.plurals import counted
from finality.features.contracts.admission import MOST
from finality.features.contracts.backtest import Backtest
from finality.features.contracts.cadence import Cadence, cadence_of
from finality.features.contracts.documents import SkippedSeries, Suggestion, Suggestions
from finality.features.contracts.draft import Draft, free_name
from finality.features.contracts.limits import duration_limit, duration_text, metric_bounds, quantile, round_up
from finality.features.contracts.lineage import Lineage
from finality.features.contracts.rehearsal import Rehearsal
from finality.features.contracts.replay import Applied, first_start, is_misdated, own_slot, replay
from finality.features.contracts.stored_runs import Effort, Period, StoredRuns, is_placeholder, tenant_of
from finality.index.misses import miss_of_entry
from finality.index.read_index import IndexReader
from finality.index.runs import Run

__all__ = ["LEAST_RUNS", "suggest_from_events", "suggest_from_index", "zone_of"]

LEAST_RUNS = 5  # that succeeded
_SILENT = 5  # times its longest gap, after which a series counts as stopped
_YEAR_2100 = 4_102_444_800 * 10**9
_DryRun = Callable[[Sequence[Contract]], Rehearsal]
_WIDENINGS = 2  # dry runs after which a faulty term is removed instead


def zone_of(name: str) -> str:
    """The time zone that schedules should prefer. Raises `UsageError` for an unknown one."""
    try:
        return ZoneInfo(name or "UTC").key
    except (ZoneInfoNotFoundError, ValueError, OSError):
        raise UsageError(f"{name[:64]!r} is not a known time zone; use a name such as Europe/Zurich") from None


def suggest_from_events(
    events: Iterable[Event], zone: str, effort: Effort, lineage: Lineage | None = None
) -> Suggestions:
    """Contracts for recorded events. They are read once, and kept in a temporary file for the dry runs.

    lineage: gives the dependencies. It must be complete when the last event has been read.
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

        runs = [msgspec.convert(entry, Run) for entry in dry_run([]).said.values()]
        return _suggest(runs, {}, zone, dry_run, effort, lineage)


def suggest_from_index(
    jobs: IndexReader,
    tenants: frozenset[str] | None,
    applied: Sequence[Contract],
    period: Period,
    zone: str,
    effort: Effort,
) -> Suggestions:
    """Contracts for the stored runs of some tenants, or of all. No suggestion has the name of an applied contract."""
    stored = StoredRuns(jobs, [], period, effort)
    stored.read(tenants, lambda run: not is_misdated(run, period))
    known, runs = {(one.tenant, one.name): one for one in applied}, list(stored.runs.values())
    found = _suggest(runs, known, zone, lambda drafts: replay(drafts, runs, known, stored.period, effort), effort)
    found.notes[:0] = stored.notes
    return found


def _suggest(
    runs: Iterable[Run], applied: Applied, zone: str, dry_run: _DryRun, effort: Effort, lineage: Lineage | None = None
) -> Suggestions:
    runs = list(runs)
    groups: defaultdict[tuple[str, str, str], list[Run]] = defaultdict(list)
    unnamed, began = 0, []
    for run in runs:
        if run.group and not is_placeholder(run):
            groups[tenant_of(run), run.group, "series" if run.series else "job"].append(run)
            began.append(run.began / 1e9)
        unnamed += not run.group and not run.is_rerun
    end = quantile(sorted(began or [0]), 0.99)  # A few wrong dates must not make every series look stopped.
    drafts: list[Draft] = []
    skipped: list[SkippedSeries] = []
    taken, room = set(applied), Counter(tenant for tenant, _ in applied)
    for number, ((tenant, series, field), own) in enumerate(sorted(groups.items(), key=lambda g: (-len(g[1]), g[0]))):
        effort.report(number, f"{number:,} of {len(groups):,} series")
        draft: Draft | str = f"a tenant can have at most {MOST:,} contracts, and other series have more runs"
        if room[tenant] < MOST:
            draft = _draft(tenant, free_name(tenant, series, taken), field, own, applied, zone, end)
        if isinstance(draft, str):
            skipped.append(SkippedSeries(tenant=tenant, series=series, runs=len(own), reason=draft))
        else:
            drafts.append(draft)
            taken.add((tenant, draft.name))
            room[tenant] += 1
    drafts.sort(key=lambda one: (one.tenant, one.name))
    if lineage is not None:
        lineage.propose(drafts, _by_series(runs))
    rehearsal = _backtested(drafts, skipped, dry_run, zone)
    notes = [f"no contract is suggested for {counted(unnamed, 'job')} without a name or a series"] if unnamed else []
    if lineage is not None and not lineage.links:
        notes.append("no dependencies are suggested, because no OpenLineage event names an input or an output")
    return Suggestions(
        contracts=list(_counted(drafts, rehearsal)), skipped=skipped, notes=[*notes, *rehearsal.schedules.notes]
    )


def _by_series(runs: Iterable[Run]) -> dict[tuple[str, str], list[Run]]:
    found = defaultdict(list)
    for run in sorted(runs, key=lambda run: run.began):
        found[tenant_of(run), run.group].append(run)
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
        results = [msgspec.convert(entry, Run) for entry in rehearsal.said.values()]
        by_series, own = _by_series(results), defaultdict(list)
        for run in results:
            own[tenant_of(run), run.contract[0]].append(run)
        tests = [Backtest(one, own[one.tenant, one.name], zone) for one in drafts]
        if not sum(test.revise(by_series, may_widen=number < _WIDENINGS) for test in tests):
            break
    return rehearsal


def _draft(
    tenant: str, name: str, field: str, runs: Sequence[Run], applied: Applied, zone: str, end: float
) -> Draft | str:
    """The contract for one series, or why there is none. end: until when other series ran, in seconds."""
    good = [run for run in runs if run.phase == "SUCCEEDED" and run.outcome]
    if len(good) < LEAST_RUNS:
        return f"it has fewer than {LEAST_RUNS} successful runs"
    series, remarks = runs[0].group, []
    spec: dict[str, Any] = {"selector": {field: re.sub(r"[*?\[]", r"[\g<0>]", series)}}
    starts = sorted(_starts(runs, applied))
    cadence = cadence_of(starts, zone)
    if cadence is None:
        remarks.append("The runs show no regular schedule, so this contract does not detect missed runs.")
    elif end - starts[-1][0] > _SILENT * max(later[0] - earlier[0] for earlier, later in pairwise(starts)):
        remarks.append("The runs were regular but then stopped, so this contract has no schedule. Check why.")
        cadence = None
    else:
        spec["expect"] = cadence.expect
        if cadence.is_zone_inferred:
            remarks.append("The zone was inferred from a clock change. Other zones may fit as well; see --zone.")
    spec |= _limits(good, cadence.grace if cadence else 0)
    if cadence is not None and "cron" in cadence.expect and 2 * sum(map(_is_ending, good)) > len(good):
        spec |= _for_endings(cadence, starts, has_slots=any(own_slot(run, applied) for run in good))
        remarks.append("The runs report no start time, so the schedule follows their endings. Enter the real one.")
    has_skips = any(run.phase == "SKIPPED" for run in runs)
    spec["targetState"] = {"phase": ["SUCCEEDED", "SKIPPED"] if has_skips else [], "metrics": metric_bounds(good)}
    spec["alerts"] = {"groupBy": "series"}
    latest = max(runs, key=lambda run: run.began).contract[0]
    if (tenant, latest) in applied:
        remarks.append(f"The applied contract {latest} selects this series now. Only the more specific one applies.")
    return Draft(tenant, name, series, spec, remarks, starts)


def _is_ending(run: Run) -> bool:
    """Before fold version 4, a run's only event also gave its creation time."""
    return bool(run.end) and not run.start and run.created in (None, "", run.end)


def _for_endings(cadence: Cadence, ends: Sequence[tuple[float, float]], has_slots: bool) -> dict[str, Any]:
    """An ending must follow its slot, so the slots move to well before the earliest endings."""
    gap = quantile(sorted(later[0] - earlier[0] for earlier, later in pairwise(ends)), 0.25)
    lead = 0 if has_slots else int(min(max(cadence.grace, 900), gap / 3)) // 60 * 60
    earlier = cadence_of([(due - lead, end - lead) for due, end in ends], cadence.expect["zone"]) or cadence
    expect = {name: value for name, value in earlier.expect.items() if name != "grace"}
    deadline = max(120, round_up(lead + cadence.grace + lead / 2))
    return {"expect": expect | {"grace": "1m", "reports": "end"}, "deadline": duration_text(deadline)}


def _starts(runs: Iterable[Run], applied: Applied) -> Iterator[tuple[float, float]]:
    for run in runs:
        if (start := int(run.end) if _is_ending(run) else first_start(run)) and run.labels.get(
            TRIGGER
        ) not in UNSCHEDULED:
            due = int(own_slot(run, applied) or start)
            if 0 < due < _YEAR_2100:
                yield due / 1e9, start / 1e9


def _limits(good: Sequence[Run], grace: int) -> dict[str, Any]:
    """A limit that flags a slow run when it ends, and a wider deadline for a run that never ends."""
    took = [run.took / 1e9 for run in good if run.took is not None]
    spans = [(int(run.end) - min(run.created_ns, run.began)) / 1e9 for run in good if run.end and run.created]
    found: dict[str, Any] = {}
    limit = 0
    if len(took) >= 0.98 * len(good):
        limit = duration_limit(took)
        found["limits"] = {"runTime": duration_text(limit)}
    if len(spans) >= 0.98 * len(good) and max(spans) > 0:
        found["deadline"] = duration_text(round_up(2 * max(limit, duration_limit(spans)) + grace))
    return found


def _counted(drafts: Sequence[Draft], rehearsal: Rehearsal) -> Iterator[Suggestion]:
    counts: defaultdict[tuple[str, str], Counter[str]] = defaultdict(Counter)
    for job, entry in rehearsal.said.items():
        own = counts[job.partition("/")[0], entry["contract"][0]]
        if entry.get("reason") == "NEVER_BEGAN":
            own["missed"] += 1
        else:
            own["runs"] += 1
            own["flagged"] += bool(miss_of_entry(entry))
            own["failed"] += bool(miss_of_entry(entry)) and entry.get("phase") == "FAILED"
    for draft in drafts:
        own = counts[draft.tenant, draft.name]
        line = f"This contract would have flagged {own['flagged']:,} of {counted(own['runs'], 'past run')}"
        line += f" ({own['failed']:,} failed)" if own["failed"] else ""
        line += f", and reported {counted(own['missed'], 'missed run')}." if own["missed"] else "."
        yield Suggestion(
            tenant=draft.tenant,
            name=draft.name,
            series=draft.series,
            runs=own["runs"],
            flagged=own["flagged"],
            missed_runs=own["missed"],
            text=draft.text(line),
        )
