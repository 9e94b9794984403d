"""`finality verify`: refold the input with an independent implementation and compare with what was attested.

The refold shares no module with the fold that the services run. It proves, entry by entry, that the accepted log is
exactly what the input says, or names the first difference.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from multiprocessing import get_context
from typing import Annotated, Any

import typer

from finality.cli.context import context_of
from finality.cli.output import show_json, show_table
from finality.cli.progress import Bar
from finality.cli.site_option import chosen_site
from finality.core.errors import IntegrityFault, UsageError
from finality.core.plurals import counted
from finality.runtime.notes import note
from finality.settings import Context
from finality.site.compare import compare_sites
from finality.site.open_site import open_site
from finality.site.verify import check_records, verify_partition

__all__ = ["check_records", "compare_sites", "show_comparison", "verify", "verify_partition", "verify_site"]


def verify_site(context: Context, site: str, partitions: list[int]) -> list[dict[str, Any]]:
    """Verdicts of several partitions, on as many processes as there are cores."""
    total = len(partitions)
    workers = min(total, os.cpu_count() or 1)
    verdicts = []
    found: Iterator[dict[str, Any]]
    with Bar(f"recomputing {site}", total) as bar, ExitStack() as open_ones:
        if workers == 1:
            found = map(verify_partition, [context] * total, [site] * total, partitions)
        else:  # not by fork: a child that inherits a Kafka client, but not its threads, may wait for them for ever
            pool = open_ones.enter_context(ProcessPoolExecutor(workers, get_context("spawn"), _end_at_once))
            found = pool.map(verify_partition, [context] * total, [site] * total, partitions)
        for verdict in found:
            verdicts.append(verdict)
            bar.show(len(verdicts), f"{len(verdicts)} of {counted(total, 'partition')}", total)
    return verdicts


def _end_at_once() -> None:
    """Ctrl-C reaches the workers too: they end without a word."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def verify(
    ctx: typer.Context,
    site: Annotated[str, typer.Option(help="Site to use. Default: the active site.")] = "",
    partition: Annotated[int, typer.Option(help="Only this partition. Default: all.")] = -1,
    against: Annotated[str, typer.Option(help="Compare with the certified log of this site instead.")] = "",
    json: Annotated[bool, typer.Option("--json", help="Print one JSON document.")] = False,
) -> None:
    """Check that the certified log matches its input.

    With --against, check that another site has the same certified log. Exits with 4 and shows the first difference if
    there is one.

    Example: finality verify --site primary
    """
    context = context_of(ctx)
    handle = chosen_site(ctx, site)
    site = handle.name
    total = handle.genesis.partitions
    if partition >= total:
        raise UsageError(f"there is no partition {partition}: {site} has 0 to {total - 1}")
    chosen = [partition] if partition >= 0 else list(range(total))
    if against:
        show_comparison(site, against, compare_sites(handle, open_site(context, against), chosen), json)
        return
    verdicts = verify_site(context, site, chosen)
    bad = [row for row in verdicts if not row["ok"]]
    if json:
        show_json({"ok": not bad, "site": site, "partitions": verdicts})
    else:
        rows = [
            (
                row["partition"],
                row["entries"],
                row["blocks"],
                sum(row["ignored"].values()),
                row["behind"],
                "equal" if row["ok"] else "DIFFERS",
            )
            for row in verdicts
        ]
        show_table(("partition", "entries", "blocks", "ignored", "not yet published", "verdict"), rows)
        if not bad:
            note(f"every certified entry of {site} matches its input")
    if bad:
        first = bad[0]["difference"]
        raise IntegrityFault(
            "CHAIN_DIFFERS",
            f"{site} partition {bad[0]['partition']} index {first['index']} (input position {first['position']}): the "
            f"certified log does not match its input; class {first['class']}",
        )


def show_comparison(site: str, against: str, verdicts: list[dict[str, Any]], json: bool) -> None:
    """Print the verdicts. Raises `IntegrityFault` (COPY_DIFFERS) with the first difference."""
    bad = [row for row in verdicts if not row["ok"]]
    if json:
        show_json({"ok": not bad, "site": site, "against": against, "partitions": verdicts})
    else:
        rows = [
            (row["partition"], row["index"], row["behind"], row["reads"], "equal" if row["ok"] else "DIFFERS")
            for row in verdicts
        ]
        show_table(("partition", "equal up to index", "not yet replicated", "records read", "verdict"), rows)
        if not bad:
            note(f"the certified log of {against} matches that of {site}, as far as it has been replicated")
    if bad:
        first = bad[0]["difference"]
        raise IntegrityFault(
            "COPY_DIFFERS",
            f"partition {bad[0]['partition']} index {first['index']}: {against} differs from {site}; class "
            f"{first['class']}",
        )
