"""Yields new outcomes for `finality jobs list --follow`."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing
from math import inf

from msgspec.structs import replace

from finality.api.declarations import jobs as operations
from finality.api.declarations.jobs import JobSelection, ListedJob
from finality.cli.target import Target
from finality.core.errors import UsageError
from finality.core.results.job_filter import OPEN, find_jobs
from finality.runtime.run_loop import patiently
from finality.runtime.service_log import SERVICE_LOG, tell_troubles


def follow_jobs(target: Target, selection: JobSelection, limit: int) -> Iterator[ListedJob]:
    """Yield up to `limit` jobs that have ended, and then each job as it gets an outcome."""
    if selection.outcome.upper() == OPEN:
        raise UsageError("--follow shows new outcomes, and open jobs have none; omit --follow or --outcome OPEN")
    return (_follow_api if target.client else _follow_log)(target, selection, limit)


def _follow_api(target: Target, selection: JobSelection, limit: int) -> Iterator[ListedJob]:
    found = target.run(operations.list_jobs_by_key, selection, limit, ended_only=True)

    def poll() -> operations.JobListing:
        return target.run(operations.list_new_outcomes, replace(selection, since=0), found.position)

    while True:
        yield from found.jobs
        position = found.position
        found = patiently(poll, SERVICE_LOG, inf)
        SERVICE_LOG.look()
        if found.position == position:
            time.sleep(1)


def _follow_log(target: Target, selection: JobSelection, limit: int) -> Iterator[ListedJob]:
    """Follow the certified log directly, which needs Kafka access but no job index."""
    from finality.api.operations.jobs import job_document
    from finality.site.jobs import JobFeed, latest_entries

    wanted = selection.compiled()
    coming = replace(selection, since=0).compiled()
    site = target.backend.opened()
    latest = latest_entries(site)
    ended = [job for job in find_jobs(latest.jobs, wanted) if job.word.outcome]
    yield from map(job_document, ended[: limit or None])
    feed = target.resources.enter_context(closing(JobFeed(site, latest)))
    tell_troubles("kafka_away", site.name, feed.reader)
    while True:
        for job in patiently(lambda: feed.poll(0.5), SERVICE_LOG, inf):
            if job.word.outcome and coming.takes(job.key, job.word):
                yield job_document(job)
        SERVICE_LOG.look()
