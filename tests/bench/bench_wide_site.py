"""What a run with many attempts costs, and what commands cost at a site with 2,000 series, without any server.

Each measurement runs in a process of its own, on the source of the last release and on today's.
"""

from __future__ import annotations

import json
import os
import resource
import runpy
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import batched
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from bench.bench_rows import Table

_SUPPORT = Path(__file__).resolve().parents[1] / "support"
_SERIES = int(os.environ.get("SERIES", "2000"))
_FEW = 500
_MANY = 5_000
_TIMEOUT_S = 3_000.0


@contextmanager
def _sources() -> Iterator[tuple[Path, dict[str, Path]]]:
    from support.released_source import LAST_RELEASE, unpack_source
    from support.tree import ROOT

    with tempfile.TemporaryDirectory(prefix="finality-bench-") as name:
        folder = Path(name)
        yield folder, {LAST_RELEASE: unpack_source(LAST_RELEASE, folder, "tests/support"), "today": ROOT}


def _measured(source: Path, work: str, file: Path, size: int) -> list[float]:
    """Run one of the functions below with a source. The release cannot load today's accelerator, so neither does."""
    variables = os.environ | {"PYTHONPATH": f"{source / 'services'}:{source / 'tests'}", "FINALITY_FAST": "0"}
    command = [sys.executable, "-P", __file__, work, str(file), str(size)]
    return list(json.loads(subprocess.check_output(command, env=variables, timeout=_TIMEOUT_S)))


def attempts() -> list[Table]:
    """One run has 500 failed attempts, and another 5,000."""
    from bench.bench_rows import Row, Table

    rows = []
    with _sources() as (folder, sources):
        for name, source in sources.items():
            times_s = _measured(source, "attempts", folder / name, _MANY)
            for part, (few_s, many_s) in zip(("fold", "index"), batched(times_s, 2, strict=True), strict=True):
                note = f"{many_s / few_s:.1f} times the {few_s:.2f} s of {_FEW} attempts"
                rows.append(Row(f"{part}, {name}", many_s, "s", note=note))
    return [Table(f"The CPU time of one run with {_MANY:,} attempts", rows)]


def wide_site() -> list[Table]:
    """Each source builds an index with 50 runs for each series. `SERIES` sets their number."""
    from bench.bench_rows import Row, Table

    found = {}
    with _sources() as (folder, sources):
        for name, source in sources.items():
            works = ("build", "suggest", "dry-run")
            _, suggest, dry_run = (_measured(source, work, folder / f"{name}.index", _SERIES) for work in works)
            found[name] = [*suggest, *dry_run]
    measures = {"contracts suggest, CPU time": "s", "contracts suggest, peak memory": "MB", "a dry run of one": "s"}
    rows = []
    for (measure, unit), released, today in zip(measures.items(), *found.values(), strict=True):
        note = f"{today / released:.2f} of the {released:,.2f} {unit} of {next(iter(found))}"
        rows.append(Row(measure, today, unit, note=note))
    return [Table(f"{_SERIES:,} series with {50 * _SERIES:,} runs", rows)]


def _cpu_s(work: Any, *arguments: object) -> tuple[float, Any]:
    began_s = time.process_time()
    result = work(*arguments)
    return time.process_time() - began_s, result


def _side_by_side(work: Callable[[int], object], many: int) -> list[float]:
    """Return the CPU time for few and for many attempts. They run together, because the machine's speed varies."""

    def mean_s(sizes: list[int]) -> float:
        began_s = time.thread_time()
        for size in sizes:
            work(size)
        return (time.thread_time() - began_s) / len(sizes)

    with ThreadPoolExecutor(2) as pool:
        return list(pool.map(mean_s, [[_FEW] * (many // _FEW), [many]]))


def _work(work: str, file: Path, size: int) -> list[float]:
    """Measure in this process. The release lacks today's workloads, so those are loaded by their paths."""
    from finality.features.contracts.preview import preview
    from finality.features.contracts.stored_runs import Effort
    from finality.features.contracts.suggest import suggest_from_index
    from finality.index.read_index import IndexReader

    if work == "attempts":
        run = runpy.run_path(str(_SUPPORT / "many_attempts.py"))
        entries = {}
        fold_s = _side_by_side(lambda attempts: entries.update({attempts: run["fold_attempts"](attempts)}), size)
        unused = [file.with_name(f"{file.name}-{number}") for number in range(size // _FEW + 1)]
        return [*fold_s, *_side_by_side(lambda attempts: run["index_entries"](unused.pop(), entries[attempts]), size)]
    site = runpy.run_path(str(_SUPPORT / "wide_site.py"))
    if work == "build":
        return [_cpu_s(site["build_index"], file, size)[0]]
    applied = site["contracts_of"](size)
    effort = Effort(1_000_000, _TIMEOUT_S)
    if work == "dry-run":
        return [_cpu_s(preview, IndexReader(file), applied[1:2], applied, site["PERIOD"], effort)[0]]
    cpu_s, found = _cpu_s(suggest_from_index, IndexReader(file), None, applied, site["PERIOD"], "UTC", effort)
    assert len(found.contracts) == size, found.skipped[:3]
    return [cpu_s, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1_024 / 1e6]


if __name__ == "__main__":
    print(json.dumps(_work(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]))))
