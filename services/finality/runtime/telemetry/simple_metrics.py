"""Prometheus metrics for a process that has only gauges and counters, and does not load the Kafka client."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from finality.core.metrics import FIGURES, Figure, Spread

__all__ = ["plain_registry"]


class _Figures(Collector):
    def __init__(self, who: Mapping[str, str], figures: Callable[[], Iterable[Figure]]) -> None:
        self._who = who
        self._figures = figures

    def collect(self) -> Iterator[Metric]:
        """Yield one metric family for each name."""
        families: dict[str, CounterMetricFamily | GaugeMetricFamily] = {}
        for name, value, labels in self._figures():
            meaning = FIGURES[name]
            make = CounterMetricFamily if meaning.kind == "counter" else GaugeMetricFamily
            family = families.setdefault(name, make(name, meaning.text, labels=[*self._who, *meaning.labels]))
            assert not isinstance(value, Spread)
            family.add_metric([*self._who.values(), *labels], value)
        yield from families.values()


def plain_registry(who: Mapping[str, str], figures: Callable[[], Iterable[Figure]]) -> CollectorRegistry:
    """Return a registry with these metrics, labelled with `who`, and the memory and CPU time of the process."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(_Figures(who, figures))
    ProcessCollector(registry=registry)
    return registry
