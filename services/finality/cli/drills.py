"""`finality drills`: failover drills, their reports, and the proof of those."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Any

import typer

from finality.cli.context import context_of
from finality.cli.drills_for_real import run_for_real
from finality.cli.output import show_json, show_table
from finality.cli.progress import Bar
from finality.cli.stack import ended_by_signals
from finality.core.errors import Failed, IntegrityFault, UsageError
from finality.drills.past import REPORTS, WATCHED, past_drills
from finality.runtime.notes import note
from finality.verify.drill_report import check_report

__all__ = ["OUT", "app", "verify_command"]

OUT = REPORTS
app = typer.Typer(no_args_is_help=True, help="Failover drills: break a site on purpose, and prove what came of it.")

Out = Annotated[Path, typer.Option("--out", help="Folder of the reports.")]
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON document.")]


@app.command("list")
def list_drills(ctx: typer.Context, out: Out = OUT, json: AsJson = False) -> None:
    """The scenarios that there are, and the drills so far, with what got worse.

    Example: finality drills list
    """
    from finality.drills.scenario import read_scenario, shipped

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
                *("unknown" if row[name] is None else row[name] for name in WATCHED),
                ", ".join(row["worse"]),
                row["report"],
            )
            for row in rows
        ]
        show_table(("began (UTC)", "scenario", "verdict", "certified after ms", "not copied", "worse", "report"), table)


@app.command()
def run(
    ctx: typer.Context,
    scenario: Annotated[str, typer.Argument(help="A name from 'finality drills list', or a file of yours.")],
    stack: Annotated[bool, typer.Option("--stack", help="On local servers, made for this drill.")] = False,
    first: Annotated[str, typer.Option(help="The site that leads at first; default the first one by the file.")] = "",
    out: Out = OUT,
    key: Annotated[Path | None, typer.Option(help="Private key that signs; default one of this machine.")] = None,
    for_real: Annotated[
        bool, typer.Option("--for-real", help="Switch the sites that are in use; asks for a name first.")
    ] = False,
    confirm: Annotated[str, typer.Option(help="--for-real: the site that will lead afterwards.")] = "",
    json: AsJson = False,
) -> None:
    """Run a drill, in a namespace of its own: your jobs, topics and services are left alone, unless you say --for-real.

    Exit 0: all goals are met; 1: one is missed, or the drill broke off (the report says why), or no site could take
    over now; 2: the scenario is wrong.

    Example: finality drills run primary-killed --stack
    """
    from finality.drills.conduct import conduct

    if for_real and stack:
        raise UsageError("--for-real is about the sites of your configuration, --stack about new ones: say one of them")
    if confirm and not for_real:
        raise UsageError("--confirm belongs to --for-real")
    if for_real:
        document, folder = run_for_real(scenario, context_of(ctx), first, confirm, out, key)
    else:
        with ended_by_signals(), Bar("drill") as bar:
            say = bar.say if bar.live else note
            document, folder = conduct(scenario, None if stack else context_of(ctx), first, out, key, say, bar.show)
    if json:
        show_json({"folder": str(folder), "report": document})
    else:
        _show(document, folder)
    if document["verdict"] != "met":
        missed = ", ".join(row["figure"] for row in document["goals"] if not row["met"])
        raise Failed(f"{document['trouble'] or f'missed: {missed}'}; see {folder / 'report.html'}")


def _show(document: dict[str, Any], folder: Path) -> None:
    for row in document["takeovers"]:
        served = "nothing was certified" if row["certified_ms"] is None else f"certified after {row['certified_ms']} ms"
        missed = "unknown" if row["missed"] is None else f"{row['missed']:,}"
        typer.echo(f"{row['from']} to {row['to']}, {row['kind']}: {served}; records that were not copied: {missed}")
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
    """What computes a report again."""
    return f"finality drills verify {folder} --key {document['key']}"


@app.command()
def verify(
    report: Annotated[Path, typer.Argument(help="Folder of a report.")],
    key: Annotated[str, typer.Option(help="Public key of who signed it: 64 hex digits, or a file with them.")],
    json: AsJson = False,
) -> None:
    """Compute every figure of a report again, from its raw records, with code that the drill does not use.

    Exit 4: the signature, a file or a figure is wrong; 1: raw records are missing; 2: there is no report.

    Example: finality drills verify .finality/drills/20260504T100000-planned --key key.pub
    """
    document = check_report(report, _key_of(key))
    if json:
        show_json(document)
    elif document["differences"]:
        show_table(
            ("what", "the report says", "found"),
            [(row["what"], str(row["said"]), str(row["found"])) for row in document["differences"]],
        )
    else:
        note(
            f"{document['report']}: signature, files and every figure are right; its verdict is {document['verdict']!r}"
        )
    if document["differences"]:
        first = document["differences"][0]
        raise IntegrityFault(
            "REPORT_DIFFERS", f"{first['what']}: the report says {first['said']}, found was {first['found']}"
        )


@app.command()
def key(
    file: Annotated[Path | None, typer.Argument(help="Private key; default that of this machine's drills.")] = None,
) -> None:
    """The public key that belongs to this machine's reports; the private one is made the first time.

    Example: finality drills key
    """
    from finality.drills.report import KEY, signing_key

    typer.echo(signing_key(file or KEY)[1])


def _key_of(text: str) -> str:
    """A public key, from the words themselves or from a file."""
    found = text
    if len(text) != 64 or text.strip("0123456789abcdef"):
        try:
            found = Path(text).read_text("ascii").strip()
        except (OSError, UnicodeDecodeError) as error:
            raise UsageError(f"{text} is neither a public key (64 hex digits) nor a file with one: {error}") from None
    if len(found) != 64 or found.strip("0123456789abcdef"):
        raise UsageError(f"{text} holds no public key of 64 hex digits; 'finality drills key' prints one")
    return found
