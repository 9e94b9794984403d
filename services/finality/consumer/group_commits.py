"""Commits a consumer's positions as the offsets of a group, so that ordinary lag monitoring sees it.

The consumer never reads these offsets. They are committed at every site, because a site that it has left would
otherwise show a lag that grows for ever. Each site has its own thread, so that a commit never delays the reading.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Mapping

from finality.consumer.locate import first_unread_entry
from finality.consumer.output_partition import OutputPartition, open_partition
from finality.consumer.position import Position
from finality.consumer.site_watch import SiteWatch
from finality.core.errors import AccessDenied, Failed, FinalityError
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.group_offsets import Commit, GroupOffsets
from finality.kafka.output_clients import OutputLookup

_LOG = logging.getLogger("finality.consumer")
_INTERVAL_S = 5.0
_JOIN_S = 2.0


class GroupCommits:
    """Commits at one site the positions in `applied`, which the consumer keeps up to date. `name` is the client ID."""

    def __init__(
        self, site: str, settings: KafkaSettings, name: str, group: str, watch: SiteWatch, applied: Mapping[int, str]
    ) -> None:
        self._site = site
        self._settings = settings
        self._name = name
        self._group = group
        self._watch = watch
        self._applied = applied
        self._offsets = GroupOffsets(settings, group, name)
        self._lookup: OutputLookup | None = None
        self._has_warned = False
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, name=f"finality-commits-{site}", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        """Ask the thread to commit once more, and to end."""
        self._end.set()

    def join(self) -> None:
        """Wait until the thread has ended. One that waits for a silent site ends when its request times out."""
        self._thread.join(_JOIN_S)

    def _run(self) -> None:
        is_last = False
        while not is_last:
            is_last = self._end.wait(_INTERVAL_S)
            try:
                self._commit()
            except FinalityError as error:
                reason = "this user needs READ on the group" if isinstance(error, AccessDenied) else error
                if not self._has_warned:
                    _LOG.warning(
                        "the offsets of group %s at %s are not up to date: %s", self._group, self._site, reason
                    )
                self._has_warned = True
                if self._lookup is not None:
                    self._lookup.discard()
                self._lookup = None
        self._offsets.close()
        if self._lookup is not None:
            self._lookup.close()

    def _commit(self) -> None:
        state = self._watch.state
        applied = {number: text for number, text in dict(self._applied).items() if number in state.tails}
        if not state.is_reachable or not applied:
            return
        lookup = self._lookup = self._lookup or OutputLookup(self._settings, self._name)
        current, *replaced = state.topics
        commits = {}
        for number, offsets in lookup.offsets(current, applied).items():
            partition = open_partition(lookup, self._site, current, number, offsets)
            commits[current, number] = Commit(_next_offset(Position.parse(applied[number], number), partition))
        lookup.rest()
        for topic in replaced:
            commits |= {(topic, one): Commit(offsets.stop) for one, offsets in lookup.offsets(topic, applied).items()}
        if not self._offsets.move(commits):
            raise Failed("the group has members; give this consumer a group name that no other program uses")
        self._has_warned = False


def _next_offset(position: Position, partition: OutputPartition) -> int:
    """Return the offset of the first entry that the consumer still needs. A site in an earlier epoch has none."""
    is_earlier = partition.newest is None or partition.newest.epoch < position.epoch
    unread = None if is_earlier else first_unread_entry(position, partition)
    return partition.offsets.stop if unread is None else unread.offset
