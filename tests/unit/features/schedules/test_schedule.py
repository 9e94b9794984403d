"""Slots of a schedule over a year with both clock changes, against tables that were written out by hand."""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta
from itertools import takewhile

import pytest

from finality.core.contracts.document import Expect
from finality.features.schedules.validation_and_slots import fault_of, slots

BEGIN = datetime(2026, 1, 1, tzinfo=UTC)
END = datetime(2027, 1, 1, tzinfo=UTC)
YEAR = {  # zone: from which local date on five in the morning is at which UTC time; "-": of the day before
    "Europe/Zurich": {"2026-01-01": "04:00", "2026-03-29": "03:00", "2026-10-25": "04:00"},
    "America/New_York": {"2026-01-01": "10:00", "2026-03-08": "09:00", "2026-11-01": "10:00"},
    "America/Santiago": {"2026-01-01": "08:00", "2026-04-05": "09:00", "2026-09-06": "08:00"},
    "Australia/Lord_Howe": {"2026-01-01": "-18:00", "2026-04-05": "-18:30", "2026-10-04": "-18:00"},
    "Pacific/Chatham": {"2026-01-01": "-15:15", "2026-04-05": "-16:15", "2026-09-27": "-15:15"},
}


def in_utc(expect: Expect, begin: datetime = BEGIN, end: datetime = END) -> list[datetime]:
    """The slots from `begin` until `end`, both without."""
    first, last = (int(moment.timestamp()) * 10**9 for moment in (begin, end))
    return [datetime.fromtimestamp(slot / 1e9, UTC) for slot in takewhile(lambda at: at < last, slots(expect, first))]


@pytest.mark.parametrize("zone", YEAR)
def test_a_daily_schedule_has_the_expected_slots_for_a_year(zone: str) -> None:
    table = {date.fromisoformat(day): text for day, text in YEAR[zone].items()}
    right = []
    for number in range(366):
        day = date(2026, 1, 1) + timedelta(number)
        text = table[max(first for first in table if first <= day)]
        moment = datetime.fromisoformat(f"{day}T{text.lstrip('-')}+00:00") - timedelta(days=text.startswith("-"))
        right += [moment] if BEGIN < moment < END else []
    assert in_utc(Expect("0 5 * * *", zone)) == right


@pytest.mark.parametrize(
    ("cron", "zone", "day", "times"),
    [
        ("30 2 * * *", "Europe/Zurich", "2026-03-29", ["01:00"]),  # the hour that is skipped: right after it
        ("0,30 2 * * *", "Europe/Zurich", "2026-03-29", ["01:00"]),  # both at once
        ("30 2 * * *", "Europe/Zurich", "2026-10-25", ["00:30"]),  # the hour that comes twice: once
        ("*/30 2 * * *", "Europe/Zurich", "2026-10-25", ["00:00", "00:30", "01:00", "01:30"]),  # by real time
        ("30 * * * *", "America/New_York", "2026-11-01", [f"{hour:02}:30" for hour in range(24)]),
        ("30 1 * * *", "America/New_York", "2026-11-01", ["05:30"]),
        ("15 2 * * *", "Australia/Lord_Howe", "2026-10-03", ["15:30"]),  # half an hour is skipped
        ("0 0 * * *", "America/Santiago", "2026-09-06", ["04:00"]),  # midnight itself does not exist
    ],
)
def test_slots_match_the_expected_times_across_clock_changes(cron: str, zone: str, day: str, times: list[str]) -> None:
    begin = datetime.fromisoformat(f"{day}T00:00+00:00")
    found = in_utc(Expect(cron, zone), begin - timedelta(seconds=1), begin + timedelta(days=1))
    assert [moment.strftime("%H:%M") for moment in found] == times


@pytest.mark.parametrize(
    ("expect", "field"),
    [
        (Expect("0 5 * * MON-FRI", "Asia/Kolkata"), ""),
        (Expect("0 5 L * *"), ""),
        (Expect("60 5 * * *"), "cron"),
        (Expect("0 5 31 2 *"), "cron"),
        (Expect("0 5 * * *", "Mars/Base"), "zone"),
        (Expect("0 5 * * *", "posix/../../etc/passwd"), "zone"),
    ],
)
def test_an_invalid_schedule_is_reported_with_its_field(expect: Expect, field: str) -> None:
    assert fault_of(expect)[0] == field
