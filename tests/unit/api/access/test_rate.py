"""How often one visitor may ask."""

from __future__ import annotations

from finality.api.http.limits import Rate


def test_who_asks_too_often_gets_his_share_and_takes_nobody_elses() -> None:
    now = 0.0
    rate = Rate(lambda: now)
    assert sum(rate.takes("eager") for _ in range(1_100)) == 1_000
    assert rate.takes("other")
    taken = 0
    for _ in range(1_024):  # in one second
        now += 1 / 1_024
        taken += rate.takes("eager")
    assert taken == 500
