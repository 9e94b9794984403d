"""Builds the observations for scaling decisions from the job index: waiting jobs, running jobs and met contracts."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from fnmatch import fnmatchcase

from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.results.success_rate import Achieved
from finality.features.scaling.decide_fleet_size import Limits, Seen
from finality.index.read_index import IndexReader, JobKind
from finality.options import FleetOptions

__all__ = ["limits_of", "seen_by", "takes"]

_BUSY = ("RUNNING", "CANCELLING")
_WAITING = ("PENDING", "RETRYING")


def limits_of(options: FleetOptions) -> Limits:
    """Convert a fleet's options to the `Limits` that scaling decisions use, with durations in seconds."""

    def seconds(text: str) -> float:
        return parse_written_duration(text) / 1e9

    return Limits(
        least=options.least,
        most=options.most,
        places=options.places,
        out_below=options.out_below,
        falling=options.out_falling,
        in_above=options.in_above,
        in_for_s=seconds(options.in_for),
        few=options.few,
        cooldown_s=seconds(options.cooldown),
        comes_s=seconds(options.comes),
    )


def _fits(name: str, patterns: Sequence[str]) -> bool:
    return not patterns or any(fnmatchcase(name, pattern) for pattern in patterns)


def takes(options: FleetOptions, kind: JobKind) -> bool:
    """Whether the fleet's workers run jobs of this kind."""
    return (
        _fits(kind.tenant, options.tenants)
        and _fits(kind.source, options.sources)
        and _fits(kind.contract, options.contracts)
    )


def seen_by(options: FleetOptions, jobs: IndexReader, second: Callable[[], int], unread: Callable[[], int]) -> Seen:
    """Observe a fleet. Raises `DependencyError` if Kafka or the index does not respond.

    `second` returns the end of the window in seconds of log time. `unread` returns the consumer lag, for a fleet that
    runs one of Finality's own services.
    """
    busy = waiting = met = missed = 0
    if options.service:
        busy = -(-unread() // options.records)
    for kind, phase, count in () if options.service else jobs.open_jobs():
        if takes(options, kind):
            busy += count * (phase in _BUSY)
            waiting += count * (phase in _WAITING)
    until = second()
    for kind, found in jobs.achieved(until - parse_written_duration(options.window) // 10**9, until).items():
        if takes(options, kind):
            met, missed = met + found.met, missed + found.missed
    return Seen(busy, waiting, Achieved(met, missed))
