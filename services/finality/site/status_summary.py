"""Writes the sentence that opens `finality site status` and the Sites page. It does no I/O.

Every caller of the API may read the sentence, so it names no server and no job.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from finality.core.contracts.format_durations import rounded_duration
from finality.core.plurals import counted
from finality.site.readiness import Verdict


class RecentFailover(NamedTuple):
    """A failover from the site `old`.

    `owed` counts the records that are still only at that site, and `changed` the jobs whose outcome now differs from
    the one that it had decided. Both are None if they are unknown.
    """

    old: str
    age_s: int
    is_reachable: bool
    owed: int | None = None
    changed: int | None = None


def summary_of(
    active: str, verdicts: Mapping[str, Verdict], problems: int, failover: RecentFailover | None, automatic: str = ""
) -> str:
    """Return which site is active, whether the others could take over, and what a recent failover left behind.

    `active` is "" if no site could be read. `problems` counts what the active site has besides its verdict.
    `automatic` is the state of the automatic failover, if that is on.
    """
    if not active:
        return "No site could be read, so it is unknown which one is active and whether a standby could take over."
    first = verdicts[active].text if active in verdicts else f"{active} is the active site, but it is not configured"
    if problems:
        first += f" ({counted(problems, 'open problem')})"
    others = [verdict.text for name, verdict in verdicts.items() if name != active]
    left = [_left_behind(failover)] if failover is not None else []
    return "; ".join([first, *(others or ["there is no standby"]), *filter(None, [automatic]), *left]) + "."


def _left_behind(failover: RecentFailover) -> str:
    event = f"the failover from {failover.old} {rounded_duration(max(failover.age_s, 1) * 10**9)} ago"
    if failover.owed is None and not failover.is_reachable:
        return f"{event} may have left events stranded there, and their number is unknown"
    if failover.owed is None:
        return f"what {event} left behind is unknown (see 'finality site fork')"
    if failover.owed:
        left = f"left {counted(failover.owed, 'record', grouped=True)} still to be recovered"
    else:
        left = "left nothing more to recover"
    if failover.changed:
        left += f", and changed the outcome of {counted(failover.changed, 'job', grouped=True)}"
    return f"{event} {left}" + (" (see 'finality site fork')" if failover.owed or failover.changed else "")
