"""The resources that the components of one process share. Each is created on first use."""

from __future__ import annotations

import socket
import tempfile
import threading
import time
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

from finality.core.names import Names
from finality.core.note_collections import Collection as NoteCollection
from finality.core.notes import Followed
from finality.host.active_site import ActiveSiteCheck
from finality.host.shared_notes_consumer import NotesHub
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.notes_topic import FollowedNotes
from finality.settings import Context

if TYPE_CHECKING:
    from finality.index.job_index import JobIndex


class Shared:
    """The job index, the notes consumer and the active-site check of one site.

    The host and each component that uses them call `retain` and `release`, and the last release closes them. A
    component that is built without a host therefore cleans up when it is closed. If `index_file` is None, a temporary
    file is used.

    Three attributes survive when a component is rebuilt. `kept` is described at `keep`. `sockets` holds the listening
    sockets by address, on which connections queue in the meantime. `renewed` holds when each receiver's settings last
    changed, in ms UTC.
    """

    def __init__(self, context: Context, site: str, index_file: Path | None = None) -> None:
        self.context = context
        self.site = site
        self._index_file = index_file
        self.index_path = ""  # The absolute path, once the index exists.
        self._folder: tempfile.TemporaryDirectory[str] | None = None
        self.kept: dict[str, object] = {}
        self.sockets: dict[tuple[str, int], socket.socket] = {}
        self.renewed: dict[str, int] = {}
        self._singletons: dict[type, object] = {}
        self._users = 0
        self._lock = threading.Lock()
        # Connecting can take seconds. Separate locks keep that from delaying the users of another resource.
        self._notes_lock = threading.Lock()
        self._active_lock = threading.Lock()
        self._index: JobIndex | None = None
        self._notes: NotesHub | None = None
        self._active: ActiveSiteCheck | None = None

    def index(self) -> JobIndex:
        """The job index."""
        from finality.index.job_index import JobIndex  # Engine components start without SQLite.

        with self._lock:
            if self._index is None:
                file = self._index_file
                if file is None and not self.context.index.url:
                    # The folder belongs to this object, so that the index survives a new login.
                    self._folder = self._folder or tempfile.TemporaryDirectory(prefix="finality-index-")
                    file = Path(self._folder.name) / "index.sqlite"
                self._index = JobIndex(self.context, self.site, file)
                self.index_path = str(file.absolute()) if file and not self._index.shared else ""
            return self._index

    @property
    def has_index(self) -> bool:
        """Whether another component of this process keeps the job index."""
        return self._index is not None

    def keep[T](self, component: str, read: Callable[[], T]) -> T:
        """Cache what a component has read from files. It changes only when a reload has validated new files."""
        if component not in self.kept:
            self.kept[component] = read()
        return cast(T, self.kept[component])

    def singleton[T](self, kind: type[T]) -> T:
        """The one instance of a feature's class that all components of the process share."""
        with self._lock:
            if kind not in self._singletons:
                self._singletons[kind] = kind()
            return cast(T, self._singletons[kind])

    def adopt(self, context: Context, kept: dict[str, object], receivers: Collection[str], reconnects: bool) -> None:
        """Switch to new settings. With `reconnects`, all components must be closed, and the resources are recreated."""
        self.context = context
        self.kept = kept
        self.renewed |= dict.fromkeys(receivers, time.time_ns() // 10**6)
        if reconnects:
            self._close_resources()

    def notes(self, kinds: Sequence[NoteCollection[Any]] = ()) -> Followed:
        """Open a view of the shared state in the notes topics, limited to `kinds` if given. The caller closes it.

        Raises `UsageError` or `DependencyError`.
        """
        with self._notes_lock:
            if self._notes is None:
                clusters = {name: KafkaSettings.of(row.kafka) for name, row in self.context.sites.items()}
                names = Names.of(self.context.namespace)
                self._notes = NotesHub(lambda notes: FollowedNotes(clusters, names, self.site, notes))
            hub = self._notes
        return hub.view(self.retain().release, kinds)

    def active_site(self) -> ActiveSiteCheck:
        """The check of which site is active. Raises `UsageError` or `DependencyError`."""
        with self._active_lock:
            self._active = self._active or ActiveSiteCheck(self.context, self.site)
            return self._active

    def topics_changed(self) -> None:
        """Make the job index check its topics soon, because the site has a new topic generation."""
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
            folder, sockets, self._folder, self.sockets = self._folder, self.sockets, None, {}
        self._close_resources()
        for listening in sockets.values():
            listening.close()
        if folder is not None:
            folder.cleanup()

    def _close_resources(self) -> None:
        with self._lock:
            resources = (self._index, self._notes, self._active)
            self._index = self._notes = self._active = None
        for resource in resources:
            if resource is not None:
                resource.close()
