"""Reads a site's dead letters, which are the records that could not be processed."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from heapq import nlargest

from finality.core.results.dead_letter import Letter, letter_of
from finality.kafka.client.read_to_end import end_offsets, read_to_end, start_offsets
from finality.site.open_site import OpenSite


def letters_of(site: OpenSite, partitions: Iterator[int] | None = None) -> Iterator[Letter]:
    """Every dead letter that was published, by partition and index."""
    for partition in range(site.genesis.partitions) if partitions is None else partitions:
        for record in read_to_end(site.kafka, site.names.topic("dead-letters"), partition, isolation="read_committed"):
            letter = letter_of(record)
            if letter is not None:
                yield letter


class NewestLetters:
    """Follows the dead-letter topic, so that a repeated query reads only what has been added since the last one."""

    def __init__(self, count: int) -> None:
        self._count = count
        self._topic = ""
        self._next: dict[int, int] = {}  # The offset of each partition at which reading continues.
        self._kept: list[tuple[int, Letter]] = []  # Each letter has its offset.

    def read(self, site: OpenSite) -> list[Letter]:
        """Return the newest dead letters that the topic still has, newest first. Raises `DependencyError`."""
        topic = site.names.topic("dead-letters")
        partitions = range(site.genesis.partitions)
        starts = start_offsets(site.kafka, topic, partitions)
        ends = end_offsets(site.kafka, topic, partitions, "read_committed")
        is_same = topic == self._topic and all(self._next[number] <= ends[number] for number in partitions)
        found = [(offset, letter) for offset, letter in self._kept if is_same and offset >= starts[letter.partition]]
        for number in partitions:
            start = max(starts[number], self._next[number] if is_same else 0)
            records = read_to_end(site.kafka, topic, number, start, "read_committed", upto=ends[number])
            letters = ((record.offset, letter) for record in records if (letter := letter_of(record)) is not None)
            found += deque(letters, self._count) if start < ends[number] else ()
        self._kept = nlargest(self._count, found, key=lambda row: (row[1].at, row[0]))
        self._topic = topic
        self._next = ends
        return [letter for _, letter in self._kept]
