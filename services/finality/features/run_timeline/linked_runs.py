"""Follows the `after` requirements from one run, to what it waited for and to what needs it."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from finality.core.contracts.contract import Contract
from finality.core.contracts.document import After
from finality.core.event import ENDED
from finality.core.log.cross_run_evidence import Finding
from finality.features.across_runs.upstream_and_follow_up import after_finding
from finality.features.forecast.dependencies import contracts_by_series
from finality.features.run_timeline.documents import LinkedRun, RunDependencies
from finality.features.series.overview import Overview
from finality.index.indexed_runs import IndexedRuns
from finality.index.member_table import MAX_MEMBERS
from finality.index.period_runs import PROBLEMS
from finality.index.runs import LATEST, StoredRun
from finality.index.series_members import is_placeholder_key

_MAX_LINKS = 60
_MAX_NEARBY = 5  # This many runs of a dependent series are checked on each side of the upstream run's start.
_UNDECIDED = Finding("", "", "UNKNOWN")
_IS_MET = {"MET": True, "UNMET": False}


def dependencies_of_run(run: StoredRun, overview: Overview, now: int) -> RunDependencies:
    """Return what a run waited for and what needs it, under the contracts that are applied now. `now` is in ns."""
    links = _Links(run.origin[0], overview, now)
    return RunDependencies(waited_for=list(links.upstream(run)), needed_by=links.downstream(run))


class _Links:
    def __init__(self, tenant: str, overview: Overview, now: int) -> None:
        self._tenant = tenant
        self._jobs = overview.jobs
        self._history = IndexedRuns(overview.jobs)
        self._now = now
        self._state_of = overview.state_of
        own = [contract for contract in overview.contracts.values() if contract.tenant == tenant]
        has_terms = any(contract.terms for contract in own)
        self._current_name = overview.registry.aliases.current
        self._contracts = contracts_by_series(own, overview.jobs.series_states(tenant)) if has_terms else {}

    def upstream(self, run: StoredRun) -> Iterator[LinkedRun]:
        contract = self._contracts.get(run.group)
        if contract is None or contract.terms is None:
            return
        for item, term in contract.terms.after.items():
            finding = self._finding(run, contract, item, term)
            row = self._jobs.job(finding.job) if finding.job else None
            yield _link(term.series, row.run if row else None, finding)
        certified = run.evidence.items if run.evidence else {}
        for item, term in contract.terms.shared.items():  # The runs of another tenant stay hidden.
            yield _link(f"{term.series}@{term.tenant}", None, certified.get(item, _UNDECIDED))

    def downstream(self, run: StoredRun) -> list[LinkedRun]:
        """List what needs a run, and follow each link on that it does not satisfy, nearest first."""
        found: list[LinkedRun] = []
        visited = {run.group}
        has_succeeded = self._state_of(run, run.state) == "succeeded"
        waiting: list[tuple[str, StoredRun | None]] = [(run.group, run)]
        for series, earlier in waiting:
            for name, contract, item, term in self._dependants(series):
                if name in visited or len(found) >= _MAX_LINKS:
                    continue
                needing = self._needing(earlier, name, contract, item, term)
                if not needing and earlier is run:
                    found.append(LinkedRun(series=name, uses_another_run=True))
                for later, finding in needing:
                    visited.add(name)
                    link = _link(name, later, finding, "" if earlier is run else series)
                    link.is_held_up = link.is_met is False or (link.is_met is None and not has_succeeded)
                    found.append(link)
                    if finding.verdict != "MET" and (later is not None or not has_succeeded):
                        waiting.append((name, later))
        return found[:_MAX_LINKS]

    def _dependants(self, series: str) -> Iterator[tuple[str, Contract, str, After]]:
        for name, contract in sorted(self._contracts.items()):
            for item, term in contract.terms.after.items() if contract.terms else ():
                if self._current_name(self._tenant, term.series) == series:
                    yield name, contract, item, term

    def _needing(
        self, earlier: StoredRun | None, series: str, contract: Contract, item: str, term: After
    ) -> list[tuple[StoredRun | None, Finding]]:
        """Return the runs of a series that were judged by `earlier`, or no run if its next run would be."""
        if earlier is None:
            return [(None, _UNDECIDED)]
        nearby = [
            *self._history.runs(self._tenant, series, (earlier.appeared - 1, 0), _MAX_NEARBY),
            *self._history.runs(self._tenant, series, (earlier.appeared, LATEST), _MAX_NEARBY),
        ]
        findings = [(run, self._finding(run, contract, item, term)) for run in nearby]
        if found := [(run, finding) for run, finding in findings if finding.job == earlier.job]:
            return list(found)
        upcoming = StoredRun(job=f"{earlier.job}~next", start=str(max(self._now, earlier.began)), time=str(self._now))
        needed = self._finding(upcoming, contract, item, term).job
        return [(None, _UNDECIDED)] if needed == earlier.job or (not needed and self._is_standing(earlier)) else []

    def _is_standing(self, run: StoredRun) -> bool:
        """Whether a run is why its series is failing or late, which holds up the dependants however old the run is."""
        members = self._jobs.members(self._tenant, run.group, MAX_MEMBERS)
        return any(member.state in PROBLEMS and member.row.run.job == run.job for member in members)

    def _finding(self, run: StoredRun, contract: Contract, item: str, term: After) -> Finding:
        """Return the certified finding, or else the present one. A queued run is judged as if it started now."""
        if run.evidence is not None and item in run.evidence.items:
            return run.evidence.items[item]
        is_queued = not (run.start or run.outcome or run.phase in ENDED or is_placeholder_key(run.job))
        started = replace(run, start=str(max(self._now, run.began) if is_queued else run.began))
        finding = after_finding(
            started, term, contract.expect.zone if contract.expect else "UTC", self._history, LATEST
        )
        if isinstance(finding, int):  # The upstream run has ended, and waits for its outcome.
            latest = self._history.runs(self._tenant, term.series, (started.began, 0), 1)
            return Finding("", latest[0].job if latest else "", "UNKNOWN")
        return Finding("", finding.job, "UNKNOWN") if is_queued and finding.verdict != "MET" else finding


def _link(series: str, run: StoredRun | None, finding: Finding, through: str = "") -> LinkedRun:
    return LinkedRun(
        series=series,
        key=run.job if run else "",
        state=run.state if run else "",
        is_met=_IS_MET.get(finding.verdict),
        finding=finding.actual,
        through=through,
    )
