"""The job index of a command that has direct access to a site."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

from finality.cli.output import note, plain
from finality.cli.progress import Bar
from finality.core.errors import DependencyError, FinalityError
from finality.features.redaction.records import redacted_at
from finality.index.job_index import JobIndex
from finality.index.postgres.shared_index import SharedIndex
from finality.index.read_index import IndexReader, RemoteIndex
from finality.index.redacting_reader import RedactingReader
from finality.index.reuse_service_index import await_index
from finality.site.changes.process_reports import processes_of
from finality.site.open_site import OpenSite

__all__ = ["running_index", "site_index"]

_STALLED_S = 30.0


@contextmanager
def running_index(site: OpenSite, limit_s: float) -> Iterator[IndexReader | None]:
    """Yield the shared job index or a local service's, if it catches up within `limit_s`, else None.

    Nothing is redacted.
    """
    try:
        places, _ = _places(site)
    except FinalityError:  # This machine may lack psycopg, or its user the permission to list the services.
        places = []
    for place in places:
        with closing(IndexReader(place)) as jobs:
            if await_index(site, jobs, limit_s=limit_s):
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
def site_index(site: OpenSite) -> Iterator[IndexReader]:
    """Yield an up-to-date job index: the shared one, a local service's, or else a temporary one built from the log."""
    hidden, (places, services) = redacted_at(site), _places(site)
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
            records, advanced = 0, time.monotonic()
            while index.jobs.catching_up:
                if count := index.step():
                    records, advanced = records + count, time.monotonic()
                elif time.monotonic() - advanced > _STALLED_S:
                    raise DependencyError(f"Kafka at site {site.name} stopped responding; check it, and retry")
                bar.show(records, f"{records:,} records")
        yield RedactingReader(index.jobs, lambda: hidden)
