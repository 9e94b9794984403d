"""Closes open jobs, and limits how many a tenant may have."""

from __future__ import annotations

from typing import Annotated, Any
from urllib.parse import unquote

import msgspec

from finality.api.operations.definition import Wait, operation
from finality.api.operations.scope import Scope
from finality.core.contracts.duration_spellings import parse_written_duration
from finality.core.errors import Rejected, UsageError
from finality.core.hashing import MAX_INT
from finality.core.job_key import check_tenant, job_key, partition_of
from finality.core.jobs.ageing.tenant_limits import share_of
from finality.core.results.open_jobs import OpenJob, close_batches, describe_job, silent_jobs
from finality.site.open_jobs.commands import close_batch, limits_of, require_version_3, set_limit
from finality.site.open_jobs.current_state import current_state
from finality.site.open_site import OpenSite

__all__ = ["ClosedJobs", "close_jobs", "list_job_limits", "set_job_limit"]

_OBSTACLES = {
    "ENDED": "its ending is known, so it will get its real outcome",
    "HELD": "it has held events, which may contain its ending; try again when they are released",
    "QUARANTINED": "it is quarantined; run 'finality jobs release' first",
}


class ClosedJobs(msgspec.Struct):
    """`closed` is None if the caller did not wait. `skipped` counts the jobs that cannot be closed."""

    jobs: list[dict[str, Any]]
    closed: int | None
    skipped: int
    notes: list[str]


@operation("/operations/jobs/close", "operator", is_heavy=True)
def close_jobs(
    scope: Scope, key: str = "", older_than: str = "", tenant: str = "", dry_run: bool = False, wait: Wait = 30
) -> ClosedJobs:
    """Closes one open job, or all of the caller's that have had no event for a duration."""
    if bool(key) == bool(older_than) or (key and tenant):
        raise UsageError("specify either a job key, or --older-than with an optional --tenant")
    if key:
        scope.require_job(key)
    if tenant:
        scope.require_tenant(unquote(tenant))
    duration, prefix = _duration(older_than) if older_than else 0, _tenant(tenant) + "/" if tenant else ""
    require_version_3(scope.site, "closing jobs")
    found = [_one_job(scope.site, key)] if key else _old_jobs(scope, duration, prefix)
    jobs = [job for job in found if not job.obstacle]
    closed = 0 if dry_run else _close(scope, jobs, wait)
    rows = [{"key": job.key, "phase": job.phase, "silent_seconds": job.silent // 10**9} for job in jobs]
    return ClosedJobs(rows, closed if wait or dry_run else None, len(found) - len(jobs), scope.messages)


@operation("/operations/jobs/limits", "reader")
def list_job_limits(scope: Scope, tenant: str = "") -> list[dict[str, Any]]:
    """Lists the tenants' limits on open jobs."""
    name = _tenant(tenant) if tenant else ""
    return [
        {"open_jobs": most, "per_partition": share_of(most, scope.site.genesis.partitions), "tenant": owner}
        for owner, most in limits_of(scope.site).items()
        if name in ("", owner) and scope.caller.sees(unquote(owner))
    ]


@operation("/operations/jobs/limit", "admin")
def set_job_limit(
    scope: Scope, tenant: str, open_jobs: Annotated[int, msgspec.Meta(ge=0, le=MAX_INT)], wait: Wait = 30
) -> None:
    """Sets a tenant's limit on open jobs, or removes it with 0. The token must be for all tenants."""
    scope.require_all_tenants("a limit on open jobs")
    name = _tenant(tenant)
    if open_jobs:
        check_tenant(unquote(tenant), "jobs limit")
    require_version_3(scope.site, "a limit on open jobs")
    set_limit(scope.site, name, open_jobs, wait)


def _close(scope: Scope, jobs: list[OpenJob], wait: float) -> int:
    closed = 0
    batches = list(close_batches(job.key for job in jobs))
    for number, batch in enumerate(batches, 1):
        closed += close_batch(scope.site, batch, wait)
        if len(batches) > 1:
            scope.report(f"sent command {number} of {len(batches)}")
    return closed


def _one_job(site: OpenSite, key: str) -> OpenJob:
    home = partition_of(key.encode(), site.genesis.partitions)  # unless its source keeps families of jobs together
    for partition in sorted(range(site.genesis.partitions), key=lambda number: number != home):
        state = current_state(site, partition)
        if key in state.tombstones:
            raise UsageError(f"job {key} already has its outcome; see 'finality jobs show {key}'")
        if key in state.jobs:
            job = describe_job(state, state.jobs[key])
            if job.obstacle:
                raise UsageError(f"job {key} cannot be closed: {_OBSTACLES[job.obstacle]}")
            return job
    raise UsageError(f"no open job has the key {key}; 'finality jobs list --outcome OPEN' shows the open jobs")


def _old_jobs(scope: Scope, duration: int, prefix: str) -> list[OpenJob]:
    site = scope.site
    found: list[OpenJob] = []
    for partition in range(site.genesis.partitions):
        scope.report(f"reading partition {partition + 1} of {site.genesis.partitions}")
        found += [job for job in silent_jobs(current_state(site, partition), duration) if job.key.startswith(prefix)]
    return sorted(job for job in found if scope.sees_job(job.key))


def _duration(text: str) -> int:
    try:
        return parse_written_duration(text)
    except ValueError:
        raise UsageError(f"--older-than {text!r} is not a valid duration; use a value such as 12h or 7d") from None


def _tenant(name: str) -> str:
    """A tenant's name as job keys spell it. It may be typed plain or percent-encoded."""
    try:
        return job_key("-", "-", "-", "-", unquote(name)).rpartition("/")[2]
    except Rejected as refusal:
        raise UsageError(f"{name[:80]!r} is not a valid tenant: {refusal.detail}") from None
