"""Verifies a saved compliance report against the certified log, and its uncertified parts against the notes topic."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import islice
from pathlib import Path
from typing import Any

import msgspec

from finality.clock import moment_of, rfc3339
from finality.core.errors import Failed, UsageError
from finality.core.notes import Notes
from finality.features.objectives.compliance import checksum_of, compliance_report, period_of
from finality.features.objectives.counted_runs import ContractRuns
from finality.features.objectives.documents import Compliance, ComplianceReport, ExcusedRun
from finality.features.objectives.objective_history import Terms
from finality.features.objectives.release_1_1 import ReleasedRuns
from finality.features.objectives.report_inputs import NotedFacts, Notice, ReportInputs
from finality.features.objectives.temporary_index import RESTORE_ADVICE, index_up_to
from finality.features.series.records import EXCUSES
from finality.features.series.settings_lookup import had_begun
from finality.index.report_queries import PeriodJobs, Place
from finality.index.runs import Run
from finality.site.contract_commands import contract_history
from finality.site.open_site import OpenSite

__all__ = ["ReportCheck", "UncertifiedPart", "read_report", "verify_report"]

_MAX_BYTES = 64 * 2**20
_MAX_DIFFERENCES = 100
_MAX_S = 3_600.0
_NOTED = {
    "excuses": "the audit trail",
    "pauses": "the audit trail",
    "unjudged_slots": "the validator's notes",
    "notifications": "the notification receipts",
}


class UncertifiedPart(msgspec.Struct):
    """A part that the certified log cannot prove. `changed` has the contracts for which its source now differs."""

    part: str
    rests_on: str
    changed: list[str]


class ReportCheck(msgspec.Struct):
    """The result of `finality verify --report`. `runs` is the number of runs that were counted again."""

    ok: bool
    site: str
    runs: int
    differences: list[str]
    uncertified: list[UncertifiedPart]


class _StatedFacts(NotedFacts):
    """Supplies excuses and unjudged slots as a saved report states them, because the site's records may have
    changed.
    """

    def __init__(self, report: ComplianceReport) -> None:
        super().__init__(Notes(), 0, {})
        self._excuses = {one.job: one for row in report.contracts for one in row.excuses}
        self._slots = {(row.tenant, row.contract): row.unjudged_slots for row in report.contracts}

    def excuse(self, run: Run) -> ExcusedRun | None:
        """Return the saved report's excuse for this run, if the run had started when it was excused."""
        found = self._excuses.get(run.job)
        return found if found is not None and had_begun(run, moment_of(found.at, 0) // 10**6) else None

    def unjudged(self, place: Place, terms: Terms, jobs: PeriodJobs) -> dict[int, int]:
        """Return the number of missing runs for each of a contract's unjudged slots, as the saved report
        states them.
        """
        return {moment_of(one.slot, 0): max(1, one.runs) for one in self._slots.get(place, ())}


def read_report(path: Path) -> ComplianceReport:
    """Read a saved report. Raises `UsageError` unless it can be verified."""
    advice = "use the output of 'finality report --json', or the JSON file that the report's page links to"
    try:
        with path.open("rb") as file:
            content = file.read(_MAX_BYTES + 1)
        if len(content) > _MAX_BYTES:
            raise UsageError(f"--report {path} is larger than 64 MiB; make one report for each tenant")
        report = msgspec.json.decode(content, type=ComplianceReport)
    except OSError as error:
        raise UsageError(f"--report {path} cannot be read: {error.strerror}; {advice}") from None
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise UsageError(f"--report {path} is not a compliance report in JSON ({error}); {advice}") from None
    if not report.made:
        raise UsageError(f"--report {path} is from a release whose reports have no log positions; make a new report")
    return report


def verify_report(
    report: ComplianceReport,
    site: OpenSite,
    notes: Notes,
    notices: dict[str, Notice],
    now: int,
    progress: Callable[[int], None] = lambda entries: None,
) -> ReportCheck:
    """Verify a report. Raises the errors of `index_up_to`, and `Failed` if the log has lost runs that it counts."""
    span = period_of(moment_of(report.since, now), moment_of(report.until, now), now)
    contracts = contract_history(site, report.last_command)
    inputs = ReportInputs(report.site, report.scope, contracts, _StatedFacts(report), moment_of(report.made, now))
    stated_loss = moment_of(report.complete_since, now) if report.complete_since else 0
    with index_up_to(site, report.positions, progress) as index, index.snapshot(_MAX_S) as base:
        jobs = PeriodJobs(base, span, inputs.now)
        lost = jobs.complete_since()
        counting = ContractRuns
        computed = compliance_report(jobs, inputs, stated_loss)
        if _certified(computed) != _certified(report):  # A report does not say which release has made it.
            released = compliance_report(jobs, inputs, stated_loss, ReleasedRuns)
            if _certified(released) == _certified(report):
                counting = ReleasedRuns
                computed = released
        today = compliance_report(jobs, inputs._replace(facts=NotedFacts(notes, now, notices)), None, counting)
    differences = list(islice(_differences("", _certified(report), _certified(computed)), _MAX_DIFFERENCES))
    if report.checksum != checksum_of(report):
        differences.append("the checksum does not match, so the file was changed after it was made")
    elif differences and lost > span[0]:
        raise Failed(f"the certified log from before {rfc3339(lost)} has expired; {RESTORE_ADVICE}")
    differences += _contradictions(report, notes)
    runs = sum(row.runs.total for row in computed.contracts) + sum(row.runs for row in computed.without_contract)
    parts = [
        UncertifiedPart("objectives", "the contract commands in the audit trail", []),
        *(UncertifiedPart(part, source, _changed(part, report, today)) for part, source in _NOTED.items()),
    ]
    if lost > span[0]:
        parts.append(UncertifiedPart(f"runs before {rfc3339(lost)}", "expired entries", [*_by_name(report.contracts)]))
    return ReportCheck(not differences, site.name, runs, differences[:_MAX_DIFFERENCES], parts)


def _by_name(rows: Sequence[Compliance]) -> dict[str, Compliance]:
    return {f"{row.tenant}/{row.contract}": row for row in rows}


def _certified(report: ComplianceReport) -> dict[str, Any]:
    """Extract the parts of a report that recomputation must reproduce exactly.

    An amendment's `certified` time is left out, because the timestamp of a log record is not hashed.
    """
    found: dict[str, Any] = msgspec.to_builtins(_by_name(report.contracts))
    for row in found.values():
        row["pauses"], row["notifications"] = [], {"misses": row["notifications"]["misses"]}
        row["amendments"] = [one | {"certified": ""} for one in row["amendments"]]
    others = {"without_contract": msgspec.to_builtins(report.without_contract), "last_command": report.last_command}
    return found | others | {"number of contracts": len(report.contracts)}


def _differences(path: str, stated: Any, computed: Any) -> Iterator[str]:
    if isinstance(stated, list) and isinstance(computed, list):
        stated, computed = dict(enumerate(stated)), dict(enumerate(computed))
    if isinstance(stated, dict) and isinstance(computed, dict):
        for key in stated | computed:
            yield from _differences(f"{path}.{key}" if path else key, stated.get(key), computed.get(key))
    elif stated != computed:
        shown = ["nothing" if one is None else msgspec.json.encode(one).decode()[:80] for one in (stated, computed)]
        yield f"{path[:400]}: the report has {shown[0]}, but the log gives {shown[1]}"


def _contradictions(report: ComplianceReport, notes: Notes) -> Iterator[str]:
    for name, row in _by_name(report.contracts).items():
        told = row.notifications
        if told.notified + told.unknown + sum(told.not_notified.values()) != told.misses:
            yield f"{name}.notifications: the states do not add up to the number of misses"
        for excuse in row.excuses:
            if not EXCUSES.was_written(notes, excuse.job):
                yield f"{name}.excuses: the site has no record of an excuse for {excuse.job}"


def _changed(part: str, report: ComplianceReport, today: ComplianceReport) -> list[str]:
    stated, current = _by_name(report.contracts), _by_name(today.contracts)
    names = sorted(stated | current)
    return [name for name in names if getattr(stated.get(name), part, []) != getattr(current.get(name), part, [])]
