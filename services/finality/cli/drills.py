"""`finality drills`: run failover drills, and list and verify their reports."""

from __future__ import annotations

import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any

import typer

from finality.cli.context import context_of
from finality.cli.output import AsJson, show_json, show_table
from finality.cli.progress import Bar
from finality.cli.stack import ended_by_signals
from finality.core.errors import Failed, IntegrityFault, UsageError
from finality.features.drills.past_reports import REPORTS, past_drills
from finality.formats.text_files import read_text_file
from finality.runtime.stderr_messages import note
from finality.settings import Context
from finality.verify.drill_report import check_report

OUT = REPORTS
_MAX_RATE = 50_000
_UNDERSTATED = {
    1: "its led_ms and certified_ms omit the command's start-up and checks, its missed omits unread records, and it "
    "does not show when outcomes were published",
    2: "its recovery_ms ends with the first certified entries, before outcomes were published",
}
app = typer.Typer(no_args_is_help=True, help="Run failover drills and verify their signed reports.")

Out = Annotated[Path, typer.Option("--out", help="Folder for drill reports.")]


@app.command("list")
def list_drills(ctx: typer.Context, out: Out = OUT, json: AsJson = False) -> None:
    """List the available scenarios and past drills, with any regressions.

    Example: finality drills list
    """
    from finality.features.drills.scenario import read_scenario, shipped

    scenarios = {name: read_scenario(name).scenario.title for name in shipped()}
    rows = past_drills(out)
    if json:
        show_json({"scenarios": [{"name": name, "title": title} for name, title in scenarios.items()], "drills": rows})
        return
    show_table(("scenario", "what happens"), list(scenarios.items()))
    if rows:
        typer.echo("")
        table = [
            (
                datetime.fromtimestamp(row["at"] / 1000, UTC).strftime("%Y-%m-%d %H:%M"),
                f"{row['scenario']}{' (real)' if row['real'] else ''}",
                row["verdict"],
                *("unknown" if row[name] is None else row[name] for name in ("recovery_ms", "pause_ms", "stranded")),
                ", ".join(row["worse"]),
                row["report"],
            )
            for row in rows
        ]
        heads = ("began (UTC)", "scenario", "verdict", "recovery ms", "pause ms", "stranded records", "worse", "report")
        show_table(heads, table)
    if any(row["format"] in _UNDERSTATED for row in rows):
        note("reports of earlier releases do not show when outcomes were published, so their recovery time is unknown")


@app.command()
def run(
    ctx: typer.Context,
    scenario: Annotated[str, typer.Argument(help="A scenario name from 'finality drills list', or a scenario file.")],
    stack: Annotated[
        bool, typer.Option("--stack", help="Run on local servers that are started for this drill.")
    ] = False,
    first: Annotated[
        str, typer.Option(help="Site that is active at the start. Default: the first in the configuration.")
    ] = "",
    rate: Annotated[
        int | None, typer.Option(min=1, max=_MAX_RATE, help="Events per second. Default: the scenario's rate.")
    ] = None,
    out: Out = OUT,
    key: Annotated[
        Path | None, typer.Option(help="Private key for signing the report. Default: this machine's key.")
    ] = None,
    for_real: Annotated[
        bool, typer.Option("--for-real", help="Switch the production sites. Asks for confirmation first.")
    ] = False,
    confirm: Annotated[
        str, typer.Option(help="With --for-real: confirm the site that will be active afterwards.")
    ] = "",
    json: AsJson = False,
) -> None:
    """Run a failover drill in its own namespace.

    Your jobs, topics and services are not affected unless you use --for-real.

    Exits with 0 if all goals are met, 1 if a goal is missed, the drill is aborted or the standby is not ready, and 2 if
    the scenario is invalid.

    Example: finality drills run primary-killed --stack
    """
    from finality.features.drills.lifecycle import conduct

    if for_real and stack:
        raise UsageError("--for-real uses your configured sites and --stack starts new ones; specify only one of them")
    if for_real and rate:
        raise UsageError("--for-real uses your own jobs and sends no load; omit --rate")
    if confirm and not for_real:
        raise UsageError("--confirm requires --for-real")
    if for_real:
        document, folder = run_for_real(scenario, context_of(ctx), first, confirm, out, key)
    else:
        with ended_by_signals(), Bar("drill") as bar:
            say = bar.say if bar.live else note
            real = None if stack else context_of(ctx)
            document, folder = conduct(scenario, real, first, out, key, say, bar.show, rate)
    if json:
        show_json({"folder": str(folder), "report": document})
    else:
        _show(document, folder)
    if document["verdict"] != "met":
        missed = ", ".join(row["figure"] for row in document["goals"] if not row["met"])
        raise Failed(f"{document['trouble'] or f'missed: {missed}'}; see {folder / 'report.html'}")


def recovery_line(takeover: dict[str, Any]) -> str:
    """Describe the recovery time and the recovery point of one takeover in a report."""
    start = "the command's start" if takeover["fault_ms"] is None else "the fault"
    recovery_ms = takeover["recovery_ms"]
    recovery = "recovery time unknown" if recovery_ms is None else f"recovered {recovery_ms} ms after {start}"
    if takeover.get("pause_ms") is not None:
        recovery += f"; outcomes paused for {takeover['pause_ms']} ms"
    stranded = "unknown" if takeover["stranded"] is None else takeover["stranded"]
    return f"{recovery}; records only at the old site: {stranded}"


def _show(document: dict[str, Any], folder: Path) -> None:
    for row in document["takeovers"]:
        typer.echo(f"{row['from']} to {row['to']}, {row['kind']}: {recovery_line(row)}")
    show_table(
        ("goal", "at most", "found", "verdict"),
        [
            (
                row["figure"],
                row["wanted"],
                "unknown" if row["found"] is None else row["found"],
                "met" if row["met"] else "MISSED",
            )
            for row in document["goals"]
        ],
    )
    typer.echo(f"report: {folder / 'report.html'}")
    typer.echo(f"proof:  {verify_command(document, folder)}")


def verify_command(document: dict[str, Any], folder: Path) -> str:
    """Return the command that verifies a drill report."""
    return f"finality drills verify {folder} --key {document['key']}"


@app.command()
def verify(
    report: Annotated[Path, typer.Argument(help="Folder that contains the report.")],
    key: Annotated[str, typer.Option(help="The signer's public key: 64 hex digits, or a file that contains them.")],
    json: AsJson = False,
) -> None:
    """Check a report's signature and recompute its results with independent code.

    Exits with 4 if the signature, a file or a result is wrong, 1 if raw records are missing, and 2 if there is no
    report.

    Example: finality drills verify .finality/drills/20260504T100000-planned --key key.pub
    """
    document = check_report(report, _key_of(key))
    if json:
        show_json(document)
    elif document["differences"]:
        show_table(
            ("what", "reported", "found"),
            [(row["what"], str(row["said"]), str(row["found"])) for row in document["differences"]],
        )
    else:
        note(
            f"{document['report']}: the signature, files and all results are correct; its verdict is "
            f"{document['verdict']!r}"
        )
    if document["format"] in _UNDERSTATED:
        note(f"this report has format {document['format']}: {_UNDERSTATED[document['format']]}")
    if document["differences"]:
        first = document["differences"][0]
        raise IntegrityFault(
            "REPORT_DIFFERS",
            f"{first['what']}: the report has {first['said']}, but verification found {first['found']}",
        )


@app.command()
def key(
    file: Annotated[
        Path | None, typer.Argument(help="Private key file. Default: this machine's key for drills.")
    ] = None,
) -> None:
    """Print the public key for this machine's reports. Creates the private key on first use.

    Example: finality drills key
    """
    from finality.features.drills.report import KEY, signing_key

    typer.echo(signing_key(file or KEY)[1])


def _key_of(text: str) -> str:
    """Return the public key that is given directly as hex digits, or read it from the named file."""
    found = text
    if len(text) != 64 or text.strip("0123456789abcdef"):
        try:
            found = read_text_file(text).strip()
        except OSError as error:
            raise UsageError(
                f"{text} is neither a public key (64 hex digits) nor a readable key file: {error}"
            ) from None
    if len(found) != 64 or found.strip("0123456789abcdef"):
        raise UsageError(
            f"{text} does not contain a public key of 64 hex digits; run 'finality drills key' to print one"
        )
    return found


def run_for_real(
    scenario: str, context: Context, first: str, confirm: str, out: Path, key: Path | None
) -> tuple[dict[str, Any], Path]:
    """Run the drill, and return the report and its folder.

    `confirm` is the site that will be active afterwards. If it is empty, the user is prompted for it.
    """
    from finality.features.drills.production.lifecycle import conduct_real
    from finality.features.drills.production.plan import plan_of, require_harmless
    from finality.features.drills.production.saved_records import require_room
    from finality.features.drills.scenario import read_scenario

    told = read_scenario(scenario)
    require_harmless(told)
    if not confirm and not sys.stdin.isatty():
        raise UsageError(
            "--for-real needs confirmation, but this is not a terminal; add --confirm SITE with the site that will be "
            "active afterwards"
        )
    plan = plan_of(told, context, first)
    require_room(out, plan.extent)
    for line in [*plan.lines, f"report: {out}"]:
        note(line)
    typed = confirm or typer.prompt("Type the name of the site that will be active afterwards", err=True)
    if typed != plan.last:
        raise UsageError(f"{plan.last} would be active afterwards, not {typed}; nothing was changed")
    with ended_by_signals("interrupted; no service was stopped"), Bar("drill") as bar:
        return conduct_real(plan, out, key, bar.say if bar.live else note)
