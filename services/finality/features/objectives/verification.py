"""Verifies a saved compliance report against the certified log, and its uncertified parts against the notes topic.

The counts are recomputed in a temporary job index, which is built up to the log positions that the report states.
"""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from itertools import islice, takewhile
from pathlib import Path
from typing import Any

import msgspec

from finality.clock import moment_of, rfc3339
from finality.core.errors import Failed, IntegrityFault, UsageError
from finality.core.log.read_entries import LogStart
from finality.core.notes import Notes
from finality.core.series_aliases import NO_ALIASES, Aliases, aliases_of
from finality.features.objectives.compliance import checksum_of, compliance_report, period_of
from finality.features.objectives.counted_runs import ContractRuns
from finality.features.objectives.documents import Compliance, ComplianceReport, ExcusedRun, LogPosition
from finality.features.objectives.objective_history import Terms
from finality.features.objectives.release_1_1 import ReleasedRuns
from finality.features.objectives.report_inputs import NotedFacts, Notice, ReportInputs
from finality.features.series.records import EXCUSES
from finality.features.series.settings_lookup import had_begun
from finality.formats.text_files import decode_file
from finality.index.contract_version_cache import SplitLabels
from finality.index.counting_rules import EARLIER_RELEASES, use_rules_of_release
from finality.index.read_index import IndexReader
from finality.index.report_queries import PeriodJobs, Place
from finality.index.runs import StoredRun
from finality.index.tables import open_tables
from finality.index.write_index import Change, IndexWriter, change_of
from finality.kafka.read_backwards import blocks_before
from finality.site.contract_commands import contract_history
from finality.site.log_reader import certify, saved_state, view_of
from finality.site.open_site import OpenSite

_MAX_BYTES = 64 * 2**20
_MAX_DIFFERENCES = 100
_MAX_S = 3_600.0
_NOTED = {
    "excuses": "the audit trail",
    "pauses": "the audit trail",
    "unjudged_slots": "the validator's notes",
    "notifications": "the notification receipts",
}
RESTORE_ADVICE = "restore the archive with 'finality archive restore', and verify the report at that site"
_BATCH = 5_000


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

    def excuse(self, run: StoredRun) -> ExcusedRun | None:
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
        report = msgspec.json.decode(decode_file(content, path), type=ComplianceReport)
    except OSError as error:
        raise UsageError(f"--report {path} cannot be read: {error.strerror}; {advice}") from None
    except (msgspec.DecodeError, RecursionError) as error:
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
    check = partial(_check, report, site, notes, notices, now, progress)
    found = check("")
    return found if found.ok else next((one for one in map(check, EARLIER_RELEASES) if one.ok), found)


def _check(
    report: ComplianceReport,
    site: OpenSite,
    notes: Notes,
    notices: dict[str, Notice],
    now: int,
    progress: Callable[[int], None],
    release: str,
) -> ReportCheck:
    span = period_of(moment_of(report.since, now), moment_of(report.until, now), now)
    contracts = contract_history(site, report.last_command)
    inputs = ReportInputs(report.site, report.scope, contracts, _StatedFacts(report), moment_of(report.made, now))
    stated_loss = moment_of(report.complete_since, now) if report.complete_since else 0
    aliases = Aliases({(one.tenant, one.name): one.series for one in report.aliases})
    with (
        index_up_to(site, report.positions, progress, aliases, release) as index,
        index.snapshot(_MAX_S) as base,
    ):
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
    if report.aliases:
        today_aliases = aliases_of(notes, now)
        changed = [
            f"{one.tenant}/{one.name}"
            for one in report.aliases
            if today_aliases.current(one.tenant, one.name) != one.series
        ]
        parts.append(UncertifiedPart("aliases", "the audit trail", changed))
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
        stated = dict(enumerate(stated))
        computed = dict(enumerate(computed))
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
    stated = _by_name(report.contracts)
    current = _by_name(today.contracts)
    names = sorted(stated | current)
    return [name for name in names if getattr(stated.get(name), part, []) != getattr(current.get(name), part, [])]


@contextmanager
def index_up_to(
    site: OpenSite,
    positions: Sequence[LogPosition],
    progress: Callable[[int], None],
    aliases: Aliases = NO_ALIASES,
    release: str = "",
) -> Iterator[IndexReader]:
    """Provide a temporary index of the log up to these positions. `progress` gets the number of indexed entries.

    Raises `IntegrityFault` (REPORT_DIFFERS) if the log lacks a position, and `Failed` if that position has expired.
    """
    if [one.partition for one in positions] != list(range(site.genesis.partitions)):
        raise IntegrityFault("REPORT_DIFFERS", f"the report lacks one position for each partition of site {site.name}")
    with tempfile.TemporaryDirectory(prefix="finality-report-") as folder:
        path = Path(folder) / "index.sqlite"
        base = open_tables(path, "report")
        if release:
            use_rules_of_release(base, release)
        with closing(IndexWriter(base, SplitLabels(site))) as writer:
            writer.set_aliases(aliases)
            for position in positions:
                changes = _changes(site, position, writer.note_loss)
                while batch := list(islice(changes, _BATCH)):
                    writer.write(batch, {})
                    progress(writer.rows)
        with closing(IndexReader(path)) as jobs:
            yield jobs


def _changes(site: OpenSite, position: LogPosition, note_loss: Callable[[int], None]) -> Iterator[Change]:
    """Yield a partition's index changes up to a position, after verifying each block's quorum and hash chain."""
    if not position.index:
        return
    partition = position.partition
    start = _oldest_start(site, position.partition)
    records = site.records("log", partition, start.first if start else 0)
    where = f"entry {position.index} of partition {partition}"
    is_first = True
    for record, entries, _ in certify({partition: view_of(site, partition, start)}, records):
        if entries and is_first and entries[0].number > 1:
            if entries[0].number > position.index:
                raise Failed(f"{where} has expired from the certified log; {RESTORE_ADVICE}")
            note_loss(record.timestamp or time.time_ns() // 10**6)
        is_first = is_first and not entries
        for entry in takewhile(lambda entry: entry.number <= position.index, entries):
            if change := change_of(entry, partition, record.timestamp):
                yield change
            if entry.number == position.index:
                if entry.chain.hex() == position.chain:
                    return
                advice = "the report was changed, is from another installation, or covers entries that a failover lost"
                raise IntegrityFault("REPORT_DIFFERS", f"{where} has another chain hash at site {site.name}; {advice}")
    raise IntegrityFault("REPORT_DIFFERS", f"the log of site {site.name} ends before {where}; try the active site")


def _oldest_start(site: OpenSite, partition: int) -> LogStart | None:
    """Find the oldest verifiable block of a truncated log, by following the chain back from the saved state."""
    if (saved := saved_state(site, partition)) is None:
        return None
    tip = saved.block.before
    offset = saved.block.offset
    blocks = blocks_before(site.kafka, site.names.topic("log"), partition, offset, tip)
    return LogStart(tip, offset, frozenset(entries[0].offset for entries in blocks))
