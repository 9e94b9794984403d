"""Replays the at-risk rule on public job data, beside the rule "80 % of the deadline has passed".

The first half of each sample, by start time, gives each series its deadline. Only the second half is scored, and a
forecast sees only the runs that had ended when its job started. Run it with FINALITY_DATA set to print the table.
"""

from __future__ import annotations

import gzip
import os
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from statistics import median

from finality.features.forecast.at_risk import HISTORY, LEAST, Durations

FACTORS = (1.5, 3)  # the deadline as a multiple of the median
CHECK_S = 30
SHORTEST_S = 300
Runs = list[tuple[float, float, str]]  # start and end in seconds, and series


def borg_runs(data: Path) -> Runs:
    """From a job's last start to its end, if it finished or failed. The series is its logical name."""
    events = defaultdict(list)
    for line in gzip.decompress((data / "google-borg-2011/job-events-00000-00039.csv.gz").read_bytes()).splitlines():
        cells = line.decode().split(",")
        if int(cells[3]) <= 6:
            events[cells[2]].append((int(cells[0]) / 10**6, int(cells[3]), cells[7]))
    found = []
    for rows in events.values():
        end, code, series = max(rows)
        start = max((time for time, step, _ in rows if step == 1), default=0)
        if start and code in (3, 4):
            found.append((start, end, series))
    return found


def slurm_runs(data: Path) -> Runs:
    """All jobs that were not cancelled. The series is the user and the job's name."""
    text = gzip.decompress((data / "slurm-xdmod/sacct-pozidriv.log.gz").read_bytes()).decode()
    rows = [cells for line in text.splitlines() if not (cells := line.split("|"))[16].startswith("CANCELLED")]
    times = [[datetime.fromisoformat(text + "Z").timestamp() for text in cells[12:14]] for cells in rows]
    return [(start, end, f"{cells[8]} {cells[25]}") for (start, end), cells in zip(times, rows, strict=True)]


def scored_runs(runs: Runs, factor: float) -> Iterator[tuple[float, float, Durations]]:
    """The duration, the deadline and the known history of each run in the second half."""
    split = median(start for start, _, _ in runs)
    by_series = defaultdict(list)
    for start, end, series in sorted(runs, key=lambda run: run[1]):
        by_series[series].append((start, end))
    for own in by_series.values():
        ends = [end for _, end in own]
        early = [end - start for start, end in own if end < split]
        for start, end in own if len(early) >= LEAST else ():
            if start >= split:
                known = sorted(own[: bisect_right(ends, start)][-4 * HISTORY :])[-HISTORY:]
                yield end - start, max(SHORTEST_S, factor * median(early)), Durations(b - a for a, b in known)


def score(runs: list[tuple[float, float, Durations]], warns: Callable[[Durations, float, float], bool]) -> list[str]:
    """Warnings, precision, recall and the median lead time."""
    leads = []
    false = 0
    for took, deadline, history in runs:
        checks = range(CHECK_S, int(min(took, deadline)), CHECK_S)
        first = next((elapsed for elapsed in checks if warns(history, elapsed, deadline)), None)
        if first is not None and took > deadline:
            leads.append(deadline - first)
        false += first is not None and took <= deadline
    late = sum(took > deadline for took, deadline, _ in runs)
    warned = len(leads) + false
    return [f"{warned:,}", f"{len(leads) / warned:.0%}", f"{len(leads) / late:.0%}", f"{median(leads) / 60:,.1f} min"]


def table(data: Path) -> list[str]:
    """The rows of the table in docs/reference/EVIDENCE.md."""
    rules = {"Finality": Durations.is_at_risk, "80 % rule": lambda _, elapsed, deadline: elapsed >= 0.8 * deadline}
    rows = []
    for name, runs in (("Borg", borg_runs(data)), ("Slurm", slurm_runs(data))):
        for factor in FACTORS:
            scored = list(scored_runs(runs, factor))
            late = sum(took > deadline for took, deadline, _ in scored)
            for rule, warns in rules.items():
                cells = [name, f"{factor}x", f"{late:,} of {len(scored):,}", rule, *score(scored, warns)]
                rows.append(f"| {' | '.join(cells)} |")
    return rows


if __name__ == "__main__":
    print("\n".join(table(Path(os.environ["FINALITY_DATA"]))))
