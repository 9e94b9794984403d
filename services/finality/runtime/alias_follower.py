"""Follows the renames of series in the notes topic, for the services that read no other notes."""

from __future__ import annotations

from finality.clock import SystemClock
from finality.core.errors import FinalityError, UsageError
from finality.core.series_aliases import RENAMES, Aliases
from finality.kafka.notes_tail import NotesTail
from finality.runtime.service_log import SERVICE_LOG
from finality.site.open_site import OpenSite

_EVERY_NS = 10**9
_FORBIDDEN_NS = 300 * 10**9
_PAUSE_FACTOR = 5  # After a failed read, the service works for this many times as long as it has waited.


class AliasFollower:
    """Reads a site's aliases. If the notes cannot be read, the service continues with those that it knows."""

    def __init__(self, site: OpenSite) -> None:
        self._site = site
        self._clock = SystemClock()
        self._tail: NotesTail | None = None
        self._aliases: Aliases | None = None
        self.are_all_logged = True
        self._changes = 0
        self._read_at_ns = 0
        self._retry_at_ns = 0

    def read(self) -> Aliases | None:
        """Return the aliases, or None if they have never been read. The object changes only when they do.

        They may be two seconds old.
        """
        began_ns = self._clock.monotonic_ns()
        if began_ns < max(self._retry_at_ns, self._read_at_ns):
            return self._aliases
        site = self._site
        try:
            self._tail = self._tail or NotesTail({site.name: site.kafka}, site.names, RENAMES.kind)
            self._tail.catch_up(may_lag=True)
        except UsageError as error:
            text = f"renames of series are not followed; grant READ on the topic {site.names.notes}: {error}"
            SERVICE_LOG.event("renames_unread", text, "warning")
            self._retry_at_ns = began_ns + _FORBIDDEN_NS
            self.close()
        except FinalityError:  # The service's own work reports that Kafka is away.
            now_ns = self._clock.monotonic_ns()
            self._retry_at_ns = now_ns + max(_EVERY_NS, _PAUSE_FACTOR * (now_ns - began_ns))
        else:
            self._read_at_ns = began_ns + _EVERY_NS
            if self._aliases is None or self._changes != self._tail.notes.changes:
                self._changes = self._tail.notes.changes
                renames = RENAMES.all(self._tail.notes, self._clock.wall_ns()).values()
                self._aliases = Aliases.of(renames)
                self.are_all_logged = all(one.is_logged for one in renames)
        return self._aliases

    def close(self) -> None:
        """Release the connection."""
        if self._tail is not None:
            self._tail.close()
        self._tail = None
        self._changes = -1
