"""Generated series with known schedules, whose runs have jitter, gaps and outliers."""

from __future__ import annotations

import random
from datetime import UTC, datetime, timedelta
from typing import NamedTuple
from zoneinfo import ZoneInfo

from finality.core.event import Event

DAY = 86_400
START = datetime(2026, 3, 2, tzinfo=UTC).timestamp()  # The clocks change on 8 and 29 March, and on 5 April.
ZONES = ("UTC", "Europe/Zurich", "America/Chicago", "Asia/Tokyo")
KINDS = ("daily", "weekdays", "twice", "daily", "weekdays", "office", "interval", "irregular", "weekly", "six-hourly")


class GeneratedSeries(NamedTuple):
    name: str
    kind: str
    zone: str
    minute: int  # of the day
    jitter: int
    usual: int  # seconds that a run takes

    def due(self, first: float, last: float) -> list[float]:
        """The scheduled times, computed without the product's code."""
        hour, minute = divmod(self.minute, 60)
        hours = {"twice": (hour, (hour + 9) % 24), "office": range(9, 14), "six-hourly": range(3, 24, 6)}
        days = {"weekdays": range(5), "office": range(5), "weekly": (self.minute % 7,)}.get(self.kind, range(7))
        midnight = datetime(2026, 2, 27, tzinfo=ZoneInfo(self.zone))
        dates = [midnight + timedelta(days) for days in range(int((last - START) // DAY) + 6)]
        times = [
            date.replace(hour=one, minute=minute).timestamp()
            for date in dates
            if date.weekday() in days
            for one in hours.get(self.kind, (hour,))
        ]
        return sorted(at for at in times if first <= at < last)

    @property
    def every(self) -> int:
        return (self.minute + 311) * 60

    def events(self, seed: int, first: float, last: float, faults: float = 0.0) -> list[Event]:
        """faults: the share of runs that are left out, and again of those that are ten times too slow."""
        rng = random.Random(f"{self.name} {seed}")
        if self.kind in ("interval", "irregular"):
            starts = [first]
            while starts[-1] < last:
                is_even = self.kind == "interval"
                starts.append(starts[-1] + (self.every + rng.random() * 240 if is_even else rng.expovariate(1 / DAY)))
            starts.pop()
        else:
            starts = [at + rng.random() * self.jitter for at in self.due(first, last)]
        events = []
        for start in starts:
            if rng.random() < faults:
                continue
            took = self.usual * rng.lognormvariate(0, 0.15) * (10 if rng.random() < faults else 1)
            begun = str(int(start) * 10**9)
            end = str(int(start + took) * 10**9)
            job = f"default/canonical/default/run/{self.name}-{begun}"
            rows = str(int(rng.gauss(5000, 300)))
            times = {"created": begun, "start": begun, "at": end, "end": end}
            events.append(Event(job=job, series=self.name, phase="SUCCEEDED", metrics={"rows": rows}, **times))
        return events


def generate_series(count: int) -> list[GeneratedSeries]:
    """No time is near 02:00, where schedulers disagree about clock changes."""
    rng = random.Random(1)
    return [
        GeneratedSeries(
            f"job-{number}",
            KINDS[number % len(KINDS)],
            rng.choice(ZONES),
            rng.choice((0, 4, 5, 6, 7, 12, 22, 23)) * 60 + rng.choice((0, 0, 15, 30, 17, 59)),
            rng.choice((3, 30, 120, 400)),
            rng.choice((20, 200, 900)),
        )
        for number in range(count)
    ]
