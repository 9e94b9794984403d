"""`finality contracts suggest`: one contract for each series, from its past runs."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated

import msgspec
import typer

from finality.cli.check_import import apply_checks
from finality.cli.contract_dry_run import MAX_RUNS, History, Source, check_input
from finality.cli.machine_zone import machine_zone
from finality.cli.namespaces import tenants_of
from finality.cli.output import AsJson, note, plain, show_json, show_notes
from finality.cli.progress import Bar
from finality.cli.recorded_jobs import rules_of
from finality.cli.source_documents import MappingFile, declared_source, mapping_warnings
from finality.cli.target import Target, routed, with_target
from finality.client import Finality
from finality.core.errors import FinalityError, UsageError
from finality.core.event import Event
from finality.core.plurals import counted
from finality.features.contracts.documents import Suggestions
from finality.features.contracts.healthchecks import is_check_list, suggest_from_checks
from finality.features.contracts.lineage import Lineage
from finality.features.contracts.stored_runs import Effort
from finality.features.contracts.suggest import suggest_from_events, zone_of
from finality.sources.files import FileRecords
from finality.sources.lookalike_names import lookalike_series

_NAMED = 10  # skipped series for each reason


@with_target()
def suggest(
    target: Target,
    files: Annotated[
        list[Path] | None,
        typer.Argument(help="Files of job events, or lists of checks from healthchecks.io; - = standard input."),
    ] = None,
    history: History = "",
    output: Annotated[Path | None, typer.Option(help="Write one file for each contract to this folder.")] = None,
    tenant: Annotated[
        str, typer.Option(help="Only series of this tenant. For a crontab or checks, the default is that of the token.")
    ] = "",
    zone: Annotated[str, typer.Option(help="Time zone of the schedules, and of recorded times without one.")] = "",
    source: Source = "",
    mapping: MappingFile = None,
    as_json: AsJson = False,
    dependencies: Annotated[
        bool, typer.Option("--dependencies", help="Also suggest 'after' from the datasets in OpenLineage files.")
    ] = False,
    crontab: Annotated[
        Path | None,
        typer.Option(help="Read this crontab instead of runs, and print its lines wrapped; - = standard input."),
    ] = None,
    system_crontab: Annotated[
        bool, typer.Option("--system-crontab", help="The lines of --crontab name a user, as those in /etc/cron.d do.")
    ] = False,
    apply: Annotated[
        bool, typer.Option("--apply", help="For checks: apply the new contracts, and keep the tags as labels.")
    ] = False,
    notify: Annotated[
        list[str] | None,
        typer.Option(help="With --apply: a Slack #channel or a mail address for the alerts of all checks. Repeatable."),
    ] = None,
) -> None:
    """Write a contract for each series, with the schedule, limits and metric bounds that its past runs show.

    A comment in each contract says how many past runs it would have flagged, and what it notices. Nothing is
    applied without --apply. A list of checks from the management API of healthchecks.io gives a contract for each
    check.

    Example: finality contracts suggest --history 30d --output contracts/
    """
    if crontab is None:
        if system_crontab:
            raise UsageError("--system-crontab describes the file of --crontab; add that option")
        check_input(files, history, target.has_options, bool(source or mapping))
    elif files or history or source or mapping or dependencies or target.site:
        raise UsageError("--crontab reads no runs; remove the event files and the options that describe runs")
    if dependencies and not files:
        raise UsageError("a site does not store datasets, so --dependencies needs files of OpenLineage events")
    preferred = zone_of(zone)
    checks = [] if source or mapping else list(filter(is_check_list, files or ()))
    if checks and (checks != files or zone or dependencies):
        raise UsageError(
            f"{checks[0]} lists checks, which have their own zones; remove other files, --zone and --dependencies"
        )
    if (apply or notify) and not checks:
        raise UsageError("--apply and --notify need a list of checks; otherwise use 'finality series monitor'")
    if notify and not apply:
        raise UsageError("the site stores destinations, and a contract's file does not; add --apply")
    if checks:
        found = suggest_from_checks(checks, _tenant_of_jobs(target, tenant))
        if apply:
            apply_checks(target, found.contracts, notify or ())
        elif found.contracts:
            found.notes.append("to keep the tags and to choose destinations, run this with --apply and --notify")
    elif crontab is not None:
        from finality.features.contracts.crontabs.suggest import suggest_from_crontab  # It loads the shell grammar.

        zone = preferred if zone else machine_zone()
        found = suggest_from_crontab(crontab, _tenant_of_jobs(target, tenant), zone, system_crontab)
    elif files:
        declared = declared_source(mapping, source, tenants_of(target.ctx))
        records = FileRecords(files, source, zone, rules=rules_of(target.ctx), mapping=declared)
        owner = "default" if tenant else _tenant_of_token(target)
        found = _from_files(records, tenant, owner, preferred, Lineage() if dependencies else None)
    else:
        found = target.run(_suggest_contracts, history, tenant, zone)
    if output is not None:
        _write(found, output)
    if as_json:
        show_json(found)
    elif output is None:
        typer.echo("---\n".join(one.text for one in found.contracts), nl=False)
    _summarize(found, unchanged="the checks were" if checks else "the crontab was" if crontab else "")


class _Session(msgspec.Struct):
    tenants: list[str] | None


def _tenant_of_jobs(target: Target, chosen: str) -> str:
    """Return the tenant to which scripts will report."""
    return chosen or os.environ.get("FINALITY_TENANT", "").strip() or _tenant_of_token(target)


def _tenant_of_token(target: Target) -> str:
    """Return the API token's only tenant, or "default".

    Errors are only printed, because suggestions work without the API.
    """
    if not (target.token_file or os.environ.get("FINALITY_TOKEN")) or target.client is None:
        return "default"
    try:
        tenants = target.client.request("GET", "/session", _Session).tenants
    except FinalityError as error:
        note(plain(f"the token's tenant is unknown, so the contracts may need another one ({error})"))
        return "default"
    if tenants and len(tenants) == 1:
        return tenants[0]
    if tenants and "default" not in tenants:
        note(plain(f"the token has several tenants, so each contract needs one of them: {', '.join(tenants[:10])}"))
    return "default"


def _from_files(records: FileRecords, tenant: str, owner: str, zone: str, lineage: Lineage | None) -> Suggestions:
    """Suggest contracts from event files.

    `tenant`, if set, is the only one to read. `owner` is the tenant of records that have none.
    """
    series: set[str] = set()

    def events() -> Iterator[Event]:
        for reading, mapped in records:
            wanted = [event for event in mapped.events if not tenant or event.job.startswith(f"{tenant}/")]
            if lineage is not None:
                lineage.take(reading.value, wanted)
            series.update(event.series for event in wanted)
            yield from wanted

    with Bar("suggesting") as bar:
        found = suggest_from_events(events(), zone, Effort(MAX_RUNS, float("inf"), bar.show), lineage, owner)
    if refused := records.refused.total():
        found.notes.append(f"{counted(refused, 'record')} rejected; 'finality sources check' shows why")
    found.notes += [*lookalike_series(series), *mapping_warnings(records, with_problems=True)]
    return found


@routed("analyses:suggest_contracts")
def _suggest_contracts(client: Finality, history: str, tenant: str, zone: str) -> Suggestions:
    with Bar("waiting for the API"):
        return client.suggest_contracts(history, tenant=tenant, zone=zone)


def _write(found: Suggestions, folder: Path) -> None:
    """Write one file per suggested contract.

    Nothing is written if a file exists, because the user may have edited it.
    """
    names = [one.name if one.tenant == "default" else f"{one.tenant}.{one.name}" for one in found.contracts]
    paths = [folder / Path(f"{name}.yaml").name for name in names]
    try:
        if taken := next((path for path in paths if path.exists()), None):
            raise UsageError(f"--output: {taken} already exists, so nothing was written; choose an empty folder")
        folder.mkdir(parents=True, exist_ok=True)
        for path, one in zip(paths, found.contracts, strict=True):
            with path.open("x", encoding="utf-8") as file:
                file.write(one.text)
    except OSError as error:
        raise UsageError(f"--output {folder} cannot be written: {error.strerror}; choose another folder") from None
    note(f"wrote {counted(len(paths), 'file')} to {folder}")


def _summarize(found: Suggestions, unchanged: str) -> None:
    """Print the notes and the totals. `unchanged` names an input that has no runs, with its verb."""
    reasons = defaultdict(list)
    for one in found.skipped:
        reasons[one.reason].append(one.series[:60])
    for reason, names in reasons.items():
        more = f" and {len(names) - _NAMED:,} more (--json lists them all)" if len(names) > _NAMED else ""
        note(plain(f"skipped because {reason}: {', '.join(names[:_NAMED])}{more}"))
    show_notes(found.notes)
    if unchanged:
        note(f"{counted(len(found.contracts), 'contract')} suggested; {unchanged} not changed")
        return
    runs = sum(one.runs for one in found.contracts)
    flagged = sum(one.flagged for one in found.contracts)
    missed = sum(one.missed_runs for one in found.contracts)
    note(
        f"{counted(len(found.contracts), 'contract')} suggested, which would have flagged {flagged:,} of "
        f"{counted(runs, 'past run', grouped=True)} and reported {counted(missed, 'missed run', grouped=True)}"
    )
