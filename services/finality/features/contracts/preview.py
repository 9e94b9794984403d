"""A dry run on stored outcomes, and its comparison with them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from finality.core.contracts.contract import Contract
from finality.core.event import ENDED
from finality.core.plurals import counted
from finality.features.contracts.documents import ChangedRun, Comparison, ObjectiveResult
from finality.features.contracts.dry_run import OPEN, Rehearsal
from finality.features.contracts.dry_run_notes import left_out_of_history, objectives_of, unstored_items
from finality.features.contracts.replay import is_misdated, replay
from finality.features.contracts.spark_warning import spark_notes
from finality.features.contracts.stored_runs import Effort, Period, StoredRuns, is_placeholder
from finality.features.objectives.compliance import iso
from finality.features.schedules.dry_run_schedules import MAX_MISSED
from finality.index.miss_definition import miss_of_result
from finality.index.read_index import IndexReader
from finality.index.runs import StoredRun

NONE = "NONE"
_FEW = 100  # For more contracts, reading all runs of their tenants is as quick as looking up their series.
_ENDED_FROM_OUTSIDE = frozenset({"CLOSED", "STALE", "CASCADED", "QUARANTINED"})
Result = dict[str, Any]


class Preview(NamedTuple):
    """The result of a preview.

    `results` has the runs that the given contracts select, as in `Rehearsal.results`. `jobs` counts all runs of their
    tenants.
    """

    results: list[Result]
    jobs: int
    rejected: int
    comparison: Comparison
    objectives: list[ObjectiveResult]
    notes: list[str]


class _Pair(NamedTuple):
    """One run before and after. A missed run may exist on one side only."""

    began: int
    stored: StoredRun | None
    result: Result | None

    @property
    def before(self) -> str:
        return NONE if self.stored is None else self.stored.outcome or OPEN

    @property
    def after(self) -> str:
        return NONE if self.result is None else str(self.result["outcome"])

    @property
    def would_miss(self) -> bool:
        return self.result is not None and bool(miss_of_result(self.result))

    @property
    def shift(self) -> int:
        """1 if the run would become a miss, -1 if it would no longer be one, and otherwise 0."""
        return self.would_miss - (self.stored is not None and bool(self.stored.miss))


def preview(
    jobs: IndexReader, given: Sequence[Contract], applied: Sequence[Contract], period: Period, effort: Effort
) -> Preview:
    """Evaluate the given contracts on the stored runs, in place of applied contracts with the same names.

    Only the tenants of the given contracts are read. Raises `UsageError` beyond the limits of `effort`.
    """
    tenants = frozenset(one.tenant for one in given)
    before = {(one.tenant, one.name): one for one in applied if one.tenant in tenants}
    own = {(one.tenant, one.name): one for one in given}
    stored = StoredRuns(jobs, list((before | own).values()), period, effort)

    def is_affected(run: StoredRun) -> bool:
        chosen = stored.contract_of(run)
        return (run.tenant, run.contract[0]) in own or (chosen is not None and (chosen.tenant, chosen.name) in own)

    series = {(one.tenant, one.series.name if one.series else "") for one in given}
    if len(given) <= _FEW and all(name for _, name in series):
        stored.read_series(series, own, is_affected)
    else:
        stored.read(tenants, is_affected)
    stored.add_downstream()
    stored.add_context(given)
    rehearsal = replay(list((before | own).values()), stored.runs.values(), before, stored.period, effort)
    matcher = _Matcher(stored, rehearsal, before, own)
    pairs = list(matcher.pairs())
    results = [one.result for one in pairs if one.result and (one.result["tenant"], one.result["contract"]) in own]
    names = tuple(f"{one.name}: " for one in given)
    notes = [*stored.notes, *[line for line in rehearsal.schedules.notes if line.startswith(names)]]
    notes += [f"the stored outcome is kept for {counted(count, 'run')} {why}" for why, count in matcher.kept.items()]
    if stored.unnamed:
        notes.append(
            f"no name or series is stored for {counted(stored.unnamed, 'job')}, as for all jobs from before fold "
            "version 3; selectors on names, series and labels cannot match such jobs, and their metrics may be missing"
        )
    notes += spark_notes(given, ((one.result["contract"], one.stored) for one in pairs if one.result and one.stored))
    return Preview(
        sorted(results, key=lambda row: row["job"]),
        stored.seen + sum(one.stored is None for one in pairs),
        rehearsal.rejected,
        _comparison(pairs, stored.period),
        objectives_of(given, results),
        [*notes, *left_out_of_history(given)],
    )


class _Matcher:
    """Pairs stored runs with replayed ones. `kept` counts, by reason, the outcomes that were not evaluated again."""

    def __init__(
        self,
        stored: StoredRuns,
        rehearsal: Rehearsal,
        applied: dict[tuple[str, str], Contract],
        own: dict[tuple[str, str], Contract],
    ) -> None:
        self._stored = stored
        self._rehearsal = rehearsal
        self._applied = applied
        self._own = own
        self.kept: Counter[str] = Counter()
        self._checked_from: dict[tuple[str, str], int] = {}
        self._missed: Counter[tuple[str, str]] = Counter()
        for job, said in rehearsal.said.items():
            place = (job.partition("/")[0], said["contract"][0])
            run = stored.runs.get(job)
            if run is None or is_placeholder(run):
                self._missed[place] += 1
            else:
                self._checked_from[place] = min(run.began, self._checked_from.get(place, run.began))

    def pairs(self) -> Iterator[_Pair]:
        """The runs of the period under the given contracts, and the downstream runs that change because of them."""
        runs = self._stored.runs
        said = self._rehearsal.said
        period = self._stored.period
        times = {job: int(entry.get("created") or 0) for job, entry in said.items() if job not in runs}
        times = {job: at for job, at in times.items() if at <= period.until}
        changed: set[str] = set()
        for began, job in sorted([*((at, job) for job, at in times.items()), *((r.began, j) for j, r in runs.items())]):
            run = runs.get(job)
            entry = said.get(job, {})
            names = {entry.get("contract", ("",))[0], run.contract[0] if run else ""}
            upstream = {row.get("job") for row in entry.get("evidence", {}).get("items", {}).values()}
            is_own = any((job.partition("/")[0], name) in self._own for name in names)
            if not is_own and changed.isdisjoint(upstream):
                continue
            pair = _Pair(began, run, self._rehearsal.result_of(job) if entry else None)
            if run is not None and (why := self._why_kept(run, pair.result)):
                self.kept[why] += began >= period.since
                pair = pair._replace(result=_result_of(run))
            if pair.before != pair.after or pair.shift:
                changed.add(job)
            if began >= period.since and (is_own or job in changed):
                yield pair
        self.kept = +self.kept

    def _why_kept(self, run: StoredRun, result: Result | None) -> str:
        if is_placeholder(run):
            return self._why_miss_is_kept(run, result)
        if result is None or is_misdated(run, self._stored.period):
            return "whose times cannot be replayed"
        if not run.outcome and run.phase in ENDED:
            return "that had ended but had no outcome yet"
        if run.actual.get("phase") == "CONFLICT" or ("CONFLICT" in run.marks and run.outcome == "UNPROVEN"):
            return "with conflicting events"
        if run.phase not in ENDED and _ENDED_FROM_OUTSIDE.intersection(run.marks):
            return "that had been closed, quarantined or ended with a root job"
        old = self._applied.get((run.tenant, run.contract[0]))
        if not run.group and run.contract[1] and (old is None or old.names or old.series or old.labels):
            return "without a stored name"
        new = self._own.get((result["tenant"], result["contract"]))
        if new is not None and result["outcome"] == "SATISFIED" and run.miss:
            unmet = [item for item in unstored_items(new) if item in run.delta]
            if any(run.expected.get(item) == new.expected[item] for item in unmet):
                return "that missed a requirement which cannot be evaluated again"
        return ""

    def _why_miss_is_kept(self, run: StoredRun, result: Result | None) -> str:
        if result is not None:
            return "that a rerun made up for" if run.reruns or run.reason != "NEVER_BEGAN" else ""
        place = (run.tenant, run.contract[0])
        if place not in self._own or self._own[place].expect is None:
            return ""
        is_checked = self._checked_from.get(place, run.began) < run.began and self._missed[place] < MAX_MISSED
        return "" if is_checked else "that had been missed outside the checked part of the schedule"


def _result_of(run: StoredRun) -> Result:
    fields = ("job", "phase", "reason", "expected", "actual", "delta", "name", "series", "message", "url", "marks")
    result = {field: getattr(run, field) for field in fields}
    return result | {"contract": run.contract[0], "tenant": run.tenant, "outcome": run.outcome or OPEN}


def _comparison(pairs: Sequence[_Pair], period: Period) -> Comparison:
    changed = [one for one in pairs if one.before != one.after or one.shift]
    changed.sort(key=lambda one: ((1, -1, 0).index(one.shift), -one.began))
    return Comparison(
        since=iso(period.since),
        until=iso(period.until),
        before=dict(sorted(Counter(one.before for one in pairs if one.stored).items())),
        after=dict(sorted(Counter(one.after for one in pairs if one.result).items())),
        newly_missed=sum(one.shift > 0 for one in changed),
        no_longer_missed=sum(one.shift < 0 for one in changed),
        missed=sum(one.would_miss for one in pairs),
        changed=len(changed),
        changes=[_change(one) for one in changed],
    )


def _change(pair: _Pair) -> ChangedRun:
    row = pair.result or (_result_of(pair.stored) if pair.stored else {})
    shown = {field: row[field] for field in ("name", "series", "contract", "expected", "actual", "delta")}
    return ChangedRun(key=row["job"], began=iso(pair.began), before=pair.before, after=pair.after, **shown)
