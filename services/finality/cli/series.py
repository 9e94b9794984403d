"""`finality series`: recurring jobs and their status."""

from __future__ import annotations

import shlex
import sys
from itertools import chain, islice
from typing import Annotated, Any, get_args

import msgspec
import typer

from finality.api.declarations import series as operations
from finality.api.declarations import series_lifecycle as lifecycle
from finality.api.documents import Series, SeriesPage
from finality.api.documents.series import AwaitedSeries, SeriesStatus
from finality.cli.audience import check_audience, warn
from finality.cli.destinations import Notify, show_destinations
from finality.cli.output import AsJson, note, plain, show_json, show_table
from finality.cli.series_monitor import monitor
from finality.cli.target import Target, routed, with_target
from finality.client import Finality
from finality.core.contracts.descriptive_fields import PROFILE_FIELDS
from finality.core.contracts.quantity import format_duration
from finality.core.error_line import error_line
from finality.core.errors import Failed, UsageError
from finality.features.series.documents import SeriesBreak, SeriesChanges, SeriesSettings, SharedSeries
from finality.features.series.profile import parse_labels

app = typer.Typer(no_args_is_help=True, help="List, monitor, describe, pause, rename, retire and share recurring jobs.")

_STATUSES = get_args(SeriesStatus)
_MAX_LISTED = 1_000_000  # series
_NO_ONE = "notifies no one"
_COLUMNS = ("series", "tenant", "status", "last run (UTC)", "success", "typical", "next run (UTC)", "message")
_Name = Annotated[str, typer.Argument(help="Exact name of the series.")]
_Tenant = Annotated[str, typer.Option(help="Tenant of the series. Default: the only one that has it.")]
_Reason = Annotated[str, typer.Option(help="The reason, for the audit trail.")]
_Others = Annotated[list[str], typer.Option("--with", help="Name of the other tenant. Repeatable.")]


@app.command("list")
@with_target()
def list_series(
    target: Target,
    text: Annotated[str, typer.Argument(help="Only series whose name contains this text.")] = "",
    *,
    tenant: Annotated[str, typer.Option(help="Only series of this tenant.")] = "",
    status: Annotated[str, typer.Option(help="Only this status: failing, late, running or ok.")] = "",
    limit: Annotated[int, typer.Option(help="Maximum number to show; 0 = all.", min=0, max=_MAX_LISTED)] = 50,
    owner: Annotated[str, typer.Option(help="Only series with this owner.")] = "",
    label: Annotated[
        list[str] | None, typer.Option(help="Only series with this label, as name=value. Repeatable.")
    ] = None,
    retired: Annotated[bool, typer.Option("--retired", help="List the retired series instead of the others.")] = False,
    as_json: AsJson = False,
) -> None:
    """List series, failing first, with their last run, success rate, typical duration and next run.

    The figures cover the last 30 runs. A next run marked ~ is estimated from earlier runs.

    Example: finality series list billing --status failing
    """
    if status not in ("", *_STATUSES):
        raise UsageError(f"--status {status!r} is not a valid status; use one of {', '.join(_STATUSES)}")
    most = limit or _MAX_LISTED
    labels = parse_labels(label or ())
    page = target.run(
        _list_series, most + 1, tenant=tenant, status=status, text=text, owner=owner, labels=labels, retired=retired
    )
    found = page.series
    if as_json:
        show_json({"series": found[:most], "more": len(found) > most, "awaited": page.awaited})
        return
    show_table(_COLUMNS, [*map(_row, found[:most]), *map(_awaited_row, page.awaited)])
    if len(found) > most:
        note(f"showing the first {most}; --limit 0 shows all")
    if any(row.notifies_no_one for rows in (found[:most], page.awaited) for row in rows):
        note(f"a series that {_NO_ONE} needs a receiver, or a destination from 'finality series set NAME --notify'")
    if not found and not page.awaited:
        note("no series matches; 'finality jobs list' also shows jobs that have no name or series")


@app.command()
@with_target()
def show(target: Target, name: _Name, tenant: _Tenant = "", as_json: AsJson = False) -> None:
    """Show a series' owner, runbook, labels and destinations, and whether it is paused, retired or shared.

    Example: finality series show billing.export
    """
    series = target.run(operations.show_series, tenant, name)
    _show(series, as_json)
    if not as_json:
        show_destinations(target, series)


app.command()(monitor)


@app.command("set")
@with_target()
def set_series(
    target: Target,
    name: _Name,
    *,
    tenant: _Tenant = "",
    owner: Annotated[str | None, typer.Option(help="The responsible team or person.")] = None,
    description: Annotated[str | None, typer.Option(help="What the job does.")] = None,
    runbook: Annotated[str | None, typer.Option(help="An http or https link to the instructions.")] = None,
    severity: Annotated[str | None, typer.Option(help="One of critical, error, warning and info.")] = None,
    label: Annotated[list[str] | None, typer.Option(help="A label, as name=value. Repeatable.")] = None,
    notify: Notify = None,
    reason: _Reason = "",
    as_json: AsJson = False,
) -> None:
    """Set a series' owner, description, runbook, severity, labels or destinations.

    These values replace those of the contract and the runs. An empty value clears one again. Destinations get
    the series' alerts in addition to the matching receivers and to the destinations of its contract.

    Example: finality series set billing.export --owner payments --notify '#data-oncall' --notify data@example.com
    """
    fields = {"owner": owner, "description": description, "runbook": runbook, "severity": severity}
    if not (label or notify) and all(text is None for text in fields.values()):
        raise UsageError(
            "there is nothing to set; use --owner, --description, --runbook, --severity, --label or --notify"
        )
    labels = parse_labels(label or ())
    check_audience(target, tenant, series=name, owner=owner, labels=labels, notify=notify or None)
    changed = target.run(
        operations.set_series, tenant, name, labels=labels, notify=notify or None, reason=reason, **fields
    )
    _show(changed, as_json)


@app.command()
@with_target()
def pause(
    target: Target,
    name: _Name,
    duration: Annotated[str, typer.Option("--for", help="How long the pause lasts, from 1m to 366d.")],
    *,
    every: Annotated[str, typer.Option(help="Repeat at 'Sat 22:00', 'Mon-Fri 18:30', or daily at '22:00'.")] = "",
    zone: Annotated[str, typer.Option(help="Time zone of --every, such as Europe/Zurich. Default: UTC.")] = "",
    tenant: _Tenant = "",
    reason: _Reason = "",
    as_json: AsJson = False,
) -> None:
    """Expect no runs of a series for a while, or in a repeating window. A run that fails still alerts.

    A series has at most one repeating pause, so a new one replaces it.

    Example: finality series pause billing.export --every "Sat 22:00" --for 3h --reason "database maintenance"
    """
    _show(target.run(operations.pause_series, tenant, name, duration, reason, every=every, zone=zone), as_json)


@app.command()
@with_target()
def resume(
    target: Target,
    name: _Name,
    tenant: _Tenant = "",
    reason: _Reason = "",
    as_json: AsJson = False,
    repeating: Annotated[bool, typer.Option("--repeating", help="Remove the repeating pause instead.")] = False,
) -> None:
    """End the pause or the retirement of a series, so that its next run is expected.

    It also removes a pause without an end from the series' own contract. Applying the contract's file restores that.

    Example: finality series resume billing.export
    """
    series = target.run(operations.resume_series, tenant, name, reason, repeating=repeating)
    _show(series, as_json)
    if series.warning:
        note(plain(f"warning: {series.warning}"))
    if series.repeating_pause:
        note("the repeating pause stays; add --repeating to remove it")


@app.command()
@with_target()
def retire(
    target: Target,
    name: _Name,
    reason: _Reason,
    tenant: _Tenant = "",
    as_json: AsJson = False,
    label: Annotated[
        list[str] | None, typer.Option(help="Only the member with this label, such as host=db1. Repeatable.")
    ] = None,
) -> None:
    """Close a series' alerts and remove it from the overview. Its history stays, and a new run brings it back.

    With --label, only one member is retired, and the others are still monitored.

    Example: finality series retire billing.export --tenant acme --reason "replaced by billing.sync"
    """
    _show(target.run(operations.retire_series, tenant, name, reason, labels=parse_labels(label or ()) or None), as_json)


@app.command()
@with_target()
def rename(
    target: Target,
    name: Annotated[str, typer.Argument(metavar="OLD", help="The series' name so far.")],
    new_name: Annotated[str, typer.Argument(metavar="NEW", help="The name under which the job now reports.")],
    tenant: _Tenant = "",
    reason: _Reason = "",
    undo: Annotated[bool, typer.Option("--undo", help="Revert this rename, which frees the old name.")] = False,
    as_json: AsJson = False,
) -> None:
    """Give a series a new name. It keeps its history, contracts, settings and alerts, and the old name still works.

    On a terminal, it asks first.

    Example: finality series rename billing.export billing.send
    """
    planned = target.run(lifecycle.rename_series, tenant, name, new_name, reason, dry_run=True, undo=undo)
    question = f"Undo the rename of {name} to {new_name}?" if undo else f"Rename {name} to {new_name}?"
    _confirm(planned, question, is_default=planned.audience is None)
    _show_changes(target.run(lifecycle.rename_series, tenant, name, new_name, reason, undo=undo), planned, as_json)


@app.command()
@with_target()
def delete(
    target: Target,
    name: _Name,
    tenant: _Tenant = "",
    reason: _Reason = "",
    undo: Annotated[bool, typer.Option("--undo", help="Restore a deleted series' contract and settings.")] = False,
    as_json: AsJson = False,
) -> None:
    """Remove a series' own contract and settings, and hide it from pages, lists and searches.

    The certified log and reports keep its runs, and a new run brings it back. On a terminal, it asks first.

    Example: finality series delete first-job
    """
    planned = target.run(lifecycle.delete_series, tenant, name, reason, dry_run=True, undo=undo)
    _confirm(planned, f"Restore {name}?" if undo else f"Delete {name}?", is_default=undo)
    _show_changes(target.run(lifecycle.delete_series, tenant, name, reason, undo=undo), planned, as_json)


@app.command()
@with_target()
def share(
    target: Target, name: _Name, others: _Others, tenant: _Tenant = "", reason: _Reason = "", as_json: AsJson = False
) -> None:
    """Let other tenants see a series' status and require it in their contracts.

    Example: finality series share billing.export --tenant acme --with analytics
    """
    _show(target.run(operations.share_series, tenant, name, others, reason), as_json)


@app.command()
@with_target()
def unshare(
    target: Target, name: _Name, others: _Others, tenant: _Tenant = "", reason: _Reason = "", as_json: AsJson = False
) -> None:
    """Stop sharing a series. The other tenants' next runs that require it become UNPROVEN.

    Example: finality series unshare billing.export --tenant acme --with analytics
    """
    _show(target.run(operations.unshare_series, tenant, name, others, reason), as_json)


@app.command()
@with_target()
def shared(target: Target, as_json: AsJson = False) -> None:
    """List the series that are shared with your tenants, with their status.

    Example: finality series shared
    """
    found = target.run(_list_shared_series)
    if as_json:
        show_json({"series": found})
    else:
        show_table(_COLUMNS[:3], [(row.name, row.tenant, row.status or "-") for row in found])


@routed("series:list_series")
def _list_series(client: Finality, /, limit: int, **filters: Any) -> SeriesPage:
    pages = client.series_pages(**filters, page_size=limit)
    first = next(pages)
    rows = chain(first.series, chain.from_iterable(page.series for page in pages))
    return msgspec.structs.replace(first, series=list(islice(rows, limit)))


@routed("series:list_shared_series")
def _list_shared_series(client: Finality) -> list[SharedSeries]:
    return client.request("GET", "/series/shared", list[SharedSeries])


def _show(series: SeriesSettings, as_json: bool) -> None:
    period = series.retired or series.paused
    state = "active"
    if period is not None and period.contract:
        state = f"paused by the contract {period.contract}, without an end"
    elif period is not None:
        state = f"paused until {period.until}" if period.until else f"retired at {period.at}"
        state += _decision(period)
    rows = {"series": series.name, "tenant": series.tenant, "state": state}
    rows["renamed from"] = ", ".join(series.renamed_from)
    if repeating := series.repeating_pause:
        rows["pauses"] = f"every {repeating.every} {repeating.zone} for {repeating.duration}, set{_decision(repeating)}"
    rows["retired"] = "; ".join(_labels(one.labels) + _decision(one) for one in series.retired_members)
    rows |= {name: getattr(series, name) for name in PROFILE_FIELDS}
    rows["labels"] = _labels(series.labels)
    rows["notify"] = ", ".join(series.notify)
    rows["warning"] = f"this series {_NO_ONE} when it fails" if series.notifies_no_one else ""
    rows |= {"shared with": ", ".join(series.shared_with), "required by": ", ".join(series.downstream)}
    if as_json:
        show_json(series)
    else:
        typer.echo("\n".join(f"{name:12} {plain(text)}" for name, text in rows.items() if text))
    if series.renamed_to:
        note(plain(f"this series was renamed to {series.renamed_to!r}; its former name still works"))
    if series.successor and period is None:
        missing = f"this series is missing, and the new series {series.successor!r} runs in its slots"
        command = shlex.join(["finality", "series", "rename", series.name, series.successor])
        note(plain(f"{missing}; if the job was renamed, run: {command}"))
    if (period or repeating) and (series.downstream or series.shared_with):
        note("runs that require this series in 'after' miss their contracts without it; pause their series too")


def _decision(period: SeriesBreak) -> str:
    return f" by {period.by}" + (f": {period.reason}" if period.reason else "")


def _labels(labels: dict[str, str]) -> str:
    return ", ".join(map("=".join, sorted(labels.items())))


def _confirm(planned: SeriesChanges, question: str, is_default: bool) -> None:
    """Show the steps to a user at a terminal, and raise `Failed` if they decline. A script only gets the warning."""
    if sys.stdin.isatty():
        note("\n".join(map(plain, [*planned.changes, *planned.remarks])))
    if planned.audience is not None:
        warn(planned.audience)
    if sys.stdin.isatty() and not typer.confirm(plain(question), default=is_default, err=True):
        raise Failed("nothing was changed")


def _show_changes(result: SeriesChanges, planned: SeriesChanges, as_json: bool) -> None:
    shown = [*planned.changes, *planned.remarks] if sys.stdin.isatty() else []
    if as_json:
        show_json(result)
    else:
        lines = [line for line in (*result.changes, *result.remarks) if line not in shown]
        typer.echo("\n".join(map(plain, [*lines, "Done."])))


def _row(series: Series) -> tuple[str, ...]:
    run = series.status_run or series.last_run
    rate = series.success_rate
    typical = series.typical_duration_s
    unit = 10**9 if typical and typical >= 1 else 10**6
    state = "retired" if series.retired else "paused" if series.paused else ""
    remark = "excused" if run.excuse else run.state * bool(series.note)
    detail = ", ".join(
        filter(None, (state, series.member * (series.status != "ok"), remark, _NO_ONE * series.notifies_no_one))
    )
    return (
        series.name,
        series.tenant,
        f"{series.status} ({detail})" if detail else series.status,
        _minute(series.last_run.time),
        "-" if rate is None else f"{rate:.0%}",
        "-" if typical is None else format_duration(round(typical * 1e9 / unit) * unit),
        ("~" if series.next_basis == "estimate" else "") + _minute(series.next_expected),
        "" if run.state == "succeeded" else error_line(run.message),
    )


def _awaited_row(series: AwaitedSeries) -> tuple[str, ...]:
    detail = ", ".join(filter(None, ("paused" * series.is_paused, _NO_ONE * series.notifies_no_one)))
    status = f"no run yet ({detail})" if detail else "no run yet"
    return (series.name, series.tenant, status, "-", "-", "-", _minute(series.next_expected), "")


def _minute(moment: str) -> str:
    return moment[: len("2026-03-10T02:30")].replace("T", " ") or "-"
