"""`finality causes`: what the runs that missed their contract have in common."""

from __future__ import annotations

import time
from collections.abc import Iterable
from typing import Annotated

import typer

from finality.cli.cause_options import Contracts, Files, Offline, Source, Threshold, threshold_of
from finality.cli.output import AsJson, note, plain, show_json, show_table
from finality.cli.progress import Bar
from finality.cli.source_documents import MappingFile
from finality.cli.sources import Zone
from finality.cli.target import Target, routed, with_target
from finality.client import Finality
from finality.clock import NS_PER_MS, moment_of
from finality.core.errors import UsageError
from finality.features.causes.documents import CauseReport, iso_time
from finality.features.causes.report import MAX_RUNS, counted_runs, report_of
from finality.index.job_query import JobQuery
from finality.index.runs import StoredRun

_BAR = 10  # characters
_COLUMNS = ("cause", "share of misses", "missed", "miss rate", "without it", "risk ratio", "began (UTC)")


@with_target()
def causes(
    target: Target,
    files: Files = None,
    contracts: Contracts = None,
    since: Annotated[
        str, typer.Option(help="Only runs that ended within a duration (2h) or since a time (2026-03-10).")
    ] = "",
    until: Annotated[str, typer.Option(help="Only runs that ended before this time, written like --since.")] = "",
    tenant: Annotated[str, typer.Option(help="Only runs of this tenant.")] = "",
    contract: Annotated[str, typer.Option(help="Only runs under the contract with this name.")] = "",
    series: Annotated[str, typer.Option(help="Only runs of the series with this name.")] = "",
    source: Source = "",
    zone: Zone = "",
    mapping: MappingFile = None,
    drift_threshold: Threshold = "500ms",
    as_json: AsJson = False,
) -> None:
    """Rank what the runs that missed their contract have in common. With event files, it needs no Kafka.

    The result shows association, which does not prove cause.

    Example: finality causes --since 1d --contract nightly
    """
    threshold = threshold_of(drift_threshold)
    first, last = (
        max(-(2**63), min(moment_of(text, time.time_ns()), 2**63 - 1)) if text else None for text in (since, until)
    )
    if first is not None and last is not None and first >= last:
        raise UsageError(f"--since {since} is not before --until {until}; choose a range that is not empty")
    query = JobQuery(None, tenant, source, contract, since=first, until=last, series=series)
    if (
        recording := Offline(files, contracts, source, zone, mapping).recording(target.ctx, target.site, target.api)
    ) is not None:
        report = _analysed((run for run in recording.latest() if _matches(query, run)), threshold)
    else:
        report = target.run(_find_causes, query, threshold)
    if as_json:
        show_json(report)
    else:
        _show(report)
    if report.truncated:
        note(f"only {report.jobs:,} runs were analysed; narrow the selection with --since, --contract or --series")


def _matches(query: JobQuery, run: StoredRun) -> bool:
    if query.since is not None and (run.ended is None or run.ended < query.since):
        return False
    if query.until is not None and (run.ended is None or run.ended >= query.until):
        return False
    wanted = (
        (query.tenant, run.job.partition("/")[0]),
        (query.contract, run.contract[0]),
        (query.series, run.group),
    )
    return all(asked in ("", found) for asked, found in wanted)


@routed("analyses:find_causes")
def _find_causes(client: Finality, query: JobQuery, threshold_ns: int) -> CauseReport:
    report = client.causes(
        tenant=query.tenant,
        source=query.source,
        contract=query.contract,
        series=query.series,
        since=iso_time(query.since),
        until=iso_time(query.until),
        drift_threshold_ms=threshold_ns // NS_PER_MS,
    )
    report.heat_map = None
    return report


def _analysed(runs: Iterable[StoredRun], threshold_ns: int) -> CauseReport:
    with Bar("analysing") as bar:
        return report_of(counted_runs(runs, bar.show), MAX_RUNS, threshold_ns)


def _share(share: float) -> str:
    return f"{'█' * round(share * _BAR):<{_BAR}} {share:4.0%}"


def _show(report: CauseReport) -> None:
    typer.echo(plain(report.summary))
    if report.write_errors is not None:
        typer.echo()
        cells = sorted(report.write_errors.cells, key=lambda cell: -cell.errors)[:10]
        failed = [(cell.node, cell.series, cell.errors, cell.jobs, ", ".join(cell.codes)) for cell in cells]
        show_table(("node", "series", "failed writes", "runs", "errors"), failed)
    if not report.missed:
        return
    if report.causes:
        typer.echo()
        rows = [
            (
                *(one.text, _share(one.share), f"{one.missed:,} of {one.jobs:,}"),
                *(f"{one.miss_rate:.1%}", f"{one.miss_rate_without:.1%}", f"{one.risk_ratio:,.1f}"),
                one.began[:16].replace("T", " ") or "-",
            )
            for one in report.causes
        ]
        show_table(_COLUMNS, rows)
        typer.echo(f"\nMisses that match no cause: {report.unexplained:,}. These are associations, not proof of cause.")
        typer.echo("\nExample runs, for 'finality jobs explain KEY':")
        for one in report.causes:
            typer.echo("\n".join([f"  {plain(one.text)}", *(f"    {key}" for key in one.examples[:2])]))
    typer.echo()
    show_table(
        ("drift pattern", "share of misses", "missed", "evidence"),
        [
            (*((one.pattern, _share(one.share)) if not place else ("", "")), group.missed, group.text)
            for one in report.patterns
            for place, group in enumerate(one.evidence[:3])
        ],
    )
    for title, groups in (("series", report.series), ("error", report.errors)):
        if groups:
            typer.echo()
            show_table(
                (title, "share of misses", "missed"), [(one.text, _share(one.share), one.missed) for one in groups]
            )
