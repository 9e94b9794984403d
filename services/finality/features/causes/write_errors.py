"""Counts the failed writes that the node agent reported, by node and series."""

from __future__ import annotations

from collections import Counter
from heapq import nsmallest

from finality.features.causes.documents import WriteErrorCell, WriteErrorMap
from finality.index.runs import Run
from finality.index.usage_labels import amount

__all__ = ["WriteErrors"]

_NODES, _SERIES = 20, 12
_MOST_CELLS = 10_000
_BY_CODE = "usage_write_errors_"


class WriteErrors:
    """Counts failed writes, also of successful runs, because a script can exit with 0 after its writes have failed."""

    def __init__(self) -> None:
        self._cells: dict[tuple[str, str], WriteErrorCell] = {}

    def add(self, run: Run, series: str) -> None:
        """Add one run's failed writes to the counts for its node and series."""
        if not (errors := int(amount(run.metrics, "usage_write_errors"))):
            return
        place = (run.labels.get("node") or run.labels.get("host", ""), series)
        if place not in self._cells and len(self._cells) < _MOST_CELLS:
            self._cells[place] = WriteErrorCell(node=place[0], series=series, example=run.job, codes={})
        if (cell := self._cells.get(place)) is not None:
            cell.errors, cell.jobs = cell.errors + errors, cell.jobs + 1
            for name in run.metrics:
                if name.startswith(_BY_CODE) and (code := name.removeprefix(_BY_CODE)) != "EPIPE":
                    cell.codes[code] = cell.codes.get(code, 0) + int(amount(run.metrics, name))

    def map(self) -> WriteErrorMap | None:
        """The nodes and series with the most errors, or None if there were no errors."""
        by_node, by_series = Counter[str](), Counter[str]()
        for cell in self._cells.values():
            by_node[cell.node] += cell.errors
            by_series[cell.series] += cell.errors
        nodes = nsmallest(_NODES, by_node, key=lambda name: (-by_node[name], name))
        series = nsmallest(_SERIES, by_series, key=lambda name: (-by_series[name], name))
        cells = [self._cells[node, name] for node in nodes for name in series if (node, name) in self._cells]
        more = by_node.total() - sum(cell.errors for cell in cells)
        return WriteErrorMap(nodes=nodes, series=series, cells=cells, more=more) if nodes else None
