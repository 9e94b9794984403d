"""Reads the clock ticks that a partition's leader writes to the input log every second."""

from __future__ import annotations

from itertools import islice

from finality.core.errors import FinalityError
from finality.core.log.ticks import Tick, read_tick
from finality.core.records import KIND, TICK
from finality.kafka.client.read_to_end import offsets_at, read_to_end
from finality.site.open_site import OpenSite

__all__ = ["first_tick", "is_log_time_held"]

_RECENT_MS = 15_000
_MAX_RECORDS = 50_000  # A partition gets a tick every second, and fewer records than this.


def first_tick(site: OpenSite, partition: int, start: int, end: int) -> Tick | None:
    """Return the first tick between two offsets of a partition, or None."""
    records = read_to_end(site.kafka, site.names.topic("input"), partition, start, upto=end) if start < end else ()
    return next((read_tick(row.value) for row in islice(records, _MAX_RECORDS) if (KIND, TICK) in row.headers), None)


def is_log_time_held(site: OpenSite, partition: int, time_ns: int) -> bool:
    """Whether a partition got no tick shortly before a time, so that reports may be waiting in its input log.

    It is false if the site has no ticks, or if this process cannot read them.
    """
    if site.genesis.parameters.log_time != "ticks":
        return False
    times = (time_ns // 10**6 - _RECENT_MS, time_ns // 10**6)
    try:
        start, end = (offsets_at(site.kafka, site.names.topic("input"), (partition,), at)[partition] for at in times)
        return first_tick(site, partition, start, end) is None
    except FinalityError:
        return False
