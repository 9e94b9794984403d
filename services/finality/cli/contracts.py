"""`finality contracts`: validate, dry-run, apply and inspect contracts.

`check` and `dry-run` work on files and need no broker. Each fault is one line, in the format that editors and CI
systems can link (`FILE:LINE: PATH: reason; what to write instead`).
"""

from __future__ import annotations

import time
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer

from finality.api.declarations import contracts as operations
from finality.calendar.in_words import next_runs_in_words
from finality.cli.contract_dry_run import dry_run
from finality.cli.contract_suggest import suggest
from finality.cli.destinations import set_contract
from finality.cli.namespaces import tenants_of
from finality.cli.output import AsJson, plain, show_json, show_notes, show_table
from finality.cli.target import Target, with_target
from finality.core.contracts.contract import Contract, Fault, compile_contract
from finality.core.contracts.write_yaml import write_yaml
from finality.core.errors import DependencyError
from finality.core.plurals import counted
from finality.features.contracts.files import FileContract, contract_files, read_all
from finality.features.contracts.sentences import sentences_of
from finality.features.contracts.written_form import written_form
from finality.features.placement.policy_validation import impossibility_of
from finality.formats.document_files import Readable
from finality.runtime.stderr_messages import note

app = typer.Typer(no_args_is_help=True, help="Check, apply and inspect contracts, which define what jobs must achieve.")


Files = Annotated[list[Path], typer.Argument(help="Contract files, YAML or JSON, or folders of them.")]
MAX_LINE = 300  # characters of a fault
_CONTRACT_FIELDS = ("expected", "name", "tenant", "version")
_FAULT_FIELDS = ("line", "path", "reason", "suggestion", "warning")
Tenant = Annotated[str, typer.Option(help="Tenant of the contract. Default: the token's only tenant, or 'default'.")]
Wait = Annotated[
    float, typer.Option(help="Seconds to wait until every partition has processed the command; 0 = do not wait.")
]


@app.command()
def check(ctx: typer.Context, files: Files, as_json: AsJson = False) -> None:
    """Validate contract files and show the next runs of their schedules.

    Exits with 2 if there is an error; warnings alone do not fail. With the extra 'placement', a contract that no run
    could satisfy is an error.

    Example: finality contracts check nightly.yaml
    """
    checked = [_solved(found) for found in read_all(files, tenants_of(ctx))]
    if as_json:
        show_json({"files": [_row(*found) for found in checked]})
    else:
        for path, contract, faults in checked:
            for fault in faults:
                typer.echo(fault.render()[:MAX_LINE])
            if contract is not None:
                typer.echo(f"{path}: {contract.name} {contract.version}: {', '.join(contract.expected)}")
                for line in next_runs_in_words(contract.expect, time.time_ns()) if contract.expect else ():
                    typer.echo(f"  {line}")
    if any(found.contract is None for found in checked):
        raise typer.Exit(2)


def _solved(found: FileContract) -> FileContract:
    if found.contract is None or (fault := impossibility_of(found.contract)) is None:
        return found
    fault = msgspec.structs.replace(fault, where=str(found.path), line=1)
    return FileContract(found.path, found.contract if fault.warning else None, [*found.faults, fault])


def _row(path: Readable, contract: Contract | None, faults: list[Fault]) -> dict[str, Any]:
    known = None if contract is None else {name: getattr(contract, name) for name in _CONTRACT_FIELDS}
    rows = [{name: getattr(fault, name) for name in _FAULT_FIELDS} for fault in faults]
    return {"contract": known, "faults": rows, "file": str(path)}


@app.command()
@with_target()
def apply(target: Target, files: Files, wait: Wait = 30, as_json: AsJson = False) -> None:
    """Apply contracts and wait until every partition has processed them.

    Unchanged contracts are skipped. Exits with 3 if a partition does not process them in time; they stay queued.

    Example: finality contracts apply nightly.yaml
    """
    done = target.run(operations.apply_contracts, contract_files(files), wait)
    show_notes(done.notes)
    for row in done.contracts:
        state = "" if row.pop("changed") else " is unchanged"
        if not as_json:
            _note_processed(f"{row['name']} {row['version']}{state}", row, done.partitions)
    if as_json:
        show_json({"applied": done.contracts})
    if wait and len(done.contracts[0]["partitions"]) < done.partitions:
        raise _not_everywhere(wait, "so earlier events are evaluated without it")


def _note_processed(what: str, row: operations.ContractCommand, total: int) -> None:
    note(f"{what}: command {row['number']}, processed by {len(row['partitions'])} of {counted(total, 'partition')}")


def _not_everywhere(wait: float, result: str) -> DependencyError:
    return DependencyError(
        f"not all partitions processed the command within {wait:g} s, {result}; it is stored and takes effect when "
        "they reach it. Check 'finality site status', or repeat this command to keep waiting"
    )


@app.command("list")
@with_target()
def list_contracts(target: Target, as_json: AsJson = False) -> None:
    """List the latest version of every applied contract, and when it last selected a run.

    Example: finality contracts list
    """
    rows = target.run(operations.list_contracts)
    if as_json:
        show_json({"contracts": rows})
        return
    cells = []
    for row in rows:
        last = "unknown" if row["last_selected"] is None else row["last_selected"][:16].replace("T", " ") or "never"
        required = ", ".join(f"{item} {text}" for item, text in row["expected"].items())
        cells.append((row["tenant"], row["name"], row["version"], last, required))
    show_table(("tenant", "name", "version", "last run (UTC)", "expected"), cells)


@app.command()
@with_target()
def show(
    target: Target,
    name: Annotated[str, typer.Argument(help="Name of the contract.")],
    tenant: Tenant = "",
    as_json: AsJson = False,
) -> None:
    """Print the latest version of a contract, in the format that 'apply' accepts.

    Standard error gets a sentence for each of its terms.

    Example: finality contracts show nightly
    """
    found = target.run(operations.show_contract, name, tenant)
    if as_json:
        show_json(found)
        return
    contract = compile_contract(msgspec.json.encode(found["document"]))
    typer.echo(write_yaml(written_form(contract)).rstrip())
    sentences = sentences_of(contract)
    note("\n" + "\n".join(map(plain, (*sentences.notices, *sentences.blind_spots))))


@app.command()
@with_target()
def expected(target: Target, as_json: AsJson = False) -> None:
    """Show upcoming and missed runs for each contract that has 'expect'.

    Example: finality contracts expected
    """
    found = target.run(operations.list_expected_runs)
    if as_json:
        show_json({"contracts": found})
        return
    cells = [
        (
            row["tenant"],
            row["contract"],
            row["next"][0] if row["next"] else "-",
            row["missed"][0]["slot"] if row["missed"] else "-",
            len(row["missed"]),
        )
        for row in found
    ]
    show_table(("tenant", "contract", "next", "last missed", "of the last ten"), cells)
    for row in found:
        title = f"{row['tenant']}/{row['contract']}"
        for gap in row.get("unjudged", ()):
            runs = f"{counted(gap['slots'], 'run')} from {gap['first']} to {gap['last']}"
            note(f"{title}: {runs} could not be judged, because reports from that time may be missing")
    if not all(row["is_minded"] for row in found):
        note("some contracts are new or not monitored; check that the validator is running ('finality run validator')")


@app.command()
@with_target()
def diff(target: Target, files: Files, as_json: AsJson = False) -> None:
    """Show what 'apply' would change. Exits with 1 if there are changes.

    Example: finality contracts diff contracts/
    """
    rows = target.run(operations.compare_contracts, contract_files(files))
    cells = [(row["name"], one["path"], one["old"] or "-", one["new"] or "-") for row in rows for one in row["fields"]]
    if as_json:
        show_json({"contracts": rows})
    else:
        show_table(("contract", "field", "applied", "file"), cells)
        note(", ".join(f"{row['name']}: {row['state']}" for row in rows))
    if any(row["fields"] for row in rows):
        raise typer.Exit(1)


app.command("set")(set_contract)


@app.command()
@with_target()
def remove(
    target: Target,
    name: Annotated[str, typer.Argument(help="Name of the contract.")],
    tenant: Tenant = "",
    wait: Wait = 30,
    as_json: AsJson = False,
) -> None:
    """Remove a contract.

    New jobs are evaluated without it. Open jobs keep the version that they started with.

    The removal is stored at once, even if a partition is stalled. Exits with 3 if a partition does not process it in
    time; repeat the command to keep waiting.

    Example: finality contracts remove nightly
    """
    done = target.run(operations.delete_contract, name, tenant, wait)
    (row,) = done.contracts
    show_notes(done.notes)
    if as_json:
        show_json({"removed": row})
    else:
        _note_processed(f"{name} removed", row, done.partitions)
    if wait and len(row["partitions"]) < done.partitions:
        raise _not_everywhere(wait, "so earlier events are still evaluated against it")


app.command("dry-run")(dry_run)
app.command()(suggest)
