"""Notices that a Kafka client has dropped all its brokers, and will never connect again.

While every broker of a cluster is fenced, for example a single one just after a pause of ten seconds, the metadata
lists no broker. librdkafka 2.17 then drops all brokers that it knows, and returns to the bootstrap servers once their
threads have ended. Sometimes a leftover reference keeps a thread alive, so that never happens. It reports no error.
The statistics then show that broker in the state INIT for ever. In an ordinary outage, the client keeps connecting.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import orjson

_EVERY_MS = 5_000
_UNUSED_US = 3_000_000  # A consumer without a coordinator tries to connect at least once a second.


class LostBrokers:
    """Watches one client, which must be created with `options`, and be polled so that its statistics do not pile up."""

    def __init__(self) -> None:
        self.are_all_lost = False

    @property
    def options(self) -> dict[str, object]:
        """The options that make the client report here."""
        return {"statistics.interval.ms": _EVERY_MS, "stats_cb": self._read}

    def _read(self, statistics: str) -> None:
        with suppress(ValueError, KeyError):  # A callback that raises would drop fetched messages.
            brokers = orjson.loads(statistics)["brokers"].values()
            self.are_all_lost = all(map(_is_unused, brokers))


def _is_unused(broker: dict[str, Any]) -> bool:
    """Whether the client neither has nor attempts this connection. That to the coordinator depends on the others."""
    if broker["source"] == "logical":
        return bool(broker["state"] != "UP")
    return bool(broker["state"] == "INIT" and broker["stateage"] >= _UNUSED_US)
