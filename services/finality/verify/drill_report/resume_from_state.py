"""Starts the refold, the independent fold implementation, from the checkpoint stored in a drill report."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from finality.core.errors import Failed
from finality.verify.drill_report.active_site_history import Home
from finality.verify.drill_report.read_report_folder import Folder
from finality.verify.drill_report.start_positions import Since
from finality.verify.refold import Refold
from finality.verify.refold.commands import LARGEST
from finality.verify.refold.validate_certified_log import LogWalk

__all__ = ["resumed_refolds"]


def resumed_refolds(folder: Folder, genesis: bytes, home: Home, since: Sequence[Since]) -> Iterator[Refold | None]:
    """Yield a `Refold` for each partition, resumed from the state saved in the drill report, or None for each if the
    report has no state.

    Raises `Failed` for an invalid file.
    """
    name = f"raw/{home[0]}/state.ndjson.gz"
    if name not in folder.files:
        yield from [None] * len(since)
        return
    groups = groupby(folder.rows(name), lambda row: row[0])
    for partition, place in enumerate(since):
        refold = Refold(genesis, partition, *home)
        try:
            number, group = next(groups)
            _, index, chain = next(group)
            if number != partition or type(index) is not int or not 0 <= index <= LARGEST:
                raise ValueError
            items = [item.encode() for _, item in group]
            refold.resume(items, index, bytes.fromhex(chain), place.input)
            if sorted(refold.state_items()) != sorted(items):
                raise ValueError
        except (StopIteration, ValueError, TypeError, LookupError, AttributeError):
            raise Failed(f"{name} does not hold a valid state of partition {partition}") from None
        refold.follow(LogWalk(place.log, home, place.log_records))
        refold.first = place.log.index + 1  # Earlier entries are covered by the chain values of the later ones.
        yield refold
