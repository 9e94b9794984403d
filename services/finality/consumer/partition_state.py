"""What the consumer knows about one partition, and the status that it reports for it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from math import inf
from time import monotonic, time_ns

import msgspec

from finality.consumer.choose_source import Choice, SourceChooser
from finality.consumer.feed import Feed
from finality.consumer.position import Position
from finality.consumer.site_watch import SiteState


class PartitionStatus(msgspec.Struct, frozen=True):
    """How the reading of one partition is going.

    - `site` is where it is read, or None if no site can supply it.
    - `lag` is the number of log entries between the last one that was read and the newest published one, or None if
      that is unknown. The log also has other entries than outcomes.
    - `last_progress_ns` is when the consumer last read a record, or found none left at the sites that answer.
    - `warning` says why the consumer waits or reads at the active site, or is "".
    """

    site: str | None
    lag: int | None
    last_progress_ns: int
    warning: str = ""


@dataclass(slots=True)
class PartitionState:
    """The consumer's state for one partition. Times in seconds are monotonic.

    The feed was started at `started_at_s`, and last had no record to wait for at `moved_at_s`. `missing` is a warning
    about the records that no site has had since `missing_since_s`.
    """

    number: int
    chooser: SourceChooser
    position: Position
    choice: Choice = field(default_factory=Choice)
    feed: Feed | None = None
    warning: str = ""
    started_at_s: float = 0.0
    moved_at_s: float = 0.0
    progress_at_s: float = field(default_factory=monotonic)
    missing: str = ""
    missing_since_s: float = inf

    def unread(self, sites: Mapping[str, SiteState]) -> int | None:
        """Return how far the furthest site that answers is ahead, or None if there is no such site.

        The number is negative if the consumer has read more than that site had at its last check.
        """
        choice = self.choice
        feed = self.feed
        for name in (choice.active, choice.source.site if choice.source else ""):
            if name and sites[name].is_reachable and self.number in sites[name].tails:
                return sites[name].tails[self.number].number - (feed.seen_index if feed else self.position.index)
        return None

    def status(self, sites: Mapping[str, SiteState]) -> PartitionStatus:
        """Return the status. Another thread may call this."""
        active = self.choice.active
        feed = self.feed
        unread = self.unread(sites)
        sees_newest = sites[active].is_reachable if active else all(site.is_reachable for site in sites.values())
        lag = max(unread, 0) if unread is not None and sees_newest and not self.missing else None
        progress_ns = time_ns() - int((monotonic() - self.progress_at_s) * 1e9)
        return PartitionStatus(feed.site if feed else None, lag, progress_ns, self.warning)
