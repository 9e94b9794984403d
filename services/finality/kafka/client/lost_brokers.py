"""Notices that a Kafka client has dropped all its brokers, and will never connect again.

While every broker of a cluster is fenced, for example a single one just after a pause of ten seconds, the metadata
lists no broker. librdkafka 2.17 then drops all brokers that it knows, and schedules a new bootstrap. If that happens
before it has finished handling the response, it cancels the bootstrap again, and reports no error. Only its statistics
show this state. During an ordinary outage, they still list the brokers.
"""

from __future__ import annotations

import orjson

_EVERY_MS = 5_000
_USABLE = ("configured", "learned")  # The client's other entries stand for no address of their own.


class LostBrokers:
    """Watches one client, which must be created with `options`, and be polled so that its statistics do not pile up."""

    def __init__(self) -> None:
        self.are_all_lost = False

    @property
    def options(self) -> dict[str, object]:
        """The options that make the client report here."""
        return {"statistics.interval.ms": _EVERY_MS, "stats_cb": self._read}

    def _read(self, statistics: str) -> None:
        brokers = orjson.loads(statistics)["brokers"].values()
        self.are_all_lost = not any(broker["source"] in _USABLE for broker in brokers)
