"""`finality verify`: recompute the certified log from its input with an independent implementation.

The verifier shares no module with the state machine that the services run. It confirms, entry by entry, that the
certified log follows from the input, or reports the first difference.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer

from finality.cli.archive_option import archive_options
from finality.cli.archive_versions import report_versions
from finality.cli.context import context_of
from finality.cli.output import show_json
from finality.cli.progress import Bar
from finality.cli.site_option import chosen_site
from finality.cli.verify_report import raise_difference, show_comparison, show_verdicts
from finality.core.errors import UsageError
from finality.core.plurals import counted
from finality.features.archive.check import require_streams, verify_archived
from finality.features.archive.store import open_store
from finality.options import ArchiveOptions
from finality.settings import Context
from finality.site.compare_logs import compare_sites
from finality.site.open_site import open_site
from finality.site.verify import check_records, verify_partition
from finality.verify.parallel_checks import check_all

__all__ = ["check_records", "compare_sites", "show_comparison", "verify", "verify_partition", "verify_site"]


def verify_site(context: Context, site: str, partitions: list[int]) -> list[dict[str, Any]]:
    """Verify several partitions on all usable cores, and return their verdicts."""
    return _on_all_cores(site, partial(verify_partition, context, site), partitions)


def _on_all_cores(subject: str, check: Callable[[int], dict[str, Any]], partitions: list[int]) -> list[dict[str, Any]]:
    total = len(partitions)
    with Bar(f"recomputing {subject}", total) as bar:
        return check_all(
            check, partitions, lambda done: bar.show(done, f"{done} of {counted(total, 'partition')}", total)
        )


def verify(
    ctx: typer.Context,
    site: Annotated[str, typer.Option(help="Site to use. Default: the active site.")] = "",
    partition: Annotated[int, typer.Option(help="Only this partition. Default: all.")] = -1,
    against: Annotated[str, typer.Option(help="Compare with the certified log of this site instead.")] = "",
    json: Annotated[bool, typer.Option("--json", help="Print one JSON document.")] = False,
    archive: Annotated[
        str, typer.Option(help="Verify the archive in this folder or s3://BUCKET/PREFIX instead, without Kafka.")
    ] = "",
    report: Annotated[Path | None, typer.Option(help="Verify this output of 'finality report --json' instead.")] = None,
) -> None:
    """Check that the certified log matches its input.

    Checks the hash chain and quorum of the whole retained log, recomputes the entries whose input is retained, and
    reports how many got each check. With --against, checks that another site has the same certified log. Exits with 4
    and shows the first difference if there is one. With --report, recomputes the counts of a compliance report from the
    certified log, and says which parts rest on the audit trail instead.

    Example: finality verify --site primary
    """
    if report is not None:
        if archive or against or partition >= 0:
            raise UsageError("--report cannot be combined with --archive, --against or --partition; leave them out")
        from finality.cli.report_check import check_report  # The workers of a plain verification do not need it.

        check_report(ctx, site, report, json)
        return
    if archive:
        if against:
            raise UsageError("--archive and --against cannot be combined; use one of them")
        _verify_archive(archive_options(ctx, archive), site, partition, json)
        return
    context = context_of(ctx)
    handle = chosen_site(ctx, site)
    site = handle.name
    chosen = _partitions(site, handle.genesis.partitions, partition)
    if against:
        show_comparison(site, against, compare_sites(handle, open_site(context, against), chosen), json)
        return
    verdicts = verify_site(context, site, chosen)
    if json:
        show_json({"ok": all(row["ok"] for row in verdicts), "site": site, "partitions": verdicts})
    else:
        show_verdicts(site, verdicts)
    raise_difference(site, verdicts)


def _partitions(site: str, total: int, partition: int) -> list[int]:
    if partition >= total:
        raise UsageError(f"there is no partition {partition}: {site} has 0 to {total - 1}")
    return [partition] if partition >= 0 else list(range(total))


def _verify_archive(options: ArchiveOptions, site: str, partition: int, json: bool) -> None:
    results = []
    store = open_store(options)
    versions = report_versions(store)
    for stream in () if versions.damaged else require_streams(store, site):
        chosen = _partitions(stream.site, stream.partitions, partition)
        verdicts = _on_all_cores(stream.name, partial(verify_archived, options, stream), chosen)
        results.append((stream, verdicts))
        if not json:
            show_verdicts(f"stream {stream.name}", verdicts)
    if json:
        rows = [{"stream": stream.name, "site": stream.site, "partitions": verdicts} for stream, verdicts in results]
        is_ok = not versions.damaged and all(row["ok"] for _, verdicts in results for row in verdicts)
        show_json(
            {"ok": is_ok, "archive": options.location, "streams": rows, "versions": msgspec.to_builtins(versions)}
        )
    versions.require_intact(store.location)
    for stream, verdicts in results:
        raise_difference(f"stream {stream.name}", verdicts)
