"""What every daily command and every page of the dashboard costs at a local site, beside the last release.

Both releases run `finality serve --local` without the accelerator, and are measured at the same time, because the
machine's speed varies. The site's share is what its processes, including Kafka and Redis, use beyond their idle rate.
Counting the idle rate too would make a command look more expensive whenever it has to wait for a core.

`SERIES` sets the number of series, which have 50 runs each, and `SEED` their random values. `SITES` names a folder that
keeps the filled sites for later runs.
"""

from __future__ import annotations

import compileall
import os
import re
import statistics
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from pathlib import Path

from bench.bench_builds import FAST, python_build
from bench.bench_ratios import Ratio
from bench.bench_rows import Row, Table
from bench.command_costs import COMMANDS, command_cost
from bench.filled_site import Cost, FilledSite
from bench.page_costs import Browser
from support.released_source import LAST_RELEASE, unpack_source
from support.tree import ROOT

_SERIES = int(os.environ.get("SERIES", "100"))
_SEED = int(os.environ.get("SEED", "1"))
_ROUNDS = 3
_ENOUGH_S = 10  # No further round begins once the release has used this much CPU time for one row.

_Rounds = list[tuple[Cost, Cost]]  # Each round has the cost of the release, and then today's.


def _each[T, R](work: Callable[[T], R], items: Sequence[T]) -> list[R]:
    with ThreadPoolExecutor(len(items)) as pool:
        return list(pool.map(work, items))


@contextmanager
def _sites() -> Iterator[list[FilledSite]]:
    with tempfile.TemporaryDirectory(prefix="finality-bench-") as name, ExitStack() as running:
        folder = Path(os.environ.get("SITES", name))
        folder.mkdir(exist_ok=True)
        sites = []
        for build, source in {LAST_RELEASE: unpack_source(LAST_RELEASE, Path(name)), FAST: ROOT}.items():
            compileall.compile_dir(source / "services" / "finality", quiet=1)
            site = FilledSite(folder / f"site-{len(sites)}-{_SERIES}-{_SEED}", python_build(build, source), _SERIES)
            sites.append(running.enter_context(closing(site)))
        _each(lambda site: site.fill(_SEED), sites)
        yield sites


def _rounds[T](name: str, measure: Callable[[T], Cost], both: Sequence[T]) -> _Rounds:
    rounds: _Rounds = []
    while len(rounds) < _ROUNDS and sum(theirs.total_s for theirs, _ in rounds) < _ENOUGH_S:
        theirs, ours = _each(measure, both)
        rounds.append((theirs, ours))
    print(name, rounds, flush=True)
    return rounds


def _table(heading: str, kind: str, found: dict[str, _Rounds], seconds: Callable[[Cost], float]) -> Table:
    rows = []
    ratios = []
    for name, rounds in found.items():
        theirs, ours = (Cost(*map(statistics.median, zip(*costs, strict=True))) for costs in zip(*rounds, strict=True))
        ratio = Ratio(
            "_".join((kind, *re.findall(r"\w+", name.lower()), "share")),
            [seconds(today) / seconds(released) for released, today in rounds],
        )
        note = f"{ratio.median:.2f} of {seconds(theirs):.2f} s; the site's share is {max(0, ours.server_s):.2f} s"
        if ours.wire_bytes:
            note += f"; {ours.wire_bytes / 1e3:,.0f} kB instead of {theirs.wire_bytes / 1e3:,.0f}"
        rows.append(Row(name, seconds(ours), "s", note=note))
        ratios.append(ratio)
    return Table(f"{heading}, with {_SERIES:,} series, beside {LAST_RELEASE}", rows, tuple(ratios))


def _pages(sites: list[FilledSite]) -> list[Table]:
    with ExitStack() as running:
        browsers = [running.enter_context(closing(Browser(site))) for site in sites]
        released, today = browsers
        names = [name for name in today.pages if name in released.pages]
        loads = {name: _rounds(name, partial(Browser.load, name=name), browsers) for name in names}
        theirs, ours = _each(Browser.open_overview, browsers)
    minute = {"a job changes every two seconds": [(theirs, ours)]}
    return [
        _table("CPU time of a page in the browser and at the site", "page", loads, lambda cost: cost.total_s),
        _table("The site's CPU time for a minute of an open overview", "open", minute, lambda cost: cost.server_s),
    ]


def daily_use() -> list[Table]:
    """The help must cost a fifth of what it did, `jobs list` half, and an open overview a third. A page has 80 kB."""
    with _sites() as sites:
        _each(FilledSite.rest, sites)
        commands = {name: _rounds(name, partial(command_cost, name=name), sites) for name in COMMANDS}
        _each(FilledSite.rest, sites)
        pages = _pages(sites)  # The site now has a paused and a renamed series, which make lists more expensive.
    return [_table("CPU time of a command and at the site", "command", commands, lambda cost: cost.total_s), *pages]
