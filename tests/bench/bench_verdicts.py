"""What verdicts, alerts and schedules cost beside the previous release, and how an entry's cost grows with its series.

Each build runs its own services on a virtual site, so no server is needed, and no internal interface has to stay.
"""

from __future__ import annotations

import json
import statistics
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.bench_ratios import Ratio, ratio_of
from bench.bench_rows import Row, Table
from promises.releases.turns import take_turn, unpack_release
from support.released_source import LAST_RELEASE
from support.tree import ROOT

_ROUNDS = 3
_COMPARED = {"series": 200, "imported": 50, "waiting": 10}  # The last two are the runs of each series.
_GROWING = {"long": 100_000, "short": 100, "rounds": 5}
_SCHEDULED = {"series": 40, "runs": 400}
_IMPORTED = {"series": 40, "runs": 60}
_MAX_OF_RELEASE = 1.1
_MAX_GROWTH = 1.2


def _costs(turn: str, sizes: dict[str, int], root: Path) -> dict:
    with tempfile.TemporaryDirectory(prefix="finality-bench-") as name:
        folder = Path(name)
        (folder / "sizes.json").write_text(json.dumps(sizes))
        take_turn("timed_work", turn, folder, root)
        return json.loads((folder / "costs.json").read_text())


def _goal(times: float, most: float) -> str:
    return f"{times:.2f} times as much, which {'meets' if times <= most else 'MISSES'} the goal of {most}"


def _in_both_builds(turn: str, sizes: dict[str, int], rounds: int) -> list[list[dict]]:
    """The two builds run at the same time, so that a busy machine slows both."""
    results = []
    with tempfile.TemporaryDirectory(prefix="finality-bench-") as folder, ThreadPoolExecutor() as pool:
        roots = (ROOT, unpack_release(LAST_RELEASE, Path(folder)))
        for number in range(rounds):
            print(f"{turn}: round {number + 1} of {rounds}", flush=True)
            results.append(list(pool.map(lambda root: _costs(turn, sizes, root), roots)))
    statuses = {costs["accelerator"] for costs in results[0]}
    assert len(statuses) == 1, f"Only one build can use the accelerator, so set FINALITY_FAST=off: {statuses}"
    return results


def _beside_release(sizes: dict[str, int], rounds: int) -> Table:
    results = _in_both_builds("compare", sizes, rounds)
    rows = []
    ratios = []
    for work in ("import", "backlog", "overview"):
        ours, theirs = ([pair[build][work] for pair in results] for build in (0, 1))
        ratios.append(ratio_of(f"verdicts_{work}_to_release", ours, theirs))
        rows.append(Row(f"{work}, {LAST_RELEASE}", statistics.median(theirs) * 1e3, "ms"))
        goal = _goal(1 / ratios[-1].median, _MAX_OF_RELEASE)
        rows.append(Row(f"{work}, this build", statistics.median(ours) * 1e3, "ms", note=goal))
    heading = "CPU time for {series} series, each with {imported} imported runs and a backlog of {waiting}"
    return Table(heading.format(**sizes), rows, tuple(ratios))


def _growth(sizes: dict[str, int]) -> Table:
    print(f"verdicts: a series with {sizes['long']:,} runs", flush=True)
    costs = _costs("grow", sizes, ROOT)
    pairs = zip(costs["long"], costs["short"], strict=True)
    ratio = Ratio("verdicts_entry_growth", [long / short for long, short in pairs])
    notes = {"short": "", "long": _goal(ratio.median, _MAX_GROWTH)}
    rows = [
        Row(f"series with {sizes[size]:,} runs", statistics.median(costs[size]) * 1e3, "ms", note=note)
        for size, note in notes.items()
    ]
    return Table("CPU time of the index and the alerts for a new entry", rows, (ratio,))


def _after_import() -> Table:
    ours, theirs = (costs["memory"] for costs in _in_both_builds("import_on_schedule", _IMPORTED, 1)[0])
    rows = [
        Row(LAST_RELEASE, theirs / 1e3, "kB"),
        Row("this build", ours / 1e3, "kB", note=_goal(ours / theirs, _MAX_OF_RELEASE)),
    ]
    heading = "Memory of a schedule, for {series} schedules with {runs} imported runs each".format(**_IMPORTED)
    return Table(heading, rows, (Ratio("schedules_import_memory_share", [ours / theirs]),))


def schedules() -> list[Table]:
    """The CPU time of a live run, and a schedule's memory after live and imported runs, beside the previous release."""
    results = _in_both_builds("run_on_schedule", _SCHEDULED, 1)
    rows = []
    ratios = []
    for name, scale, unit in (("run", 1e3, "ms"), ("memory", 1e-3, "kB")):
        ours, theirs = (costs[name] for costs in results[0])
        ratios.append(Ratio(f"schedules_{name}_share", [ours / theirs]))
        rows.append(Row(f"{name}, {LAST_RELEASE}", theirs * scale, unit))
        rows.append(Row(f"{name}, this build", ours * scale, unit, note=_goal(ours / theirs, _MAX_OF_RELEASE)))
    heading = "CPU time of a run and memory of a schedule, for {series} schedules with {runs} live runs each"
    return [Table(heading.format(**_SCHEDULED), rows, tuple(ratios)), _after_import()]


def verdicts() -> list[Table]:
    """An import, a backlog and the overview beside the previous release, and a new entry of a long series."""
    return [_beside_release(_COMPARED, _ROUNDS), _growth(_GROWING)]
