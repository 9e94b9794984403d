"""What everything on the line took in each round, and how we stand beside Kafka Streams."""

from __future__ import annotations

import statistics

from bench.bench_ratios import Ratio, ratio_of
from bench.bench_rows import Row
from bench.bench_site import Spent

WARM_ROUNDS = 3  # of Kafka Streams, while its JVM compiles

INGEST = "ingest"
RECONCILER = "reconciler"
TOPICS = "projector: output topics"
LINE = (INGEST, RECONCILER, TOPICS)
BARE = "bare loop"
MINIMAL = "Kafka Streams, last phase only"
SAME = "Kafka Streams, same work"
WHOLE = "Kafka Streams, whole pipeline"


def floor_of(stage: str) -> str:
    """The name of a stage's floor; see `bench_floors.py`."""
    return f"{stage}, floor"


class Rounds:
    """What everything took in each round. events: of a round. starting: what an event cost an application of Kafka
    Streams in µs, from the start of its JVM to the end of its first round that counts, by name. own_start: CPU seconds
    until a process of ours begins."""

    def __init__(self, events: int) -> None:
        self.events = events
        self.starting: dict[str, float] = {}
        self.own_start = 0.0
        self._spent: dict[str, list[Spent]] = {}

    def add(self, name: str, spent: Spent) -> None:
        """One round of one thing."""
        self._spent.setdefault(name, []).append(spent)

    def costs(self, *names: str) -> list[float]:
        """CPU µs for an event in each round, of these together."""
        rounds = zip(*[self._spent[name] for name in names], strict=True)
        return [sum(spent.cpu_s for spent in one) * 1e6 / self.events for one in rounds]

    def rate(self, name: str) -> float:
        """Events for each second of wall time."""
        return self.events / statistics.median([spent.wall_s for spent in self._spent[name]])

    def rows(self) -> list[Row]:
        """The middle round of everything."""
        bare = statistics.median(self.costs(BARE)) if BARE in self._spent else 0.0
        rows = []
        for name in self._spent:
            cost = statistics.median(self.costs(name))
            note = f"{1e6 / cost:,.0f}/CPU s, {self.rate(name):,.0f}/s of wall time"
            rows.append(Row(name, cost, "µs", cost / bare if bare else None, note))
        for name, cost in self.starting.items():
            note = f"{WARM_ROUNDS + 1} rounds of a new JVM"
            rows.append(Row(f"{name}, its start included", cost, "µs", cost / bare, note))
        return rows

    def ratios(self) -> list[Ratio]:
        """Ours over theirs: over the first rounds of new processes, and of those that have long been running."""
        if not self.starting:
            return []
        start = self.own_start * 1e6 / (self.events * (WARM_ROUNDS + 1))
        found = []
        for short, peer in (("streams", MINIMAL), ("same_work", SAME)):
            for name, parts in (("reconciler", (RECONCILER,)), ("line", LINE)):
                warm = self.costs(*parts)
                theirs = self.costs(peer)
                new = [cost + start * len(parts) for cost in warm]
                found.append(ratio_of(f"{name}_to_{short}", new, [self.starting[peer]] * len(new)))
                found.append(ratio_of(f"{name}_to_warm_{short}", warm, theirs))
        return found
