"""The caller and the backend of a command that uses Kafka itself, with the credentials of its configuration."""

from __future__ import annotations

import getpass
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import cache, cached_property, partial
from pathlib import Path

import typer

from finality.api.backend.backend import Backend
from finality.api.backend.notes import DirectNoteStore
from finality.api.backend.runs import RunStore
from finality.api.caller_identity import Principal
from finality.api.operations.caller import Caller, ShowProgress
from finality.cli.context import context_of
from finality.cli.namespaces import tenants_of
from finality.cli.output import note, plain
from finality.cli.progress import Bar
from finality.cli.site_option import chosen_site
from finality.core.errors import DependencyError, FinalityError, UsageError
from finality.features.redaction.records import redacted_at
from finality.index.job_index import JobIndex
from finality.index.postgres.shared_index import SharedIndex
from finality.index.read_index import IndexReader, RemoteIndex
from finality.index.redacting_reader import RedactingReader
from finality.index.reuse_service_index import await_index, follows_log
from finality.site.audit.actor import actor
from finality.site.changes.process_reports import processes_of
from finality.site.open_site import OpenSite

_STALLED_S = 30.0


class DirectCaller(Caller):
    """The CLI user with direct access to Kafka. Only Kafka's permissions limit this caller."""

    def __init__(self) -> None:
        super().__init__(Principal(actor(), "admin", None), is_remote=False)

    def report(self, line: str) -> None:
        """Print the line at once."""
        note(plain(line))

    @contextmanager
    def progress(self, title: str) -> Iterator[ShowProgress]:
        """See `Caller`."""
        with Bar(title) as bar:
            yield bar.show

    def responsible(self, owner: str) -> str:
        """Return the given name, or else the current user."""
        try:
            return owner or getpass.getuser()
        except OSError, KeyError:
            raise UsageError("the current user is unknown; specify --owner") from None


class DirectBackend(Backend):
    """The backend of a command with direct access to Kafka.

    It reads the configuration on first use. `resources` closes the job index, if one is opened.
    """

    notes: DirectNoteStore

    def __init__(self, ctx: typer.Context, site: str, resources: ExitStack) -> None:
        super().__init__(cache(partial(context_of, ctx)), site)
        self._ctx = ctx
        self._tenant_of = tenants_of(ctx)
        self.notes = DirectNoteStore(self._settings, self.opened, note)
        self.runs = _LocalRunStore(self, resources)

    def tenant_of(self, namespace: str) -> str:
        """Return the tenant of a namespace.

        This needs no configuration, so that the errors in a file are reported first.
        """
        return self._tenant_of(namespace)

    @cached_property
    def _opened(self) -> OpenSite:
        return chosen_site(self._ctx, self._site)


class _LocalRunStore(RunStore):
    """A run store that uses the job index of a service on this machine, and builds a temporary index only
    when needed.
    """

    def __init__(self, backend: Backend, resources: ExitStack) -> None:
        super().__init__(backend.opened, backend.notes)
        self._resources = resources

    @cached_property
    def index(self) -> IndexReader:
        return self._resources.enter_context(_site_index(self._open_site()))

    def _current_index(self, limit_s: float) -> IndexReader | None:
        site = self._open_site()
        return self._resources.enter_context(_running_index(site, partial(await_index, site, limit_s=limit_s)))

    def _index_of_log(self) -> IndexReader | None:
        site = self._open_site()
        return self._resources.enter_context(_running_index(site, partial(follows_log, site)))


@contextmanager
def _running_index(site: OpenSite, is_usable: Callable[[IndexReader], bool]) -> Iterator[IndexReader | None]:
    """Yield the shared job index or a local service's, if one is usable, else None.

    Nothing is redacted.
    """
    try:
        places, _ = _places(site)
    except FinalityError:  # This machine may lack psycopg, or its user the permission to list the services.
        places = []
    for place in places:
        with closing(IndexReader(place)) as jobs:
            if is_usable(jobs):
                yield jobs
                return
    yield None


def _places(site: OpenSite) -> tuple[list[Path | RemoteIndex], list[str]]:
    """Return the locations of the site's job indexes, and the names of the services that keep their own index file."""
    if shared := SharedIndex.of(site.context, site.name):
        return [shared], []
    services = [row for row in processes_of(site, time.time_ns() // 10**6) if row.index and not site.is_mirrored]
    return [Path(row.index) for row in services], [row.process for row in services]


@contextmanager
def _site_index(site: OpenSite) -> Iterator[IndexReader]:
    """Yield an up-to-date job index: the shared one, a local service's, or else a temporary one built from the log."""
    hidden = redacted_at(site)
    places, services = _places(site)
    for place in places:
        with closing(IndexReader(place)) as jobs:
            with Bar("waiting for the job index") as bar:
                is_current = await_index(site, jobs, lambda missing: bar.show(0, f"{missing:,} records left"))
            if is_current:
                yield RedactingReader(jobs, lambda: hidden)
                return
    if places and not services:
        raise DependencyError(
            "the job index in PostgreSQL cannot be reached or is not being written; check index.url, PGPASSWORD and "
            "the indexers, or use --api"
        )
    if services:
        name = plain(services[0])
        note(f"the job index of {name} cannot be used from here; --api is faster, and may have older runs")
    with closing(JobIndex(site.context, site.name, None)) as index:
        with Bar("reading the certified log") as bar:
            records = 0
            advanced = time.monotonic()
            while index.jobs.catching_up:
                if count := index.step():
                    records += count
                    advanced = time.monotonic()
                elif time.monotonic() - advanced > _STALLED_S:
                    raise DependencyError(f"Kafka at site {site.name} stopped responding; check it, and retry")
                bar.show(records, f"{records:,} records")
        yield RedactingReader(index.jobs, lambda: hidden)
