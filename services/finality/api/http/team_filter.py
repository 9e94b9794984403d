"""Narrows a list of things that belong to series to one team's, as the list of series does."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from finality.api.backend.backend import Backend
from finality.api.operations.series import recent_overview
from finality.features.series.overview import Selection
from finality.features.series.profile import parse_labels
from finality.index.find_series import SeriesQuery


def of_team[T](
    backend: Backend,
    items: list[T],
    series_of: Callable[[T], tuple[str, str]],
    owner: str,
    labels: Sequence[str] | None,
) -> list[T]:
    """Return the items whose series has this owner and these labels. `series_of` returns its tenant and its name."""
    selection = Selection(owner, parse_labels(filter(None, labels or ())))
    if not (items and any(selection)):
        return items
    selected = {head[:2] for head in recent_overview(backend).heads(SeriesQuery(), selection)}
    return [item for item in items if series_of(item) in selected]
