"""The operations that manage series and excuse runs. An empty tenant means the only one that has the series."""

from __future__ import annotations

import time
from collections.abc import Callable
from threading import Lock

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.core.errors import NotFound, UsageError
from finality.core.job_key import is_job_key, parse_job_key
from finality.features.series.documents import Excused, SeriesSettings, excuse_document
from finality.features.series.editor import Editor
from finality.features.series.overview import Overview
from finality.features.series.records import EXCUSES
from finality.features.series.registry import Registry

__all__ = [
    "excuse_job",
    "overview_of",
    "pause_series",
    "resume_series",
    "retire_series",
    "set_series",
    "share_series",
    "show_series",
    "unshare_series",
    "withdraw_excuse",
]

_MAX_NAME = 512
_editing = Lock()  # A change reads a note and writes it back.


@operation("/series/show", "reader")
def show_series(scope: Scope, tenant: str, name: str) -> SeriesSettings:
    """Returns the settings and the state of a series, even if it has not run yet."""
    overview = overview_of(scope)
    return overview.settings(_tenant_of(scope, overview, tenant, name), name)


@operation("/series/settings", "operator")
def set_series(
    scope: Scope,
    tenant: str,
    name: str,
    *,
    owner: str | None = None,
    description: str | None = None,
    runbook: str | None = None,
    severity: str | None = None,
    labels: dict[str, str] | None = None,
    reason: str = "",
) -> SeriesSettings:
    """Sets fields and labels of a series. An omitted one stays as it is, and an empty one is cleared."""
    given = {"owner": owner, "description": description, "runbook": runbook, "severity": severity}
    fields = {field: text for field, text in given.items() if text is not None}
    return _edit(scope, tenant, name, reason, lambda editor, own: editor.describe(own, name, fields, labels or {}))


@operation("/series/pause", "operator")
def pause_series(scope: Scope, tenant: str, name: str, duration: str, reason: str = "") -> SeriesSettings:
    """Expects no runs of a series for a duration such as 3d, and closes its alerts about missed runs."""
    return _edit(scope, tenant, name, reason, lambda editor, own: editor.pause(own, name, duration))


@operation("/series/resume", "operator")
def resume_series(scope: Scope, tenant: str, name: str, reason: str = "") -> SeriesSettings:
    """Ends the pause or the retirement of a series."""
    return _edit(scope, tenant, name, reason, lambda editor, own: editor.resume(own, name))


@operation("/series/retire", "operator")
def retire_series(scope: Scope, tenant: str, name: str, reason: str) -> SeriesSettings:
    """Closes the alerts of a series, and removes it from the overview until it runs again."""
    return _edit(scope, tenant, name, reason, lambda editor, own: editor.retire(own, name))


@operation("/series/share", "admin")
def share_series(scope: Scope, tenant: str, name: str, tenants: list[str], reason: str = "") -> SeriesSettings:
    """Lets other tenants see the status of a series and require it in `after`."""
    return _edit(scope, tenant, name, reason, lambda editor, own: editor.share(own, name, added=tenants))


@operation("/series/unshare", "admin")
def unshare_series(scope: Scope, tenant: str, name: str, tenants: list[str], reason: str = "") -> SeriesSettings:
    """Stops sharing a series with these tenants."""
    return _edit(scope, tenant, name, reason, lambda editor, own: editor.share(own, name, removed=tenants))


@operation("/excuses", "operator")
def excuse_job(scope: Scope, job: str, reason: str) -> Excused:
    """Excuses a run that missed its contract. Its alert closes, and its outcome stays as it is."""
    if not _is_visible(scope, job) or (row := scope.jobs.job(job)) is None:
        raise NotFound("no job has this key; run 'finality jobs list' to list the jobs")
    return excuse_document(job, _editor(scope, reason).excuse(row.said))


@operation("/excuses/withdraw", "operator")
def withdraw_excuse(scope: Scope, job: str, reason: str = "") -> Excused:
    """Removes the excuse of a run and returns it. An alert that it has closed stays closed."""
    if not _is_visible(scope, job) or (excuse := EXCUSES.get(scope.notes, job, time.time_ns())) is None:
        raise NotFound("no excused job has this key")
    _editor(scope, reason).withdraw_excuse(job)
    return excuse_document(job, excuse)


def overview_of(scope: Scope) -> Overview:
    """The series of all tenants."""
    return Overview(scope.jobs, Registry(scope.notes, time.time_ns), scope.recent_contracts())


def _editor(scope: Scope, reason: str) -> Editor:
    return Editor(Registry(scope.notes, time.time_ns), scope.jobs, reason, scope.write)


def _edit(scope: Scope, tenant: str, name: str, reason: str, change: Callable[[Editor, str], None]) -> SeriesSettings:
    overview = overview_of(scope)
    tenant = _tenant_of(scope, overview, tenant, name)
    with _editing:
        change(_editor(scope, reason), tenant)
    return overview.settings(tenant, name)


def _tenant_of(scope: Scope, overview: Overview, tenant: str, name: str) -> str:
    if not 0 < len(name) <= _MAX_NAME or name.encode(errors="replace").decode() != name:
        raise UsageError(f"the name of a series must be UTF-8 text of 1 to {_MAX_NAME} characters")
    found = sorted(one for one in overview.tenants_of(name) if scope.caller.sees(one) and tenant in ("", one))
    if len(found) > 1:
        raise UsageError(f"the tenants {', '.join(found[:5])} each have this series; choose one with --tenant")
    if not found:
        where = f" in tenant {tenant[:80]!r}" if tenant else ""
        raise NotFound(f"there is no series {name[:80]!r}{where}; run 'finality series list' to list them")
    return found[0]


def _is_visible(scope: Scope, job: str) -> bool:
    return is_job_key(job) and scope.caller.sees(parse_job_key(job).tenant)
