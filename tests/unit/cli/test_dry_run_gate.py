"""`--fail-on` passes only if the input was judged, and an UNPROVEN run says what to send."""

import json

import pytest
import typer
from typer.testing import CliRunner

from finality.cli.contract_dry_run import dry_run
from support.records.declared_sources import document_text

GOOD = "1,ok,2026-05-04T09:00:00Z,2026-05-04T09:01:00Z"


def gate(folder, rows, *words):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": "c", "tenant": "acme"}}
    (folder / "c").write_text(json.dumps({**head, "spec": {"limits": {"runTime": "30m"}}}))
    phases = "{ok: SUCCEEDED, go: RUNNING, stop: CANCELLED}"
    (folder / "m").write_text(document_text(f"id: i\nphase: {{from: s, map: {phases}}}\nstartedAt: b\nat: t"))
    (folder / "e.csv").write_text("\n".join(["i,s,b,t", *rows, ""]))
    app = typer.Typer()
    app.command()(dry_run)
    return CliRunner().invoke(
        app, [f"{folder}/c", f"{folder}/e.csv", "--mapping", f"{folder}/m", *words], catch_exceptions=False
    )


@pytest.mark.parametrize(
    ("rows", "gap"),
    [([GOOD, "2,ok,,yesterday"], "unread"), ([GOOD, "2,Failed,,2026-05-04T09:00:00Z"], "unknown"), ([], "empty")],
)
def test_input_that_was_not_judged_fails_unless_it_is_allowed(tmp_path, rows, gap):
    done = gate(tmp_path, rows, "--fail-on", "VIOLATED")
    assert done.exit_code == 1
    assert f"--allow {gap}" in done.output
    assert gate(tmp_path, rows, "--fail-on", "VIOLATED", "--allow", gap).exit_code == 0
    assert gate(tmp_path, rows).exit_code == 0


@pytest.mark.parametrize(("status", "hour", "codes"), [("go", 1, [1, 0]), ("stop", 3, [0, 1])])
def test_overdue_and_cut_short_runs_count_as_their_cause(tmp_path, status, hour, codes):
    rows = [f"2,{status},2026-05-04T01:00:00Z,2026-05-04T0{hour}:00:00Z", GOOD]
    assert [gate(tmp_path, rows, "--fail-on", cause).exit_code for cause in ("EXPIRED", "VIOLATED")] == codes


def test_a_date_in_the_future_makes_no_other_run_overdue(tmp_path):
    rows = ["2,go,2026-05-04T01:00:00Z,2026-05-04T01:00:00Z", GOOD.replace("2026", "2126")]
    assert gate(tmp_path, rows, "--fail-on", "EXPIRED").exit_code == 0


@pytest.mark.parametrize("row", ["1,ok,,2026-05-04T09:00:00Z", "1,ok,2026-05-04T09:00:00Z,"])
def test_an_unproven_run_says_what_to_send(tmp_path, row):
    assert "not reported; map `startedAt`, `startsOn` or `duration`" in gate(tmp_path, [row]).output


BEGIN = "2025-10-26T01:00:00"
REPEATED = "2025-10-26T02:30:00"  # The clocks in Zurich show this time twice.
LOCAL_RUNS = {
    "slurm": f"JobID|State|Submit|Start|End|JobName\n7|COMPLETED|{BEGIN}|{BEGIN}|{REPEATED}|load\n",
    "canonical": json.dumps({"job": "default/own/a/run/1", "series": "load", "phase": "SUCCEEDED", "end": REPEATED}),
    "mapping": f"i,s,t\n1,SUCCEEDED,{REPEATED}\n",
}


def local_gate(folder, source, terms, *words):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob"}
    metadata = {"name": "c", "tenant": "acme" if source == "mapping" else "default"}
    (folder / "c").write_text(
        json.dumps({**head, "metadata": metadata, "spec": {"selector": {"series": "load"}, **terms}})
    )
    (folder / "m").write_text(document_text("id: i\nphase: s\nseries: {value: load}\nendedAt: t"))
    (folder / "e").write_text(LOCAL_RUNS[source])
    app = typer.Typer()
    app.command()(dry_run)
    mapping = ["--mapping", f"{folder}/m"] if source == "mapping" else []
    return CliRunner().invoke(app, [f"{folder}/c", f"{folder}/e", *mapping, *words], catch_exceptions=False)


@pytest.mark.parametrize("source", LOCAL_RUNS)
@pytest.mark.parametrize("zone", ["", "Europe/Zurich"])
@pytest.mark.parametrize("terms", [{"deadline": "2h"}, {"expect": {"cron": "0 1 * * *", "zone": "Europe/Zurich"}}])
def test_a_run_with_an_unknown_time_satisfies_no_contract_that_depends_on_times(tmp_path, source, zone, terms):
    done = local_gate(tmp_path, source, terms, "--zone", zone, "--fail-on", "VIOLATED")
    assert done.exit_code == 1
    assert "SATISFIED" not in done.output
    assert "1 run with unknown times; name the zone with --zone" in done.output


@pytest.mark.parametrize(("terms", "zone"), [({}, ""), ({"deadline": "2h"}, "UTC")])
def test_times_that_are_known_or_not_needed_pass(tmp_path, terms, zone):
    done = local_gate(tmp_path, "slurm", terms, "--zone", zone, "--fail-on", "VIOLATED,EXPIRED,UNPROVEN")
    assert done.exit_code == 0
    assert "SATISFIED" in done.output
