"""Internal. The resources that the components of one process share. Each is created on first use."""

from __future__ import annotations

import threading
from pathlib import Path
from typing import TYPE_CHECKING

from finality.core.names import Names
from finality.core.notes import Followed
from finality.host.active_site import ActiveSiteCheck
from finality.host.notes import NotesHub
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import FollowedNotes
from finality.settings import Context

if TYPE_CHECKING:
    from finality.index.job_index import JobIndex

__all__ = ["Shared"]


class Shared:
    """The job index, the notes consumer and the active-site check of one site.

    The host and each component that uses them call `retain` and `release`; the last release closes them. A component
    that is built without a host therefore cleans up when it is closed. `index_file` None means a temporary file.
    """

    def __init__(self, context: Context, site: str, index_file: Path | None = None) -> None:
        self.context = context
        self.site = site
        self._index_file = index_file
        self._users = 0
        self._lock = threading.Lock()
        # Connecting can take seconds. Separate locks keep that from delaying the users of another resource.
        self._notes_lock, self._active_lock = threading.Lock(), threading.Lock()
        self._index: JobIndex | None = None
        self._notes: NotesHub | None = None
        self._active: ActiveSiteCheck | None = None

    def index(self) -> JobIndex:
        """The job index."""
        from finality.index.job_index import JobIndex  # Engine components start without SQLite.

        with self._lock:
            self._index = self._index or JobIndex(self.context, self.site, self._index_file)
            return self._index

    def notes(self) -> Followed:
        """A view of the notes, which the caller closes. Raises `UsageError` or `DependencyError`."""
        with self._notes_lock:
            if self._notes is None:
                clusters = {name: KafkaSettings.of(row.kafka) for name, row in self.context.sites.items()}
                names = Names.of(self.context.namespace)
                self._notes = NotesHub(lambda notes: FollowedNotes(clusters, names, self.site, notes))
            hub = self._notes
        return hub.view(self.retain().release)

    def active_site(self) -> ActiveSiteCheck:
        """The check of which site is active. Raises `UsageError` or `DependencyError`."""
        with self._active_lock:
            self._active = self._active or ActiveSiteCheck(self.context, self.site)
            return self._active

    def topics_changed(self) -> None:
        """The site has a new topic generation."""
        if self._index is not None:
            self._index.check_topics_soon()

    def retain(self) -> Shared:
        """Register one more user."""
        with self._lock:
            self._users += 1
        return self

    def release(self) -> None:
        """Unregister a user, and close everything if it was the last one."""
        with self._lock:
            self._users -= 1
            if self._users:
                return
            resources = (self._index, self._notes, self._active)
            self._index = self._notes = self._active = None
        for resource in resources:
            if resource is not None:
                resource.close()
