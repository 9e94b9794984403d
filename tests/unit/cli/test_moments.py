"""Moments as people write them: so long ago, or a date."""

from __future__ import annotations

import pytest

from finality.clock import moment_of, show_moment
from finality.core.errors import UsageError

NOW = 1_773_150_000 * 10**9  # 2026-03-10 13:40 UTC


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("0s", "2026-03-10 13:40:00Z"),
        ("2h", "2026-03-10 11:40:00Z"),
        ("1d12h", "2026-03-09 01:40:00Z"),
        ("2026-03-10", "2026-03-10 00:00:00Z"),
        ("2026-03-10T14:30", "2026-03-10 14:30:00Z"),
        ("2026-03-10 14:30:05Z", "2026-03-10 14:30:05Z"),
        ("2026-03-10T14:30:05.250+01:00", "2026-03-10 13:30:05Z"),
    ],
)
def test_relative_and_absolute_times_are_parsed(text: str, shown: str) -> None:
    assert show_moment(moment_of(text, NOW)) == shown


@pytest.mark.parametrize("text", ["yesterday", "2", "-2h", "2026-13-01", "1773150000"])
def test_invalid_time_gives_an_error_with_examples(text: str) -> None:
    with pytest.raises(UsageError, match=r"such as 2h, 1d12h, 2026-03-10"):
        moment_of(text, NOW)


def test_out_of_range_time_is_shown_in_nanoseconds() -> None:
    assert show_moment(10**30) == f"{10**30} ns"
