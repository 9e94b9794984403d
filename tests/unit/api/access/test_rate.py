"""How often one visitor may ask."""

from __future__ import annotations

from finality.api.http.limits import Rate


def test_rate_limit_throttles_one_caller_without_affecting_others() -> None:
    now = 0.0
    rate = Rate(lambda: now)
    assert sum(rate.takes("eager") for _ in range(1_100)) == 1_000
    assert rate.takes("other")
    taken = 0
    for _ in range(1_024):  # in one second
        now += 1 / 1_024
        taken += rate.takes("eager")
    assert taken == 500
