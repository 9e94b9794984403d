"""`finality alerts`: manage job alerts and silences, and test receivers."""

from __future__ import annotations

from typing import Annotated

import msgspec
import typer

from finality.api.declarations import alerts as operations
from finality.cli.destinations import try_destination
from finality.cli.output import AsJson, note, plain, show_json, show_table
from finality.cli.target import Target, routed, with_target
from finality.client import Finality, Refused, Unavailable
from finality.clock import NS_PER_MS, SystemClock, moment_of
from finality.core.contracts.parse_durations import parse_written_duration
from finality.core.contracts.quantity import format_duration
from finality.core.errors import Failed, UsageError
from finality.features.alerts.listing import silence_row
from finality.features.alerts.notification import iso
from finality.features.alerts.silences import Silence
from finality.features.alerts.try_receivers import Tried, require_testable
from finality.features.series.destinations import is_destination
from finality.features.series.profile import parse_labels
from finality.options import SLACK_CHANNEL_ID
from finality.settings import local_server_of
from finality.settings.local_server import await_reload

app = typer.Typer(no_args_is_help=True, help="List, explain, acknowledge, silence, close and test job alerts.")

_Id = Annotated[str, typer.Argument(metavar="ID", help="ID of the job alert.")]
_NO_RECIPIENTS_ADVICE = "name a #channel or a mail address to test, or add a table [alerts.receivers.NAME]"
_SENT_DIRECTLY = "this command sends the test, not the running server, so it does not prove that alerts will arrive"
_OPTIONAL_COLUMNS = (
    "recovered",
    "closes",
    "acknowledged by",
    "owner",
    "runbook",
)  # These are left out if no alert has a value.
_COLUMNS = (
    "id",
    "cause",
    "tenant",
    "contract",
    "series",
    "jobs",
    "opened",
    "silence",
    "notified",
    *_OPTIONAL_COLUMNS,
    "latest error",
)


@app.command("list")
@with_target(site=False)
def show(target: Target, as_json: AsJson = False) -> None:
    """List open job alerts, one for each incident, contract or series.

    For system alerts, run 'finality site status'.

    Example: finality alerts list
    """
    rows = target.run(operations.list_job_alerts)
    if as_json:
        show_json({"alerts": rows})
        return
    cells = [_alert_cells(row) for row in sorted(rows, key=lambda row: "recovered" in row)]
    columns = [name for name in _COLUMNS if name not in _OPTIONAL_COLUMNS or any(row[name] for row in cells)]
    show_table(columns, [[row[name] for name in columns] for row in cells])


def _alert_cells(alert: operations.ListedAlert) -> dict[str, object]:
    acknowledged = alert.get("acknowledged")
    merged_into = alert.get("merged_into")
    return {
        **dict.fromkeys(_COLUMNS, ""),
        **alert,
        "notified": ", ".join(alert["told"]) or (f"with alert {merged_into}" if merged_into else ""),
        "acknowledged by": ": ".join(filter(None, (acknowledged.owner, acknowledged.comment))) if acknowledged else "",
        "series": alert.get("series") or _affected_series(alert),
        "latest error": _latest_error(alert),
    }


def _affected_series(alert: operations.ListedAlert) -> str:
    if not alert["affected"]:
        return str((alert["root"] or {}).get("series", ""))
    others = alert["affected_count"] - 1
    return f"{alert['affected'][0]} and {others:,} more" if others else alert["affected"][0]


def _latest_error(alert: operations.ListedAlert) -> str:
    root = alert["root"] or {}
    if alert.get("is_root_ok"):  # The error is then that of the job that still fails.
        root = next((job for job in alert["worst"] if job.get("series") != root.get("series")), root)
    what = root.get("what", "")
    error = alert["error"] or root.get("miss") or ("no error message" if what == "failed" else what)
    shown = alert.get("series") or next(iter(alert["affected"]), "")
    is_of_other_series = shown and root.get("series") not in (None, "", shown)
    return f"{root['series']}: {error}" if is_of_other_series else str(error)


@app.command()
@with_target()
def why(
    target: Target,
    job: Annotated[str, typer.Argument(help="Job key: tenant/source/instance/kind/id.")],
    as_json: AsJson = False,
) -> None:
    """Show who was notified of a job and when, or why not.

    Example: finality alerts why acme/canonical/nightly/training/ranking-0309
    """
    found = target.run(operations.explain_notifications, job)
    if as_json:
        show_json(found)
        return
    typer.echo(found.text)
    for row in found.notifications:
        typer.echo(plain(f"  {row.receiver or 'all receivers'}: {row.state}. {row.text}"))


@app.command()
@with_target(site=False)
def acknowledge(
    target: Target,
    ident: _Id,
    comment: Annotated[str, typer.Option(help="A remark for others who look at the alert.")] = "",
    owner: Annotated[str, typer.Option(help="Who is handling it. Default: the current user.")] = "",
) -> None:
    """Record that you are handling a job alert. Its reminders stop, and it stays open.

    It replaces an earlier acknowledgement, so you can take an alert over from someone else.

    Example: finality alerts acknowledge 5b0c7c2f9d0e4a1b8c3d2e1f --comment "restoring the input"
    """
    acknowledged = target.run(operations.acknowledge_job_alert, ident, comment, owner)
    note(plain(f"job alert {ident} is acknowledged by {acknowledged.owner}"))


@app.command()
@with_target(site=False)
def close(
    target: Target,
    ident: _Id,
    comment: Annotated[str, typer.Option(help="Reason, for the audit trail.")] = "",
) -> None:
    """End a job alert although its jobs have not recovered. Their next miss opens an alert again.

    Example: finality alerts close 5b0c7c2f9d0e4a1b8c3d2e1f --comment "the job was switched off"
    """
    target.run(operations.close_job_alert, ident, comment)
    note(f"job alert {plain(ident)} is closed")


@app.command("test")
@with_target(site=False)
def try_out(
    target: Target,
    receiver: Annotated[
        str, typer.Argument(help="Name of a receiver, a #channel or a mail address. Default: all receivers.")
    ] = "",
    tenant: Annotated[
        str,
        typer.Option(help="Tenant that uses the channel or address. Default: the token's only tenant, or 'default'."),
    ] = "",
    as_json: AsJson = False,
) -> None:
    """Send a test job alert, resolve it, and show each receiver's response.

    Exits with 1 if a receiver did not accept them. A channel or a mail address gets one message.

    With --api, or if 'finality serve --local' runs in this folder, the server sends the test with the settings that it
    has loaded. A private server needs a token for that. Otherwise this command sends the test itself, and says so.

    Example: finality alerts test oncall
    """
    warning = _use_running_server(target, receiver)
    if is_destination(receiver) or (SLACK_CHANNEL_ID.fullmatch(receiver) and not _is_receiver(target, receiver)):
        try_destination(target, tenant, receiver, as_json)
    else:
        _try_receivers(target, receiver, as_json)
    if warning:
        note(warning)


def _try_receivers(target: Target, receiver: str, as_json: bool) -> None:
    tried = target.run(_send_test_alerts, receiver)
    if as_json:
        show_json({"answers": [row._asdict() for row in tried]})
    else:
        rows = [
            (row.receiver, row.message, "accepted" if row.is_taken else "not accepted", row.answer) for row in tried
        ]
        show_table(("receiver", "message", "result", "response"), rows)
    missed = sorted({row.receiver for row in tried if not row.is_taken})
    if missed:
        is_busy = all(row.is_taken or row.answer.startswith("429") for row in tried)
        advice = (
            "its rate limit is reached, so try again later" if is_busy else "check url and key in the configuration"
        )
        raise Failed(f"{', '.join(missed)} did not accept the test alert; {advice}")


@app.command()
@with_target(site=False)
def silence(
    target: Target,
    reason: Annotated[str, typer.Option(help="Reason for the silence.")],
    lasts: Annotated[str, typer.Option("--for", help="Duration, such as 2h. With --every, of each occurrence.")],
    contract: Annotated[str, typer.Option(help="Contract name or pattern, such as 'nightly*'.")] = "",
    series: Annotated[str, typer.Option(help="Only the alerts of this series.")] = "",
    tenant: Annotated[str, typer.Option(help="Tenant name or pattern.")] = "*",
    every: Annotated[str, typer.Option(help="Repeat at 'Sat 22:00', 'Mon-Fri 18:30', or daily at '22:00'.")] = "",
    zone: Annotated[str, typer.Option(help="Time zone of --every, such as Europe/Zurich.")] = "UTC",
    begins: Annotated[
        str,
        typer.Option("--from", help="Start time, such as 2027-03-10T22:00Z, or 1h for an hour from now. Default: now."),
    ] = "",
    until: Annotated[
        str, typer.Option(help="With --every: when to stop repeating, written like --from. Default: never.")
    ] = "",
    owner: Annotated[str, typer.Option(help="Who is responsible. Default: the current user.")] = "",
    alert: Annotated[str, typer.Option(help="Only the job alert with this ID, with all of its series.")] = "",
    series_owner: Annotated[str, typer.Option(help="Only the alerts of series with this owner.")] = "",
    label: Annotated[
        list[str] | None, typer.Option(help="Only runs with this label, as name=value. Repeatable.")
    ] = None,
) -> None:
    """Suppress notifications for matching job alerts for a period.

    Job alerts that are still open when the silence ends are sent then. If a job does not run during maintenance, use
    'finality series pause' instead.

    Example: finality alerts silence --contract nightly --reason "new disks" --for 2h
    """
    try:
        span = parse_written_duration(lasts) // NS_PER_MS
    except ValueError as error:
        raise UsageError(f"--for {lasts!r} {error}") from None
    if not (contract or series or alert or series_owner or label):
        raise UsageError(
            "specify --contract or --series, or --series-owner or --label; --contract '*' silences every job alert"
        )
    if until and not every:
        raise UsageError("--until requires --every; use --for to set the length of a single silence")
    now = SystemClock().wall_ns()
    start = (moment_of(begins, now, forwards=True) if begins else now) // NS_PER_MS
    ends = (moment_of(until, now, forwards=True) // NS_PER_MS if until else 0) if every else start + span
    made = Silence(
        tenant,
        contract or "*",
        reason,
        owner,
        start,
        ends,
        every,
        zone,
        span if every else 0,
        series,
        alert,
        series_owner,
        parse_labels(label or ()),
    )
    stored = target.run(operations.create_silence, made)
    note(f"silence {stored.id}: {_when(made)}; to end it early, run: finality alerts unsilence {stored.id}")
    if stored.advice:
        note(plain(stored.advice))


@app.command()
@with_target(site=False)
def silences(target: Target, as_json: AsJson = False) -> None:
    """List current and future silences of job alerts.

    Example: finality alerts silences
    """
    now = SystemClock().wall_ns() // NS_PER_MS
    found = target.run(operations.list_silences).items()
    if as_json:
        rows = [silence_row(ident, row, now) for ident, row in found]
        show_json({"silences": rows})
        return
    cells = [
        (
            ident,
            row.tenant,
            row.contract,
            _scope(row),
            "on" if row.until(now) else "off",
            _when(row),
            row.owner,
            row.reason,
        )
        for ident, row in found
    ]
    show_table(("id", "tenant", "contract", "series", "now", "when", "owner", "reason"), cells)


@app.command()
@with_target(site=False)
def unsilence(target: Target, ident: Annotated[str, typer.Argument(metavar="ID", help="ID of the silence.")]) -> None:
    """End a silence now. Open job alerts are sent within seconds.

    Example: finality alerts unsilence 5f3a9c01
    """
    target.run(operations.remove_silence, ident)
    note(f"silence {plain(ident)} has ended")


def _use_running_server(target: Target, receiver: str) -> str:
    """Send the test through the local server, if one runs, so that it uses the settings that the server has loaded.

    A test from this process could pass with a receiver that the server does not have. In that case, return the warning
    to show after a test that has passed.
    """
    config = (target.ctx.obj or {}).get("config")
    if (server := None if target.api else local_server_of(config)) is not None:
        await_reload(server.config)
        server = local_server_of(config)
    if server is None or not server.url:
        return f"warning: {_SENT_DIRECTLY}; add --api URL to test through it" if target.client is None else ""
    problem = server.problem or server.reload_error
    if not problem and not server.config:
        raise UsageError(
            "no receiver for job alerts is configured; create finality.toml in this folder, and add a table "
            "[alerts.receivers.NAME]"
        )
    if server.reload_error:
        raise Failed(
            plain(
                f"no test was sent, because the running server has not applied its settings: {server.reload_error}. "
                "Correct that, and test again when 'finality site status' no longer shows RELOAD_FAILED"
            )
        )
    is_through_server = target.has_token or _is_open(server.url, server.owner_token)
    if is_through_server:
        target.api = server.url
        used = f"the settings in {server.config}" if server.config else "no configuration file"
        note(plain(f"testing through the server at {server.url}, which uses {used}"))
    if problem:
        note(plain(f"warning: {problem}"))
    elif not receiver and target.backend.settings.alerts.receivers:
        require_testable(target.backend.settings.alerts)  # The API omits receivers that have only destinations.
    return "" if is_through_server else f"warning: {_SENT_DIRECTLY}; set FINALITY_TOKEN to test through it"


def _is_receiver(target: Target, name: str) -> bool:
    if target.client is None:
        return name in target.backend.settings.alerts.receivers
    return any(row.name == name for row in target.client.receivers().receivers)


def _is_open(url: str, owner_token: str) -> bool:
    """Whether the API answers its owner, which it does until the first token exists."""
    try:
        Finality(url, token=owner_token).receivers()
    except Refused, Unavailable:
        return False
    return True


@routed("alerts:send_test_alerts")
def _send_test_alerts(client: Finality, receiver: str) -> list[Tried]:
    names = [receiver] if receiver else [row.name for row in client.receivers().receivers]
    if not names:
        raise UsageError(f"the site has no receiver with recipients of its own; {_NO_RECIPIENTS_ADVICE}")
    return [Tried(*msgspec.structs.astuple(row)) for name in names for row in client.test_receiver(name).answers]


def _scope(row: Silence) -> str:
    owned = row.series_owner and f"owned by {row.series_owner}"
    return ", ".join(filter(None, (row.series, owned, *map("=".join, row.labels.items()))))


def _when(row: Silence) -> str:
    """Describe a silence's period for display."""
    ends = f"until {iso(row.ends)}" if row.ends else ""
    if not row.every:
        return f"from {iso(row.begins)} {ends}"
    return " ".join(filter(None, (f"{row.every} {row.zone} for {format_duration(row.lasts * NS_PER_MS)}", ends)))
