"""Follows the `after` terms of a miss to the upstream runs that can explain it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.contracts.document import After
from finality.core.contracts.quantity import parse_duration
from finality.core.event import ENDED
from finality.core.log.cross_run_evidence import MAY_BE_LOST, Finding
from finality.features.across_runs.upstream_and_follow_up import after_finding, period_start
from finality.features.series.overview import named_series
from finality.index.find_runs import RunQuery
from finality.index.indexed_runs import IndexedRuns
from finality.index.read_index import IndexReader, Row
from finality.index.runs import LATEST, StoredRun

_MAX_SETTLING = 5  # upstream runs that wait for their outcomes
_MAX_SERIES = 200  # One search visits at most this many upstream series.


class Upstream(NamedTuple):
    """An upstream run that has missed or not finished. `row` is None if the series has no run for the period."""

    series: str
    row: Row | None


def upstream_of(
    subject: StoredRun,
    jobs: IndexReader,
    contract_of: Callable[[StoredRun], Contract | None],
    applied: Sequence[Contract] = (),
) -> list[Upstream]:
    """Return the chain of missed or unfinished upstream runs that explains a run's miss, farthest first.

    If there are several chains, the one with the earliest miss is chosen. `applied` has the contracts in force, for
    a series that has no run under a contract yet.
    """
    history = IndexedRuns(jobs)
    visited = {subject.group}

    def chain(run: StoredRun, contract: Contract | None) -> list[Upstream]:
        if contract is None or contract.terms is None:
            return []
        zone = contract.expect.zone if contract.expect else "UTC"
        chains = []
        run.created = run.created or str(run.began)  # A skipped run may have only an end.
        for item, term in contract.terms.after.items():
            if term.series not in visited and len(visited) < _MAX_SERIES:
                visited.add(term.series)
                certified = run.evidence.items.get(item) if run.evidence and contract.name == run.contract[0] else None
                is_valid = certified is not None and (certified.job or is_still_absent(certified, run, term, zone))
                finding = certified if certified and is_valid else after_finding(run, term, zone, history, LATEST)
                if isinstance(finding, int):  # The upstream run has ended, and waits for its outcome.
                    chains.append(through_settling(run, term.series))
                elif finding.job:
                    row = jobs.job(finding.job)
                    chains.append(through(row, term.series, _is_to_blame(row, finding)))
                elif finding.verdict == "UNMET":
                    chains.append([*behind_absent(run, term), Upstream(term.series, None)])
        return min(filter(None, chains), key=_earliest_miss, default=[])

    def is_still_absent(certified: Finding, run: StoredRun, term: After, zone: str) -> bool:
        """Whether the upstream series has started no run since the period began, so that a new search is
        unnecessary.
        """
        if certified.verdict != "UNMET":
            return False
        return not jobs.run_keys(RunQuery(run.tenant, 1, term.series, since=period_start(run, term, zone)))

    def behind_absent(run: StoredRun, term: After) -> list[Upstream]:
        """Return the chain of causes behind an upstream run that never started.

        It was due at any time in the term's period.
        """
        last = latest(run, term.series)
        before = set(visited)
        names = jobs.aliases().names(run.tenant, term.series)
        contract = (contract_of(last.run) if last else None) or _contract_naming(run.tenant, names, applied)
        found = chain(run, contract)
        if found and found[0].row is None and term.within:
            visited.intersection_update(before)
            start = str(run.began - parse_duration(term.within))
            earlier = chain(replace(run, start=start, created=start), contract)
            return earlier if not _earliest_miss(earlier or found)[0] else found
        return found

    def latest(run: StoredRun, series: str) -> Row | None:
        return next(iter(jobs.runs(RunQuery(run.tenant, 1, series, until=run.began, newest_first=True))), None)

    def through_settling(run: StoredRun, series: str) -> list[Upstream]:
        """Return the chain of causes through an upstream run that has ended but has no outcome yet.

        Such a run may not have its timestamps yet, so several recent ones are tried.
        """
        rows = jobs.runs(RunQuery(run.tenant, _MAX_SETTLING, series, until=run.began, newest_first=True))
        for row in (*rows[:1], *(row for row in rows[1:] if row.run.phase in ENDED and not row.run.outcome)):
            if found := through(row, series):
                return found
        return []

    def through(row: Row | None, series: str, is_unmet: bool = False) -> list[Upstream]:
        if row is None or ((other := row.run).outcome == "SATISFIED" and not is_unmet):
            return []
        before = chain(other, contract_of(other))
        is_suspect = is_unmet or other.miss or other.due or other.phase != "SUCCEEDED"
        is_suspect = is_suspect or bool(jobs.health(other.tenant, series).failing)
        return [*before, Upstream(series, row)] if before or is_suspect else []

    own = contract_of(subject)
    return chain(subject, own) if own is not None and own.terms is not None else []


def settling_upstream(run: StoredRun, contract: Contract | None, jobs: IndexReader) -> list[str]:
    """Return the upstream runs that have ended without an outcome so far, and whose results a run still awaits.

    Such a run can look healthy although it has ended late, because only its outcome shows its end.
    """
    terms = contract.terms.after if contract is not None and contract.terms is not None else {}
    awaited = [term.series for item, term in terms.items() if run.delta.get(item) == "UNKNOWN"]
    queries = (RunQuery(run.tenant, 1, series, until=run.began, newest_first=True) for series in awaited)
    latest = (row.run for query in queries for row in jobs.runs(query))
    return [one.job for one in latest if one.phase in ENDED and not one.outcome]


def _contract_naming(tenant: str, names: Sequence[str], applied: Sequence[Contract]) -> Contract | None:
    dependent = (one for one in applied if one.terms is not None and one.tenant == tenant)
    return next((one for one in dependent if named_series(one) in names), None)


def _is_to_blame(upstream: Row | None, finding: Finding) -> bool:
    """Whether an upstream run has kept a term from being met, even if it has reported a success since."""
    is_awaited = finding.actual == MAY_BE_LOST and upstream is not None and not upstream.run.outcome
    return finding.verdict == "UNMET" or is_awaited


def _earliest_miss(chain: list[Upstream]) -> tuple[bool, int]:
    run = chain[0].row.run if chain[0].row else None
    return (True, LATEST) if run is None else (not run.miss, run.ended or run.began)
