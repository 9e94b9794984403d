"""Builds the report on the common causes of misses. The search may use a sample, but every reported count is exact.

With several series, the test for a dominant error does not count the series that has it most often. A message pattern
is the error in the message, with `[time]` for times and `#` for IDs and for numbers other than exit and status codes. A
failed child and its failed parent both count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from heapq import nlargest, nsmallest
from itertools import compress
from math import log

from finality.clock import NS_PER_MS
from finality.core.plurals import counted
from finality.features.causes.documents import (
    Cause,
    CauseReport,
    HeatMap,
    HeatRow,
    MissGroup,
    WriteErrorCell,
    WriteErrorMap,
    iso_time,
)
from finality.features.causes.host_lists import is_host_label, members_of
from finality.features.causes.miss_classification import Patterns
from finality.features.causes.run_table import (
    LABEL,
    NO_TIME,
    Observation,
    RunTable,
    union,
    where,
)
from finality.features.causes.run_timestamps import THRESHOLD
from finality.features.causes.sample import Sample
from finality.features.causes.search import LEAST_MISSES, LEAST_SHARE, LEVEL, FoundCause, search
from finality.features.causes.selection import is_dependant, observation_of, series_name
from finality.features.causes.significance import change_point, tail_strength
from finality.index.runs import StoredRun
from finality.index.usage_labels import amount

MAX_RUNS = 1_000_000
_PROGRESS_RUNS = 5_000  # The progress is shown after every so many runs.
_EXAMPLES = _GROUPS = 5
_FOR_ONSET = 50_000  # runs of a cause
_GENERIC = ("", "ERROR", "USER")  # These say only that the run failed.
_FIELDS = ("message", "reason")
_TWICE = 2 / 3
_ROWS = 20  # of the heat map
_COLUMNS = 36
_STEPS_S = (1, 5, 15, 60, 300, 900, 1_800, 3_600, 2 * 3_600, 6 * 3_600, 12 * 3_600, 86_400, 7 * 86_400)
_NODES = 20  # in the table of failed writes
_SERIES = 12
_MAX_CELLS = 10_000
_BY_CODE = "usage_write_errors_"


def counted_runs(runs: Iterable[StoredRun], show: Callable[[int, str], None]) -> Iterator[StoredRun]:
    """Yield the runs unchanged, and report progress through `show`."""
    for number, run in enumerate(runs):
        if number % _PROGRESS_RUNS == 0:
            show(number, f"{number:,} jobs")
        yield run


def report_of(
    jobs: Iterable[StoredRun], most: int = MAX_RUNS, threshold: int = THRESHOLD, by: str | None = None
) -> CauseReport:
    """Build the cause report for these runs, by comparing their misses with their SATISFIED runs.

    Misses that another miss caused are left out. `threshold` is the wait that counts as scheduling drift, in ns. `by`
    is the label for the heat map: "" chooses one, and None leaves the map out.
    """
    patterns = Patterns(threshold)
    write_errors = _WriteErrors()
    left_out: Counter[str] = Counter()
    names: dict[str, str] = {}
    table = RunTable(_runs(jobs, patterns, write_errors, left_out, names), most)
    report = report_of_table(table)
    for group in report.series:
        group.name = names[group.text]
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
    jobs: Iterable[StoredRun],
    patterns: Patterns,
    write_errors: _WriteErrors,
    left_out: Counter[str],
    names: dict[str, str],
) -> Iterator[Observation]:
    """Yield the runs to compare. `names` gets the name of each series, by its text with the tenant."""
    for run in jobs:
        if (observation := observation_of(run)) is None:
            continue
        is_miss = observation.miss is not None
        if is_miss and is_dependant(run):
            left_out["dependants"] += 1
            continue
        names[observation.series] = series_name(run)
        patterns.add(run, observation.series, is_miss)
        if run.metrics:
            write_errors.add(run, observation.series)
        yield observation


def report_of_table(table: RunTable) -> CauseReport:
    """Build the cause report from a run table. It has no failure patterns, which need fields that the table lacks."""
    sample = Sample(table)
    causes = []
    explained = bytes(len(table))
    for finding in search(sample):
        when, mask = _matching(table, finding)
        explained = union(explained, mask)
        causes.append(_cause(table, when, mask, explained, round(finding.ratio, 2)))
    left = [row for row in table.misses if not explained[row]]
    while error := _dominant_error(table, left):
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
        top_error=_top_error(table, causes),
    )


def _matching(table: RunTable, finding: FoundCause) -> tuple[dict[str, str], bytes]:
    when = dict(finding.labels)
    masks = [table.with_label(name.removeprefix(LABEL), value) for name, value in finding.labels]
    if finding.window:
        since = finding.window[0] - finding.window[0] % NS_PER_MS  # The stated times must select the same runs.
        until = finding.window[1] + -finding.window[1] % NS_PER_MS
        when |= {"since": iso_time(since), "until": iso_time(until)}
        masks.append(bytes([since <= time < until for time in table.ended]))
    return when, where(masks)


def _cause(table: RunTable, when: dict[str, str], mask: bytes, explained: bytes, adjusted: float | None) -> Cause:
    """Describe a cause. `explained` masks the runs of this and all stronger causes, which are not compared."""
    rows = list(compress(range(len(table)), mask))
    misses = [row for row in table.misses if mask[row]]
    others = explained.count(0)
    other_misses = len(table.misses) - where([explained, table.missed]).count(1)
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
    if error := _top_error(table, causes):
        sentences.append(f'The most frequent error is "{error.text}" ({error.missed:,} misses).')
    return " ".join(sentences)


def _top_error(table: RunTable, causes: list[Cause]) -> MissGroup | None:
    errors = _groups(table, (miss.message for miss in table.misses.values()))
    is_news = errors and errors[0].missed > 1 and not (causes and "message" in causes[0].when)
    return errors[0] if is_news else None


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


def _dominant_error(table: RunTable, rows: Sequence[int]) -> tuple[str, str] | None:
    """Return the field (`message` or `reason`) and the value that dominate the misses in these rows, or None.

    Runs that met their contract have no error, so every error would pass the test for labels. An error is therefore
    compared with the other errors: it counts if it is significantly more than twice as frequent as the next one.
    """
    for field in _FIELDS:
        values = [getattr(table.misses[row], field) for row in rows]
        counts = Counter(values)
        if len(counts) < 2:
            continue
        (value, count), (_, second) = counts.most_common(2)
        if value in _GENERIC or count < max(LEAST_MISSES, LEAST_SHARE * len(table.misses)):
            continue
        if len(table.series_names) > 1:  # An error that only one series has is a property of that series.
            count -= max(
                Counter(table.series[row] for row, one in zip(rows, values, strict=True) if one == value).values()
            )
        both = count + second
        if tail_strength(count - _TWICE * both, both * _TWICE * (1 - _TWICE)) >= log(len(_FIELDS) / LEVEL):
            return field, value
    return None


def _counts(values: Iterable[str | None], members: Callable[[str], tuple[str, ...]]) -> Counter[str]:
    found = Counter[str]()
    for value, count in Counter(values).items():
        for member in () if value is None else members(value):
            found[member] += count
    return found


def heat_map(table: RunTable, label: str) -> HeatMap:
    """Count runs and misses over time for the label's values with the most misses.

    Runs without an end time are left out.
    """
    times = [time for time in table.ended if time != NO_TIME]
    if not times:
        return HeatMap(label=label, times=[], rows=[], more=0)
    least = min(times)
    most = max(times)
    wanted = (most - least) // (_COLUMNS - 1) // 10**9 + 1
    step = 10**9 * next((step for step in _STEPS_S if step >= wanted), -(-wanted // 86_400) * 86_400)
    first = least // step * step
    columns = (most - first) // step + 1
    values = table.values_of(label)
    members = members_of if is_host_label(label) else lambda value: (value,)
    jobs = _counts(values, members)
    missed = _counts(compress(values, table.missed), members)
    shown = nsmallest(_ROWS, jobs, key=lambda value: (-missed[value], -jobs[value], value))
    rows = {value: HeatRow(value=value, jobs=[0] * columns, missed=[0] * columns) for value in shown}
    for value, time, flag in zip(values, table.ended, table.missed, strict=True):
        for member in members(value) if value is not None and time != NO_TIME else ():
            if member in rows:
                rows[member].jobs[(time - first) // step] += 1
                rows[member].missed[(time - first) // step] += flag
    bounds = [iso_time(first + column * step) for column in range(columns + 1)]
    return HeatMap(label=label, times=bounds, rows=list(rows.values()), more=len(jobs) - len(shown))


class _WriteErrors:
    """Counts failed writes, also of successful runs, because a script can exit with 0 after its writes have failed.

    The node agent reports them. They are counted by node and series.
    """

    def __init__(self) -> None:
        self._cells: dict[tuple[str, str], WriteErrorCell] = {}

    def add(self, run: StoredRun, series: str) -> None:
        """Add one run's failed writes to the counts for its node and series."""
        if not (errors := int(amount(run.metrics, "usage_write_errors"))):
            return
        place = (run.labels.get("node") or run.labels.get("host", ""), series)
        if place not in self._cells and len(self._cells) < _MAX_CELLS:
            self._cells[place] = WriteErrorCell(node=place[0], series=series, example=run.job, codes={})
        if (cell := self._cells.get(place)) is not None:
            cell.errors += errors
            cell.jobs += 1
            for name in run.metrics:
                if name.startswith(_BY_CODE) and (code := name.removeprefix(_BY_CODE)) != "EPIPE":
                    cell.codes[code] = cell.codes.get(code, 0) + int(amount(run.metrics, name))

    def map(self) -> WriteErrorMap | None:
        """The nodes and series with the most errors, or None if there were no errors."""
        by_node = Counter[str]()
        by_series = Counter[str]()
        for cell in self._cells.values():
            by_node[cell.node] += cell.errors
            by_series[cell.series] += cell.errors
        nodes = nsmallest(_NODES, by_node, key=lambda name: (-by_node[name], name))
        series = nsmallest(_SERIES, by_series, key=lambda name: (-by_series[name], name))
        cells = [self._cells[node, name] for node in nodes for name in series if (node, name) in self._cells]
        more = by_node.total() - sum(cell.errors for cell in cells)
        return WriteErrorMap(nodes=nodes, series=series, cells=cells, more=more) if nodes else None
