"""The types of the fields of `expect`.

The fold checks only their shape. `finality.calendar` interprets them, because that needs time zones and holidays.
"""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

# The validator reports in this metric when a run must be finished, in seconds since 1970. 0 means that no time applies.
FINISH_METRIC = "finality.finish_by"
TIME_LIMIT_METRIC = "finality.time_limit"  # the seconds after its creation at which the validator finds a run overdue
NO_ACTION_METRIC = "finality.no_action"  # A job with this metric starts no action.
FILLS_SLOT = "finality.fills_slot"  # The validator sets this condition to false to take a slot back.
OWN_DEADLINE = "finality.own_deadline"  # the condition of a retry whose deadline does not count from its slot

Lines = Annotated[
    str,
    Meta(
        pattern=r"^[\t\n -~]+$",
        max_length=2000,
        description="One schedule on each line, such as 0 5 * * * for cron or Mon..Fri 05:00 for onCalendar.",
        extra={"hint": "ASCII text with one schedule on each line, such as 0 5 * * *"},
    ),
]
Dialect = Annotated[
    Literal["vixie", "kubernetes", "croniter", "airflow", "quartz", "spring", "aws", "jenkins"],
    Meta(description="The scheduler whose rules apply to cron. Without it, the rules of Debian's cron (vixie) apply."),
]
JenkinsJob = Annotated[
    str, Meta(min_length=1, max_length=256, description="The full name of the Jenkins job, which determines H.")
]
LocalTime = Annotated[
    str,
    Meta(
        pattern=r"^[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9]{2}:[0-9]{2})?$",
        description="A date, or a date and a time, in the schedule's zone.",
        extra={"hint": "2026-08-01 or 2026-08-01T06:00, in the schedule's zone"},
    ),
]
FinishBy = Annotated[
    str,
    Meta(
        pattern=r"^([01][0-9]|2[0-3]):[0-5][0-9]$",
        description="The time of day, in the schedule's zone, by which a scheduled run must have ended.",
        extra={"hint": 'a time of day such as "06:00"'},
    ),
]
Per = Annotated[
    Literal["contract", "series"],
    Meta(description="Whether any selected run fills a slot, or each series must fill it."),
]
Reports = Annotated[
    Literal["start", "end"],
    Meta(description="With end, an ending fills the slot that it follows. By default, the runs decide."),
]
_Holiday = Annotated[
    str,
    Meta(
        pattern=r"^(([0-9]{4}-)?[0-9]{2}-[0-9]{2}|[A-Z]{2,4}(-[A-Za-z0-9]{1,8})?)$",
        extra={"hint": "a date (2026-05-01), a day of every year (12-24), a country (IT) or a region (DE-BY)"},
    ),
]
Holidays = Annotated[
    tuple[_Holiday, ...],
    Meta(max_length=400, description="Days without runs: dates, days of every year, countries or regions."),
]


class Period(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A period without runs. A date in until includes that day. Without until, the pause does not end."""

    start: LocalTime = msgspec.field(name="from")
    until: LocalTime | None = None


Pauses = Annotated[tuple[Period, ...], Meta(max_length=64, description="Periods in which no run is expected.")]
