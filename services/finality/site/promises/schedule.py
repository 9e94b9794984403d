"""The moments at which a contract expects runs to begin: cron in a time zone.

The fold never looks here, so it stands outside of the core: time zones change by decree, and replicas with other tables
would disagree. Clock changes are those of Debian's cron: what falls into the skipped hour is due right after it, and in
the doubled hour once, unless the minute or hour is `*`; those go on by real time.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from finality.core.contracts.document import Expect

__all__ = ["fault_of", "slots"]

_CHANGE = timedelta(hours=25)  # more than any clock is ever put back, days that were left out included
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND = timedelta(microseconds=1)


def fault_of(expect: Expect) -> tuple[str, str, str]:
    """Field, reason and advice of what cannot be a schedule; three empty texts for a sound one."""
    try:
        zone = ZoneInfo(expect.zone)
    except (KeyError, OSError, ValueError):
        return "zone", f"is {expect.zone!r}, which is not a known time zone", "use a name such as Europe/Zurich or UTC"
    try:
        next(CronSim(expect.cron, datetime(2024, 1, 1, tzinfo=zone)))
    except CronSimError as error:
        return (
            "cron",
            f"is not a valid schedule: {str(error)[0].lower()}{str(error)[1:]}",
            "use cron syntax, such as 0 5 * * *",
        )
    except StopIteration:
        return "cron", "specifies a date that never occurs", "use cron syntax, such as 0 5 * * *"
    return "", "", ""


def slots(expect: Expect, after: int) -> Iterator[int]:
    """All moments after this one, in order; ns UTC."""
    began = _EPOCH + timedelta(microseconds=after // 1000)
    last = after
    for moment in CronSim(expect.cron, (began - _CHANGE).astimezone(ZoneInfo(expect.zone))):
        at = (moment - _EPOCH) // _MICROSECOND * 1000
        if at > last:  # in a clock change several may fall together
            last = at
            yield at
