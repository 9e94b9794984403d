"""Shows, sets and tests alert destinations.

If `tenant` is empty, the one tenant that has the series or contract is used.
"""

from __future__ import annotations

from finality.api.backend.backend import Backend
from finality.api.declarations import destinations as declared
from finality.api.operations.caller import Caller, implements
from finality.api.operations.series import EDITING, current_overview, editor_for, subject_of
from finality.api.operations.versions import require_version, version_of
from finality.features.alerts import try_destination as testing
from finality.features.alerts.tenant_receivers import destination_problems
from finality.features.series.destinations import Subject, allowed, chosen, parse_destination
from finality.features.series.documents import Destination, Destinations, DestinationTest
from finality.features.series.overview import Overview


@implements(declared.show_destinations)
def show_destinations(
    caller: Caller, backend: Backend, tenant: str, series: str = "", contract: str = ""
) -> Destinations:
    """Return the destinations of a series, including those of its contract, or only those of a contract."""
    overview = current_overview(backend)
    return _listing(backend, overview, subject_of(caller, overview, tenant, series, contract))


@implements(declared.set_destinations)
def set_destinations(
    caller: Caller,
    backend: Backend,
    tenant: str,
    notify: list[str],
    series: str = "",
    contract: str = "",
    reason: str = "",
    if_version: str | None = None,
) -> Destinations:
    """Replace the destinations of a series or of a contract."""
    overview = current_overview(backend)
    subject = subject_of(caller, overview, tenant, series, contract)
    with EDITING:
        current = version_of(chosen(overview.registry.notes, subject, backend.now_ns()))
        require_version(if_version, current, "someone has changed these destinations since you read them")
        editor_for(backend, reason).notify(subject, notify, backend.settings.alerts.receivers)
    return _listing(backend, overview, subject)


@implements(declared.try_destination)
def try_destination(caller: Caller, backend: Backend, tenant: str, destination: str) -> DestinationTest:
    """Send a test message to a destination, whether or not it has been set."""
    own = caller.tenant(tenant)
    notes = backend.notes
    return testing.try_destination(
        backend.settings.alerts, own, parse_destination(destination), notes.records, notes.write, backend.now_ns()
    )


def _listing(backend: Backend, overview: Overview, subject: Subject) -> Destinations:
    receivers = backend.settings.alerts.receivers
    notes = overview.registry.notes
    now = backend.now_ns()
    tenant = subject.tenant
    subjects = [subject]
    if subject.kind == "series":
        row = overview.find(tenant, subject.name)
        contract = overview.contract_of_row(tenant, subject.name, row)
        subjects += [Subject(tenant, "contract", contract.name)] if contract else []
    applied = overview.contracts.get((tenant, subject.name)) if subject.kind == "contract" else None
    names = overview.series_under(applied) if applied else []
    found = [(one, destination) for one in subjects for destination in chosen(notes, one, now)]
    problems = destination_problems(receivers, tenant, [destination for _, destination in found], notes, now)
    return Destinations(
        tenant=tenant,
        destinations=[
            Destination(destination, one.name if one.kind == "contract" else "", problems[destination])
            for one, destination in found
        ],
        allowed_channels=allowed(receivers, tenant, "slack"),
        allowed_domains=allowed(receivers, tenant, "email"),
        of_series={name: list(own) for name in names if (own := chosen(notes, Subject(tenant, "series", name), now))},
        version=version_of(chosen(notes, subject, now)),
    )
