"""Chooses the start, the end and the series together, by the runs that each combination makes of the samples."""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from itertools import groupby, pairwise
from statistics import median
from typing import NamedTuple

from finality.sources.suggesting.columns import Column
from finality.sources.suggesting.series_choice import series_scores
from finality.sources.suggesting.time_columns import Clock
from finality.sources.suggesting.time_spans import Span, gaps_of

_MAX_SPANS = 4
_MAX_SERIES = 8
_MIN_SERIES_SCORE = 1  # A column with less is only named in a comment.
_CLOSE = 1  # Another start or end is a rival if its score is less than this below the best.


class Layout(NamedTuple):
    """The best start, end and series, a close rival of the two times, and the other candidates for the series."""

    span: Span
    rival: Span | None
    series: Column | None
    others: list[Column]


def choose_layout(
    spans: Sequence[Span], clocks: Sequence[Clock], columns: Sequence[Column], runs: Mapping[int, object]
) -> Layout:
    """Compare the combinations. `runs` identifies each sample's run, and `clocks` order runs that have no span."""
    names = series_scores(columns, runs)
    likely = sorted(names, key=lambda one: (-names[one], -len(one.texts)))[:_MAX_SERIES]
    layouts = []
    for span in spans[:_MAX_SPANS]:
        clock = span.start or span.end or next(iter(clocks), None)
        starts = clock.times if clock else {}
        rows = sorted({run: row for row, run in runs.items()}.values(), key=lambda row: starts.get(row, 0))
        rows = [row for row in rows if row in starts or not starts]
        scores = {one: names[one] + _recurrence(one, rows, starts) for one in likely}
        ranked = sorted(likely, key=lambda one: -scores[one])
        series = ranked.pop(0) if ranked and scores[ranked[0]] >= _MIN_SERIES_SCORE else None
        score = span.score + (scores[series] if series else 0) - 3 * _is_gapless(span, series, rows)
        layouts.append(Layout(span._replace(score=score), None, series, ranked[:3]))
    best, *rest = sorted(layouts, key=lambda one: -one.span.score)
    close = [one.span for one in rest if one.span.score > best.span.score - _CLOSE]
    return best._replace(rival=next((one for one in close if gaps_of(*one[:2]) != gaps_of(*best.span[:2])), None))


def _steps(series: Column | None, rows: list[int]) -> list[list[tuple[int, int]]]:
    """The pairs of consecutive runs in each series."""
    groups = defaultdict[str, list[int]](list)
    for row in rows:
        groups[series.text(row) if series else ""].append(row)
    return [list(pairwise(group)) for group in groups.values()]


def _recurrence(series: Column, rows: list[int], starts: Mapping[int, int]) -> float:
    """Score how a column's values follow each other. Jobs alternate, often at even intervals, and commits do not."""
    blocks = [text for text, _ in groupby(map(series.text, rows)) if text]
    if len(blocks) == len(set(blocks)):
        return -2.25 if len(blocks) > 1 and len(rows) > 4 else 0
    intervals = [[starts.get(late, 0) - starts.get(early, 0) for early, late in own] for own in _steps(series, rows)]
    usual = [(own, median(own)) for own in intervals if len(own) > 1]
    even = [abs(interval - middle) < middle / 10 for own, middle in usual for interval in own]
    return 4 * sum(even) > 3 * len(even)


def _is_gapless(span: Span, series: Column | None, rows: list[int]) -> bool:
    """Whether most runs start exactly when the previous one of their series ends, as the bounds of increments do."""
    joined = [0 < span.times_in(one)[1] == span.times_in(late)[0] for own in _steps(series, rows) for one, late in own]
    return 2 * sum(joined) > len(joined) > 1
