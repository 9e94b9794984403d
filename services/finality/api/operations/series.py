"""Lists and manages series, and excuses runs. If `tenant` is empty, the one tenant that has the series is used."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from threading import Lock

import msgspec

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.declarations import series as declared
from finality.api.documents import SeriesPage
from finality.api.http.series_responses import series_page
from finality.api.operations.caller import Caller, implements, requires
from finality.api.operations.contract_pauses import remove_pause, require_removable_pause
from finality.core.contracts.contract_set import ContractSet
from finality.core.errors import DependencyError, NotFound, UsageError
from finality.core.job_key import is_job_key, parse_job_key
from finality.features.alerts.audience import audience_of
from finality.features.forecast.provisional_successes import ProvisionalSuccesses
from finality.features.self_monitoring.monitor_liveness import has_receivers
from finality.features.series.contract_pauses import paused_since
from finality.features.series.destinations import DESTINATIONS, Subject, parse_destinations
from finality.features.series.documents import AudienceWarning, Excused, SeriesSettings, SharedSeries, excuse_document
from finality.features.series.editor import Editor
from finality.features.series.overview import Overview, Selection
from finality.features.series.profile import Routing
from finality.features.series.records import EXCUSES
from finality.index.find_series import SeriesQuery
from finality.index.run_jobs import jobs_of_run

_CONTRACTS_WAIT_S = 0.5  # A list of series does not wait longer for the schedules in the contracts.
_MAX_NAME = 512
_NAMED_IN_WARNING = 3
EDITING = Lock()  # A change reads a note and writes it back.


def recent_overview(backend: Backend, provisional: bool = False) -> Overview:
    """Return the series of all tenants for a list. They lack their schedules if the contracts cannot be read.

    With `provisional`, a run that only waits for the confirmation of its success counts as succeeded.
    """
    index = backend.runs.index
    try:
        contracts = backend.contracts.as_set(Freshness.RECENT, _CONTRACTS_WAIT_S)
    except DependencyError:
        return Overview(index, backend.notes.series, ContractSet({}))
    is_success = ProvisionalSuccesses(index, contracts, backend.now_ns()) if provisional else None
    return Overview(index, backend.notes.series, contracts, _audience_test(backend), is_success)


@requires("reader")
def list_series(
    caller: Caller,
    backend: Backend,
    limit: int,
    offset: int = 0,
    *,
    tenant: str = "",
    status: str = "",
    text: str = "",
    owner: str = "",
    labels: dict[str, str] | None = None,
    retired: bool = False,
    provisional: bool = False,
) -> SeriesPage:
    """Return one page of the caller's series, most urgent first."""
    query = SeriesQuery(caller.tenants, tenant, status=status, text=text)
    overview = recent_overview(backend, provisional)
    return series_page(overview, query, Selection(owner, labels or {}, retired), limit, offset)


@requires("reader")
def list_shared_series(caller: Caller, backend: Backend) -> list[SharedSeries]:
    """Return the series that other tenants share with the caller's, each with only its status."""
    return recent_overview(backend).shared(caller.tenants)


@implements(declared.show_series)
def show_series(caller: Caller, backend: Backend, tenant: str, name: str) -> SeriesSettings:
    """Return the settings and the state of a series, even if it has not run yet."""
    overview = current_overview(backend)
    return _settings(overview, find_series(caller, overview, tenant, name), name)


@implements(declared.set_series)
def set_series(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    *,
    owner: str | None = None,
    description: str | None = None,
    runbook: str | None = None,
    severity: str | None = None,
    labels: dict[str, str] | None = None,
    notify: list[str] | None = None,
    reason: str = "",
) -> SeriesSettings:
    """Set fields, labels and destinations of a series. An omitted one stays as it is, and an empty one is cleared."""
    given = {"owner": owner, "description": description, "runbook": runbook, "severity": severity}
    fields = {field: text for field, text in given.items() if text is not None}

    def change(editor: Editor, own: tuple[str, str]) -> None:
        if notify is not None:
            editor.described(*own, fields, labels or {})  # An invalid field must leave the destinations unchanged.
            editor.notify(Subject(own[0], "series", own[1]), notify, backend.settings.alerts.receivers)
        editor.describe(*own, fields, labels or {})

    return _edit(caller, backend, tenant, name, reason, change)


@implements(declared.check_audience)
def check_audience(
    caller: Caller,
    backend: Backend,
    tenant: str,
    series: str = "",
    contract: str = "",
    *,
    owner: str | None = None,
    labels: dict[str, str] | None = None,
    notify: list[str] | None = None,
) -> AudienceWarning:
    """Warn if `set_series` or `set_destinations` with these values would leave a series that notifies no one."""
    overview = current_overview(backend)
    subject = subject_of(caller, overview, tenant, series, contract)
    tenant = subject.tenant
    destinations = {} if notify is None else {subject: parse_destinations(notify)}
    settings = None
    if series:
        series = subject.name
        fields = {} if owner is None else {"owner": owner}
        settings = editor_for(backend, "").described(tenant, series, fields, labels or {})
        names = [series]
    else:
        applied = overview.contracts.get((tenant, contract))
        names = overview.series_under(applied) if applied else []
    unheard = []
    is_caused = False
    for name in names:
        row = overview.find(tenant, name)
        if overview.notifies_no_one(overview.routing(tenant, name, row, settings=settings, destinations=destinations)):
            unheard.append(name)
            is_caused = is_caused or not overview.notifies_no_one(overview.routing(tenant, name, row))
    return AudienceWarning(audience_warning(unheard), is_caused)


@implements(declared.pause_series)
def pause_series(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    duration: str,
    reason: str = "",
    *,
    every: str = "",
    zone: str = "",
) -> SeriesSettings:
    """Expect no runs of a series for a duration such as 3d, once or repeatedly, and close its alerts about those."""
    return _edit(caller, backend, tenant, name, reason, lambda editor, own: editor.pause(*own, duration, every, zone))


@implements(declared.resume_series)
def resume_series(
    caller: Caller, backend: Backend, tenant: str, name: str, reason: str = "", *, repeating: bool = False
) -> SeriesSettings:
    """End the pause or the retirement of a series, including a pause in its contract, or its repeating pause."""
    if repeating:
        return _edit(caller, backend, tenant, name, reason, lambda editor, own: editor.set_repeating_pause(*own, None))
    overview = current_overview(backend)
    series = find_series(caller, overview, tenant, name)
    editor = editor_for(backend, reason)
    contract = overview.contract_of_row(*series, overview.find(*series))
    with EDITING:
        editor.resume(*series)
    warning = ""
    if contract is not None and paused_since(contract, backend.now_ns()) is not None:
        require_removable_pause(backend, contract, series[1])
        warning = remove_pause(caller, backend, contract)
        backend.contracts.expire()
    settings = _settings(current_overview(backend), series, name)
    settings.warning = warning or msgspec.UNSET
    return settings


@implements(declared.retire_series)
def retire_series(
    caller: Caller, backend: Backend, tenant: str, name: str, reason: str, *, labels: dict[str, str] | None = None
) -> SeriesSettings:
    """Close the alerts of a series or of its member with these labels, and expect no runs until it runs again."""
    if labels:
        return _edit(caller, backend, tenant, name, reason, lambda editor, own: editor.retire_member(*own, labels))
    return _edit(caller, backend, tenant, name, reason, lambda editor, own: editor.retire(*own))


@implements(declared.share_series)
def share_series(
    caller: Caller, backend: Backend, tenant: str, name: str, tenants: list[str], reason: str = ""
) -> SeriesSettings:
    """Let other tenants see the status of a series and require it in `after`."""
    return _edit(caller, backend, tenant, name, reason, lambda editor, own: editor.share(*own, added=tenants))


@implements(declared.unshare_series)
def unshare_series(
    caller: Caller, backend: Backend, tenant: str, name: str, tenants: list[str], reason: str = ""
) -> SeriesSettings:
    """Stop sharing a series with these tenants."""
    return _edit(caller, backend, tenant, name, reason, lambda editor, own: editor.share(*own, removed=tenants))


@implements(declared.excuse_job)
def excuse_job(caller: Caller, backend: Backend, job: str, reason: str) -> Excused:
    """Excuse a run that missed its contract. Its alert closes, and its outcome stays as it is."""
    if not _is_visible(caller, job) or (row := backend.runs.complete_index().job(job)) is None:
        raise NotFound("no job has this key; run 'finality jobs list' to list the jobs")
    return excuse_document(job, editor_for(backend, reason).excuse(row.run))


@implements(declared.withdraw_excuse)
def withdraw_excuse(caller: Caller, backend: Backend, job: str, reason: str = "") -> Excused:
    """Remove the excuse of a run and return it. An alert that it has closed stays closed."""
    excuses = EXCUSES.view(backend.notes.records, backend.now_ns())
    keys = [job] if _is_visible(caller, job) else []
    if keys and job not in excuses:  # The run may have been excused under another of its keys.
        keys = backend.runs.complete_index().ask(jobs_of_run, job).keys
    found = {key: excuses[key] for key in keys if key in excuses and _is_visible(caller, key)}
    if not found:
        raise NotFound("no excused job has this key")
    for key in found:
        editor_for(backend, reason).withdraw_excuse(key)
    return excuse_document(*found.popitem())


def current_overview(backend: Backend) -> Overview:
    """Return all tenants' series from a fully caught-up index, with every earlier change of a contract or a setting.

    Raises `DependencyError`.
    """
    index = backend.runs.complete_index()
    contracts = read_latest_changes(backend)
    return Overview(index, backend.notes.series, contracts, _audience_test(backend))


def read_latest_changes(backend: Backend) -> ContractSet:
    """Update the API's copies of the notes and the contracts, which a command may have just changed in Kafka."""
    backend.notes.read(Freshness.LATEST)
    return backend.contracts.as_set(Freshness.LATEST)


def audience_warning(names: Sequence[str]) -> str:
    """Return the warning that these series would notify no one after a change, or "" if there are none."""
    shown = ", ".join(repr(name[:80]) for name in names[:_NAMED_IN_WARNING])
    more = f" and {len(names) - _NAMED_IN_WARNING:,} more" if len(names) > _NAMED_IN_WARNING else ""
    return shown and f"no receiver or destination would be notified when the series {shown}{more} failed"


def _audience_test(backend: Backend) -> Callable[[Routing], bool]:
    """Return the test for series that notify no one. If only the validator has receivers, the answer is unknown."""
    options = backend.settings.alerts
    if not options.receivers and has_receivers(options, backend.notes.records, backend.now_ns()):
        return lambda routing: False
    return lambda routing: not audience_of(options.receivers, routing)


def editor_for(backend: Backend, reason: str) -> Editor:
    """Return an editor that records this reason in the audit trail."""
    return Editor(backend.notes.series, backend.runs.complete_index(), reason, backend.notes.write)


def _edit(
    caller: Caller,
    backend: Backend,
    tenant: str,
    name: str,
    reason: str,
    change: Callable[[Editor, tuple[str, str]], None],
) -> SeriesSettings:
    overview = current_overview(backend)
    series = find_series(caller, overview, tenant, name)
    with EDITING:
        change(editor_for(backend, reason), series)
    return _settings(overview, series, name)


def _settings(overview: Overview, series: tuple[str, str], requested: str) -> SeriesSettings:
    settings = overview.settings(*series)
    if requested != settings.name:
        settings.renamed_to = settings.name
    return settings


def find_series(caller: Caller, overview: Overview, tenant: str, name: str) -> tuple[str, str]:
    """Return the tenant and the current name of the caller's series that has or had this name."""
    tenant = series_tenant(caller, overview, tenant, name)
    return tenant, overview.registry.aliases.current(tenant, name)


def series_tenant(caller: Caller, overview: Overview, tenant: str, name: str) -> str:
    """Return the caller's one tenant that has this series. Raises `UsageError`."""
    if not 0 < len(name) <= _MAX_NAME or name.encode(errors="replace").decode() != name:
        raise UsageError(f"the name of a series must be UTF-8 text of 1 to {_MAX_NAME} characters")
    found = sorted(one for one in overview.tenants_of(name) if caller.sees(one) and tenant in ("", one))
    if len(found) > 1:
        raise UsageError(f"the tenants {', '.join(found[:5])} each have this series; choose one with --tenant")
    if not found:
        where = f" in tenant {tenant[:80]!r}" if tenant else ""
        raise NotFound(f"there is no series {name[:80]!r}{where}; run 'finality series list' to list them")
    return found[0]


def subject_of(caller: Caller, overview: Overview, tenant: str, series: str, contract: str) -> Subject:
    """Return the caller's one series or contract with the given name. Raises `UsageError`."""
    if bool(series) == bool(contract):
        raise UsageError("name either a series or a contract")
    if series:
        tenant, series = find_series(caller, overview, tenant, series)
        return Subject(tenant, "series", series)
    registry = overview.registry
    tenants = {owner for owner, name in overview.contracts if name == contract}
    for ident, choice in DESTINATIONS.all(registry.notes, registry.now_ns()).items():
        if ident == Subject(choice.tenant, "contract", contract).ident:  # The contract may have been removed.
            tenants.add(choice.tenant)
    found = sorted(one for one in tenants if caller.sees(one) and tenant in ("", one))
    if len(found) > 1:
        raise UsageError(f"the tenants {', '.join(found[:5])} each have this contract; choose one with --tenant")
    if not found:
        raise NotFound(f"there is no contract {contract[:80]!r}; run 'finality contracts list' to list them")
    return Subject(found[0], "contract", contract)


def _is_visible(caller: Caller, job: str) -> bool:
    return is_job_key(job) and caller.sees(parse_job_key(job).tenant)
