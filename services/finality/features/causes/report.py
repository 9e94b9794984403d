"""Builds the report on the common causes of misses. The search may use a sample, but every reported count is exact."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from heapq import nlargest
from itertools import compress

from finality.core.event import DELAYED, ORDER_LABEL
from finality.core.plurals import counted
from finality.features.causes.documents import Cause, CauseReport, MissGroup, iso_time
from finality.features.causes.dominant_error import dominant_error
from finality.features.causes.downstream_misses import is_dependant
from finality.features.causes.heat_map import heat_map
from finality.features.causes.miss_classification import Patterns
from finality.features.causes.run_table import (
    LABEL,
    NO_TIME,
    Miss,
    Observation,
    RunTable,
    message_pattern,
    union,
    where,
)
from finality.features.causes.run_timestamps import THRESHOLD
from finality.features.causes.sample import Sample
from finality.features.causes.search import Finding, search
from finality.features.causes.significance import change_point
from finality.features.causes.write_errors import WriteErrors
from finality.index.runs import Run

__all__ = ["MOST_RUNS", "counted_runs", "report_of", "report_of_table"]

MOST_RUNS = 1_000_000
_PROGRESS_RUNS = 5_000  # The progress is shown after every so many runs.
_EXAMPLES = _GROUPS = 5
_FOR_ONSET = 50_000  # runs of a cause


def counted_runs(runs: Iterable[Run], show: Callable[[int, str], None]) -> Iterator[Run]:
    """Yield the runs unchanged, and report progress through `show`."""
    for number, run in enumerate(runs):
        if number % _PROGRESS_RUNS == 0:
            show(number, f"{number:,} jobs")
        yield run


def report_of(
    jobs: Iterable[Run], most: int = MOST_RUNS, threshold: int = THRESHOLD, by: str | None = None
) -> CauseReport:
    """Build the cause report for these runs, by comparing their misses with their SATISFIED runs.

    Misses that another miss caused are left out. `threshold` is the wait that counts as scheduling drift, in ns. `by`
    is the label for the heat map: "" chooses one, and None leaves the map out.
    """
    patterns, write_errors = Patterns(threshold), WriteErrors()
    left_out: Counter[str] = Counter()
    table = RunTable(_runs(jobs, patterns, write_errors, left_out), most)
    report = report_of_table(table)
    if count := left_out["dependants"]:
        further = counted(count, "further miss", "further misses", grouped=True)
        report.dependants = count
        report.summary += f" This leaves out {further} that followed from another run."
    report.write_errors = write_errors.map()
    report.patterns = patterns.shares(len(table.misses))
    if by is not None:
        named = (name.removeprefix(LABEL) for one in report.causes for name in one.when if name.startswith(LABEL))
        label = by or next(named, "") or next(iter(report.labels), "")
        report.heat_map = heat_map(table, label) if label else None
    return report


def _runs(
    jobs: Iterable[Run], patterns: Patterns, write_errors: WriteErrors, left_out: Counter[str]
) -> Iterator[Observation]:
    for run in jobs:
        if (run.outcome != "SATISFIED" and not run.miss) or run.is_rerun:
            continue
        is_miss = run.outcome != "SATISFIED"
        if is_miss and is_dependant(run):
            left_out["dependants"] += 1
            continue
        series = f"{run.group or 'contract ' + run.contract[0]} ({run.job.partition('/')[0]})"
        miss = Miss(run.job, run.reason, message_pattern(run.message), not run.outcome) if is_miss else None
        patterns.add(run, series, is_miss)
        if run.metrics:
            write_errors.add(run, series)
        labels, ended = run.all_labels, run.late_since or run.ended
        if DELAYED in labels or ORDER_LABEL in labels:  # Finality's own labels follow from what happened to a run.
            labels = {name: value for name, value in labels.items() if name not in (DELAYED, ORDER_LABEL)}
        yield Observation(NO_TIME if ended is None else ended, series, labels, miss)


def report_of_table(table: RunTable) -> CauseReport:
    """Build the cause report from a run table. It has no failure patterns, which need fields that the table lacks."""
    sample, causes = Sample(table), []
    explained = bytes(len(table))
    for finding in search(sample):
        when, mask = _matching(table, finding)
        explained = union(explained, mask)
        causes.append(_cause(table, when, mask, explained, round(finding.ratio, 2)))
    left = [row for row in table.misses if not explained[row]]
    while error := dominant_error(table, left):
        flags = bytearray(len(table))
        for row, miss in table.misses.items():
            flags[row] = getattr(miss, error[0]) == error[1]
        explained = union(explained, bytes(flags))
        causes.append(_cause(table, dict([error]), bytes(flags), explained, None))
        left = [row for row in left if not flags[row]]
    return CauseReport(
        jobs=len(table),
        missed=len(table.misses),
        causes=causes,
        unexplained=len(left),
        summary=_summary(table, causes),
        patterns=[],
        series=_groups(table, (table.series_names[table.series[row]] for row in table.misses)),
        errors=_groups(table, (miss.message or miss.reason for miss in table.misses.values())),
        labels=sample.names,
        truncated=table.is_truncated,
    )


def _matching(table: RunTable, finding: Finding) -> tuple[dict[str, str], bytes]:
    when = dict(finding.labels)
    masks = [table.with_label(name.removeprefix(LABEL), value) for name, value in finding.labels]
    if finding.window:
        since, until = finding.window
        when |= {"since": iso_time(since), "until": iso_time(until)}
        masks.append(bytes([since <= time < until for time in table.ended]))
    return when, where(masks)


def _cause(table: RunTable, when: dict[str, str], mask: bytes, explained: bytes, adjusted: float | None) -> Cause:
    """Describe a cause. `explained` masks the runs of this and all stronger causes, which are not compared."""
    rows = list(compress(range(len(table)), mask))
    misses = [row for row in table.misses if mask[row]]
    others, other_misses = explained.count(0), len(table.misses) - where([explained, table.missed]).count(1)
    rate = len(misses) / len(rows)
    return Cause(
        when=when,
        text=_text_of(when, any(table.misses[row].is_open for row in misses)),
        jobs=len(rows),
        missed=len(misses),
        share=round(len(misses) / len(table.misses), 4),
        miss_rate=round(rate, 6),
        miss_rate_without=round(other_misses / (others or 1), 6),
        risk_ratio=round(rate * others / (other_misses or 0.5), 2),
        adjusted_risk_ratio=adjusted,
        began=iso_time(_onset(table, rows, misses)),
        examples=[table.misses[row].key for row in nlargest(_EXAMPLES, misses, key=table.ended.__getitem__)],
    )


def _onset(table: RunTable, rows: list[int], misses: list[int]) -> int | None:
    """Return when a cause began: the end of its first miss after its miss rate rose, or else of its first miss."""
    ended = table.ended
    some = sorted((row for row in rows[:: len(rows) // _FOR_ONSET + 1] if ended[row] != NO_TIME), key=ended.__getitem__)
    if place := change_point([table.missed[row] for row in some]):
        return ended[some[place]]
    return min((ended[row] for row in misses if ended[row] != NO_TIME), default=None)


def _text_of(when: dict[str, str], has_open_runs: bool) -> str:
    parts = [f"{name.removeprefix(LABEL)}={value}" for name, value in when.items() if name.startswith(LABEL)]
    if "since" in when:
        verb = "ended or became overdue" if has_open_runs else "ended"
        parts.append(f"{verb} between {when['since'][:19]}Z and {when['until'][:19]}Z")
    parts += [f'{name} "{when[name]}"' for name in ("reason", "message") if name in when]
    return " and ".join(parts)


def _summary(table: RunTable, causes: list[Cause]) -> str:
    if not table:
        return "No finished run matches."
    head = f"{len(table.misses):,} of {counted(len(table), 'run', grouped=True)} missed their contract"
    if not table.misses:
        return f"{head}."
    sentences = [f"{head}.", _top_cause(causes[0])] if causes else [f"{head}, with no common cause."]
    errors = _groups(table, (miss.message for miss in table.misses.values()))
    if errors and errors[0].missed > 1 and not (causes and "message" in causes[0].when):
        sentences.append(f'The most frequent error is "{errors[0].text}" ({errors[0].missed:,} misses).')
    return " ".join(sentences)


def _top_cause(cause: Cause) -> str:
    """Describe the top cause. A time window only says when the runs missed, so it is never called their cause."""
    what = _text_of({name: value for name, value in cause.when.items() if name not in ("since", "until")}, False)
    period = _period(cause.when["since"], cause.when["until"]) if "since" in cause.when else ""
    if not what:
        return f"{cause.share:.0%} of the misses happened {period}."
    return f"The top cause is {f'{what} {period}'.rstrip()}, which {cause.share:.0%} of the misses have in common."


def _period(since: str, until: str) -> str:
    """Format two ISO times as a period, to the minute and without repeating the date."""
    first = since[:16].replace("T", " ")
    last = until[:16].replace("T", " ")
    if first == last:
        return f"at {first} UTC"
    return f"between {first} and {last.removeprefix(first[:11])} UTC"


def _groups(table: RunTable, texts: Iterable[str]) -> list[MissGroup]:
    counts = Counter(filter(None, texts)).most_common(_GROUPS)
    return [MissGroup(text=text, missed=count, share=round(count / len(table.misses), 4)) for text, count in counts]
