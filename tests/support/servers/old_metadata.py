"""A proxy that makes a broker look like one that gives topics no ids."""

from __future__ import annotations

from support.servers.broker_proxy import BrokerProxy

__all__ = ["OldMetadata"]

_API_VERSIONS = 18
_METADATA = b"\x00\x03\x00\x00\x00"  # api key 3, from version 0


class OldMetadata(BrokerProxy):
    """Lets clients ask for metadata as brokers before 2.8 gave it: without topic ids. `is_old` ends that,
    for new connections, as an upgrade does.

    Source: Kafka protocol guide, ApiVersions: a list of api key, least and greatest version, two bytes each.
    """

    is_old = True

    def answered(self, api: int, frame: bytes) -> bytes:
        """Answers to ApiVersions with the greatest version of Metadata requests lowered."""
        offered = frame.find(_METADATA) if api == _API_VERSIONS and self.is_old else -1
        return frame if offered < 0 else frame[: offered + 4] + b"\x00\x08" + frame[offered + 6 :]
