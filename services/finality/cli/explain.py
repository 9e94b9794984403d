"""`finality jobs explain`: where the time of one run went."""

from __future__ import annotations

from datetime import datetime
from typing import Annotated

import typer

from finality.api.declarations.jobs import checked_key, unknown_job_text
from finality.cli.cause_options import Contracts, Files, Offline, Source, Threshold, threshold_of
from finality.cli.output import AsJson, plain, show_json, show_table
from finality.cli.placements import show_placement
from finality.cli.source_documents import MappingFile
from finality.cli.sources import Zone
from finality.cli.target import Target, routed, with_target
from finality.client import Finality, Refused
from finality.clock import NS_PER_MS
from finality.core.errors import UsageError
from finality.features.causes.documents import Explanation, Stretch
from finality.features.causes.run_timestamps import span_text

_WIDTH = 24  # characters of the chart


@with_target()
def explain(
    target: Target,
    key: Annotated[str, typer.Argument(help="Job key: tenant/source/instance/kind/id.")],
    files: Files = None,
    contracts: Contracts = None,
    source: Source = "",
    zone: Zone = "",
    mapping: MappingFile = None,
    drift_threshold: Threshold = "500ms",
    as_json: AsJson = False,
) -> None:
    """Show what led to a job's outcome: the critical path, the usual times of its series, and scheduling drift.

    Example: finality jobs explain default/google-borg/default/job/6251639640
    """
    checked_key(key)
    threshold = threshold_of(drift_threshold)
    offline = Offline(files, contracts, source, zone, mapping)
    if (recording := offline.recording(target.ctx, target.site, target.api)) is not None:
        if (found := recording.explain(key, threshold)) is None:
            raise UsageError(f"job {key} is not in these files; 'finality sources check' lists their jobs")
    else:
        found = target.run(_explain_run, key, threshold)
    if as_json:
        show_json(found)
    else:
        _show(found)


@routed("analyses:explain_run")
def _explain_run(client: Finality, key: str, threshold_ns: int) -> Explanation:
    try:
        return client.explain(key, threshold_ns // NS_PER_MS)
    except Refused as error:
        raise (UsageError(unknown_job_text(key)) if error.status == 404 else error) from None


def _show(found: Explanation) -> None:
    typer.echo(f"{found.key}: {found.outcome or 'OPEN'}\n{plain(found.summary)}\n")
    if found.nodes:
        show_table(("time (UTC)", "event"), [(node.time[:-1].replace("T", " "), node.text) for node in found.nodes])
        typer.echo()
    if found.stretches:
        times = {node.id: datetime.fromisoformat(node.time).timestamp() for node in found.nodes}
        rows = [
            (
                f"{'*' if one.critical else ' '} {one.text}",
                span_text(one.seconds),
                "-" if one.usual_s is None else span_text(one.usual_s),
                _bar(one, times),
            )
            for one in found.stretches
        ]
        show_table(("  stretch (* = critical path)", "took", "usual", "when"), rows)
        typer.echo()
    typer.echo(f"Scheduling drift (a wait of more than {span_text(found.threshold_s)}):")
    for gap in found.scheduling:
        took = "" if gap.seconds is None else f", {span_text(gap.seconds)}"
        verdict = f"drift, {gap.kind}" if gap.kind else {"none": "no drift"}.get(gap.verdict, gap.verdict)
        typer.echo(plain(f"  {gap.text}{took}: {verdict}" + (f" ({gap.evidence})" if gap.evidence else "")))
    for line in found.unknown:
        typer.echo(line)
    if found.placements:
        typer.echo("\nPlacement:")
    for placement in reversed(found.placements):
        show_placement(placement)


def _bar(stretch: Stretch, times: dict[int, float]) -> str:
    first = min(times.values())
    scale = _WIDTH / (max(times.values()) - first or 1)
    begin, end = (round((times[node] - first) * scale) for node in (stretch.source, stretch.target))
    return " " * min(begin, _WIDTH - 1) + ("█" if stretch.critical else "░") * max(1, end - begin)
