"""Remembers which state items the latest digests found changed.

A replica that becomes the leader must bring the `state` topic up to date. If the topic ends at one of these digests,
the replica saves the items that changed since, and need not read the topic.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from finality.core.jobs.row_compression import Packing
from finality.core.quorum.state_topic import CommitRecord

_MAX_DIGESTS = 256
_MAX_KEYS = 65_536  # They take about 2 MB. The latest digest is kept even if it has more.

_keys: Packing[list[str]] = Packing(list[str])


class _Digest(NamedTuple):
    """A digest, with the number and the compressed keys of the items that changed since the one before."""

    position: int
    digest: str
    changes: int
    keys: bytes


class ChangeJournal:
    """The changes of one replica's state. `wants_comparison` means that the topic's items are not to be trusted."""

    def __init__(self) -> None:
        self.wants_comparison = False
        self._digests: tuple[_Digest, ...] = ()  # It is replaced as a whole, because the sink's thread reads it.

    def add(self, marker: CommitRecord, keys: Collection[str]) -> None:
        """Record the next digest, and the keys of the items that it found changed."""
        digests = [*self._digests, _Digest(marker.position, marker.digest, len(keys), _keys.pack(list(keys)))]
        while len(digests) > _MAX_DIGESTS or sum(row.changes for row in digests[1:-1]) > _MAX_KEYS:
            del digests[0]
        digests[0] = digests[0]._replace(keys=b"")  # The digest from which these keys lead is gone.
        self._digests = tuple(digests)

    def forget(self) -> None:
        """Drop all digests, because items have changed in a way that no digest reports."""
        self._digests = ()

    def continues(self, saved: CommitRecord) -> bool:
        """Whether `keys_since` can update a topic that ends with this commit record."""
        is_known = any((row.position, row.digest) == (saved.position, saved.digest) for row in self._digests)
        return is_known and not self.wants_comparison

    def keys_since(self, saved: CommitRecord) -> list[str]:
        """Return the keys of the items that changed after a commit record that this journal `continues`."""
        return [key for row in self._digests if row.position > saved.position for key in _keys.unpack(row.keys)]
