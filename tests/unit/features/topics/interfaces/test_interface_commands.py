"""The commands with files, and with a site whose notes are in memory."""

from __future__ import annotations

import json
import os
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from finality.cli import interface_impact, interfaces
from finality.core.errors import UsageError
from finality.core.notes import Notes
from finality.features.topics.interfaces.document import interface_of
from finality.features.topics.interfaces.document_parser import read_tree
from finality.features.topics.interfaces.store import register, registered
from finality.sources.declared.document import load_source_documents
from support.command import faults_of

HEAD = "---\napiVersion: finality.dev/v1alpha1\nkind: {}\nmetadata: {{name: {}}}\nspec: {{{}}}\n"
SOURCE = HEAD.format(
    "Source", "pay", "id: id, startedAt: began, series: job, metrics: {rows: rows}, labels: {team: team}, phase: status"
)
CONTRACTS = {
    "bound": 'selector: {source: pay}, targetState: {metrics: {rows: "> 0"}}',
    "cel": "selector: {job: a}, predicates: [{name: big, cel: \"rows > 5 && name != 'labels.team'\"}]",
    "team": "selector: {labels: {team: data}}",
    "time": "selector: {series: b}, limits: {runTime: 1h}",
    "elsewhere": 'selector: {source: other}, targetState: {metrics: {rows: "> 0"}}',
    "steps": 'selector: {kind: step}, targetState: {metrics: {rows: "> 0"}}',
}
OLD = """title: Run
type: object
properties:
  {id: {type: string}, began: {type: integer}, job: {type: string}, rows: {type: integer},
   team: {enum: [data, web]}, status: {enum: [running, succeeded]}}
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "old.yaml").write_text(OLD)
    (tmp_path / "all.yaml").write_text(SOURCE + "".join(HEAD.format("StatefulJob", *row) for row in CONTRACTS.items()))

    def run(line, before="", after=""):
        (tmp_path / "new.yaml").write_text(OLD.replace(before, after))
        done = CliRunner().invoke(interfaces.app, line.split(), catch_exceptions=False)
        if "--json" in line:
            assert faults_of(f"interfaces-{line.split()[0]}", json.loads(done.stdout)) == []
        return done

    return run


OFFLINE = "impact new.yaml --old old.yaml --mapping all.yaml --contracts all.yaml"


@pytest.mark.parametrize(
    ("before", "after", "wanted"),
    [
        ("rows", "n", {"bound": "targetState.metrics.rows", "cel": "predicates.big"}),
        ("team", "squad", {"team": "selector.labels.team"}),
        ("data, ", "", {"team": "selector.labels.team"}),
        (", web", "", {}),
        ("began", "start", {"time": "limits.runTime"}),
        ("job", "task", {"time": "selector.series"}),
        ("succeeded", "ok", dict.fromkeys(("bound", "cel", "team", "time"), "targetState.phase")),
    ],
)
def test_contract_breaks_when_a_field_it_uses_changes(run, before, after, wanted):
    done = run(f"{OFFLINE} --json", before, after)
    assert {row["contract"]: row["term"] for row in json.loads(done.stdout)["sources"][0]["contracts"]} == wanted
    assert done.exit_code == bool(wanted)


def test_each_break_is_one_line(run):
    assert run(OFFLINE, "rows", "n").stdout.splitlines() == [
        "breaks: source default/pay: metrics.rows: rows was removed",
        "breaks: contract default/bound: targetState.metrics.rows: rows was removed (source default/pay)",
        "breaks: contract default/cel: predicates.big: rows was removed (source default/pay)",
        "breaking: checked 1 mapping and 6 contracts",
    ]


def test_a_remote_reference_fails_unless_that_is_allowed(run):
    for option, code in (("", 1), ("--allow-unchecked", 0)):
        done = run(f"{OFFLINE} --json {option}", "job: {type: string}", "job: {$ref: job.json}")
        assert (done.exit_code, json.loads(done.stdout)["verdict"]) == (code, "unchecked")


def test_registered_interface_is_the_baseline_for_impact(run, monkeypatch):
    shared = SimpleNamespace(notes=Notes(), write=lambda: None)
    sources = {("default", "pay"): SimpleNamespace(document=load_source_documents(SOURCE, "s")[0])}
    for module in (interfaces, interface_impact):
        monkeypatch.setattr(module, "site_notes", lambda ctx: (shared, sources))
    with pytest.raises(UsageError, match="default/other has not been applied"):
        run("add old.yaml --source other")
    for is_new in (True, False):
        assert json.loads(run("add old.yaml --source pay --json").stdout)["interfaces"][0]["changed"] is is_new
    assert "Run" in run("list").stdout
    assert json.loads(run("show pay").stdout) == json.loads(run("show pay --json").stdout)["interfaces"][0]["document"]
    assert run("impact new.yaml --contracts all.yaml").exit_code == 0
    assert "rows was removed" in run("impact new.yaml --contracts all.yaml", "rows", "n").stdout
    run("remove pay --json")
    assert json.loads(run("list --json").stdout) == {"interfaces": []}
    with pytest.raises(UsageError, match="specify --source or --mapping"):
        run("impact new.yaml")


def test_another_site_gets_the_interface_and_a_large_one_is_rejected():
    here = Notes()
    there = Notes()
    tree = {"type": "object", "title": "Run"}
    register(here, ("acme", "pay"), tree, (), 1)
    with pytest.raises(UsageError, match="compare files with --old"):
        register(here, ("acme", "pay"), tree | {"description": os.urandom(140_000).hex()}, (), 2)
    for key, value in here.lacking("dr", 3).items():
        there.read("dr", key, value)
    assert registered(there, 3)["acme", "pay"].tree() == tree


ALIASES = "a0: &a0 [x, x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}, *a{n}]\n" for n in range(40))
BAD = {
    "0 documents": b"",
    "is not text": b"\x80",
    "neither JSON nor YAML": b"a: [",
    "is not an AsyncAPI": b"name: x",
    "convert it": b"swagger: '2.0'",
    "no message": b"asyncapi: 3.0.0",
    "nesting": b"[" * 100_000,
    "levels of nesting": b"[" * 150 + b"]" * 150,
    "more than 500000 values": ALIASES.encode(),
    "before its anchor": b"&a [*a]",
    "longer than": b" " * 4_194_305,
}


@pytest.mark.parametrize("reason", BAD)
def test_invalid_document_is_rejected_in_one_line(tmp_path, reason):
    (tmp_path / "x").write_bytes(BAD[reason])
    with pytest.raises(UsageError, match=reason) as error:
        interface_of(read_tree(tmp_path / "x"), "x")
    assert "\n" not in str(error.value)
