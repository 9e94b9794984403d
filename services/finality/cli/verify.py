"""`finality verify`: recompute the certified log from its input with an independent implementation.

The verifier shares no module with the state machine that the services run. It confirms, entry by entry, that the
certified log follows from the input, or reports the first difference.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer

from finality.cli.archive_option import archive_options, report_versions
from finality.cli.context import context_of
from finality.cli.output import AsJson, show_json, show_table
from finality.cli.progress import Bar
from finality.cli.site_option import chosen_site
from finality.core.errors import IntegrityFault, UsageError
from finality.core.plurals import counted
from finality.features.archive.check import require_streams, verify_archived
from finality.features.archive.store import open_store
from finality.options import ArchiveOptions
from finality.runtime.stderr_messages import note
from finality.settings import Context
from finality.site.compare_logs import compare_sites
from finality.site.open_site import open_site
from finality.site.verify import check_records, verify_partition
from finality.verify.parallel_checks import check_all

__all__ = ["check_records", "compare_sites", "show_comparison", "verify", "verify_partition", "verify_site"]

_COLUMNS = ("partition", "entries", "blocks", "ignored", "not yet published", "recomputed", "chain only", "verdict")
Verdicts = Sequence[dict[str, Any]]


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
    json: AsJson = False,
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
        _show_verdicts(site, verdicts)
    _raise_difference(site, verdicts)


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
            _show_verdicts(f"stream {stream.name}", verdicts)
    if json:
        rows = [{"stream": stream.name, "site": stream.site, "partitions": verdicts} for stream, verdicts in results]
        is_ok = not versions.damaged and all(row["ok"] for _, verdicts in results for row in verdicts)
        show_json({"ok": is_ok, "archive": options.location, "streams": rows, "versions": versions})
    versions.require_intact(store.location)
    for stream, verdicts in results:
        _raise_difference(f"stream {stream.name}", verdicts)


def _show_verdicts(subject: str, verdicts: Verdicts) -> None:
    """Print the table and its summary. `subject` names the site or the part of an archive."""
    rows = [
        (
            *(row["partition"], row["entries"], row["blocks"], sum(row["ignored"].values()), row["behind"]),
            *(row["recomputed"], row["chain_only"], _word(row)),
        )
        for row in verdicts
    ]
    show_table(_COLUMNS, rows)
    if not all(row["ok"] for row in verdicts):
        return
    recomputed, chain_only, expired = (_total(verdicts, name) for name in ("recomputed", "chain_only", "expired"))
    if not chain_only and not expired:
        note(f"every certified entry of {subject} matches its input")
        return
    note(f"{subject}: recomputed {_entries(recomputed)} from the stored input, and found no difference")
    if chain_only:
        note(f"checked {_entries(chain_only)} only by hash chain and quorum, because the earlier input is gone")
    if expired:
        note(f"did not check {_entries(expired)} that the log no longer holds")
    for text in dict.fromkeys(row["note"] for row in verdicts if row.get("note")):
        note(text)


def _raise_difference(subject: str, verdicts: Verdicts) -> None:
    """Raise `IntegrityFault` (CHAIN_DIFFERS) with the first difference, if there is one."""
    for row in verdicts:
        if (first := row["difference"]) is not None:
            what = first.get("detail") or "the certified log does not match its input"
            if first["class"] == "LOG" and not first.get("detail") and not first["computed"]:
                what = "the stored block is damaged"
            place = f" index {first['index']} (input position {first['position']})" if first["index"] else ""
            raise IntegrityFault(
                "CHAIN_DIFFERS", f"{subject} partition {row['partition']}{place}: {what}; class {first['class']}"
            )


def show_comparison(site: str, against: str, verdicts: list[dict[str, Any]], json: bool) -> None:
    """Print the comparison of two sites' certified logs.

    Raises `IntegrityFault` (COPY_DIFFERS) with the first difference.
    """
    bad = [row for row in verdicts if not row["ok"]]
    if json:
        show_json({"ok": not bad, "site": site, "against": against, "partitions": verdicts})
    else:
        columns = ("partition", "equal up to index", "not yet replicated", "records read", "compared", "verdict")
        rows = [
            (row["partition"], row["index"], row["behind"], row["reads"], row.get("compared", 0), _compared_word(row))
            for row in verdicts
        ]
        show_table(columns, rows)
        if not bad:
            _summarize_comparison(site, against, verdicts)
    if bad:
        first = bad[0]["difference"]
        raise IntegrityFault(
            "COPY_DIFFERS",
            f"partition {bad[0]['partition']} index {first['index']}: {against} differs from {site}; class "
            f"{first['class']}",
        )


def _summarize_comparison(site: str, against: str, verdicts: Verdicts) -> None:
    compared = _total(verdicts, "compared")
    missing = _total(verdicts, "missing")
    if not compared:
        note(f"{against} and {site} hold no entry in common, so nothing was compared")
    elif all(row.get("compared", 0) == row["index"] and _compared_word(row) == "equal" for row in verdicts):
        note(f"the certified log of {against} matches that of {site}, as far as it has been replicated")
    else:
        note(f"compared {_entries(compared)} of {against} with the log of {site}, and found no difference")
    if missing:
        note(f"{against} lacks {_entries(missing)} from the start of the log that {site} still holds")


def _word(row: dict[str, Any]) -> str:
    if not row["ok"]:
        return "DIFFERS"
    if row["recomputed"] or not row["entries"]:
        return "equal"
    return "chain intact" if row["chain_only"] else "not checked"


def _compared_word(row: dict[str, Any]) -> str:
    if not row["ok"]:
        return "DIFFERS"
    return "equal" if row["index"] or not row["behind"] else "not compared"


def _total(verdicts: Verdicts, name: str) -> int:
    return sum(int(row.get(name, 0)) for row in verdicts)


def _entries(count: int) -> str:
    return counted(count, "entry", "entries", grouped=True)
