"""Validates users' requests to close alerts and to create silences."""

from __future__ import annotations

from finality.core.contracts.descriptive_fields import MAX_OWNER
from finality.core.errors import UsageError
from finality.core.event import MAX_SERIES
from finality.core.job_key import check_tenant
from finality.features.alerts.listing import Listed
from finality.features.alerts.outbox.miss_records import Closing
from finality.features.alerts.silences import Silence
from finality.features.series.profile import check_labels
from finality.features.series.recurring_times import every_of
from finality.sources.reading.times import zone_of

_LONGEST = 200  # characters of a reason or name
_LATEST_MS = 253_370_764_800_000  # the start of the year 9999
_WEEK_MS = 7 * 86_400_000


def closing_of(row: Listed, comment: str, by: str = "") -> Closing:
    """The request to close an alert. Raises `UsageError` if it cannot be closed."""
    if not row.is_closable:
        raise UsageError(f"this {row.alert.cause} alert ends when its condition is over; silence it instead")
    if len(comment) > _LONGEST or not comment.isprintable():
        raise UsageError(f"the comment must have at most {_LONGEST} printable characters")
    return Closing(row.alert.tenant, row.alert.opened, comment, by)


def check_silence(silence: Silence, now_ms: int) -> None:
    """Raise `UsageError` with the reason if the silence is invalid."""
    for name, text in (("reason", silence.reason), ("owner", silence.owner), ("contract", silence.contract)):
        if not text.strip() or not text.isprintable() or len(text) > _LONGEST:
            raise UsageError(f"the {name} of a silence must have 1 to {_LONGEST} printable characters")
    check_tenant(silence.tenant, "the silence")
    if max(map(len, (silence.tenant, silence.every, silence.zone))) > _LONGEST:
        raise UsageError(f"the tenant, the recurrence and the zone of a silence have at most {_LONGEST} characters")
    if not all(0 <= at < _LATEST_MS for at in (silence.begins, silence.ends, silence.lasts)):
        raise UsageError("a silence must start and end between the years 1970 and 9998; correct its times")
    if not silence.ends and not silence.every:
        raise UsageError("a silence that does not recur needs an end; specify its duration")
    try:
        silence.check_patterns()
    except ValueError as error:
        raise UsageError(f"the silence has an invalid pattern: {error}") from None
    if len(silence.series) > MAX_SERIES:
        raise UsageError(f"the name of a series has at most {MAX_SERIES} characters")
    if len(silence.series_owner) > MAX_OWNER or not silence.series_owner.isprintable():
        raise UsageError(f"the owner of a series has at most {MAX_OWNER} printable characters")
    check_labels(silence.labels)
    if silence.ends and silence.ends <= max(now_ms, silence.begins):
        raise UsageError("the silence would end before it starts; choose a later end")
    if silence.every:
        every_of(silence.every)
        zone_of(silence.zone)
        if not 0 < silence.lasts <= _WEEK_MS:
            raise UsageError("a recurring silence can last at most 7d each time; use a shorter --for")
