"""Checks, dry runs and suggestions say when a contract would rest on Spark's `COMPLETE` alone."""

import json
from contextlib import closing

import msgspec
import pytest

from finality.core.contracts.read_yaml import load_contract
from finality.features.contracts.preview import preview
from finality.features.contracts.stored_runs import Effort, Period
from finality.sources.base import SourceSettings
from finality.sources.openlineage import OpenLineage
from support.across_runs.indexed_site import IndexedSite
from support.command import finality
from support.records.spark_recordings import recording

WARNING = "rests on Spark's COMPLETE alone"
DAY = 86_400 * 10**9
FIRST = 20_000 * DAY
ROWS = {"targetState": {"metrics": {"rows_out": ">= 0"}}}


def document(name, selector, **spec):
    head = {"apiVersion": "finality.dev/v1alpha1", "kind": "StatefulJob", "metadata": {"name": name}}
    return json.dumps(head | {"spec": {"selector": selector, **spec}})


def write_contracts(folder, *documents):
    (folder / "contracts.yaml").write_text("\n---\n".join(documents))


def write_events(folder, name, days=1):
    events = [event for day in range(days) for event in recording(name, FIRST + day * DAY, day).events]
    (folder / "events.ndjson").write_text("".join(json.dumps(event) + "\n" for event in events))


def test_the_check_warns_if_the_selector_shows_spark(tmp_path):
    write_contracts(
        tmp_path,
        document("label", {"labels": {"integration": "SPARK"}}),
        document("namespace", {"source": "openlineage", "series": "prod-spark.*"}),
        document("query", {"job": "prod.nightly.adaptive_spark_plan.*"}),
        document("rows", {"series": "spark.nightly.*"}, **ROWS),
        document("wrapper", {"source": "script", "series": "spark.nightly"}),
        document("task", {"series": "airflow.sales.spark_submit"}),
        document("word", {"series": "sparkle.load"}),
    )
    done = finality("contracts", "check", "contracts.yaml", "--json", folder=tmp_path)
    assert done.code == 0, done.out
    assert [WARNING in json.dumps(row) for row in done.document["files"]] == [True] * 4 + [False] * 3


@pytest.mark.parametrize(
    ("name", "warned"),
    [("plain-four-writes", ["application", "totals", "orders"]), ("wrapped-four-writes", ["totals", "orders"])],
)
def test_a_dry_run_names_the_contracts_even_if_they_require_a_row_count(tmp_path, name, warned):
    write_events(tmp_path, name)
    write_contracts(
        tmp_path,
        document("application", {"series": "*.nightly"}),
        document("totals", {"series": "*_totals"}),
        document("orders", {"series": "*_orders"}, **ROWS),
    )
    done = finality("contracts", "dry-run", "contracts.yaml", "events.ndjson", "--json", folder=tmp_path)
    assert [note.partition(":")[0] for note in done.document["notes"] if WARNING in note] == warned
    outcomes = [row["outcome"] for row in done.document["results"] if row["contract"] == "orders"]
    assert sorted(outcomes) == ["SATISFIED", "UNPROVEN"]


def test_a_dry_run_on_history_warns_too(tmp_path):
    source = OpenLineage(SourceSettings())
    contract, _ = load_contract(document("application", {"series": "*.nightly"}), "contract")
    with closing(IndexedSite(tmp_path / "index.sqlite", [])) as site:
        site.tick(FIRST + DAY)
        for record in recording("plain-error", FIRST).events:
            for event in source.map(json.dumps(record).encode(), ()).events:
                site.event(msgspec.to_builtins(event))
        found = preview(site.jobs, [contract], [], Period(0, FIRST + DAY), Effort(1000, 600))
    assert sum(WARNING in note for note in found.notes) == 1


def test_a_suggestion_does_not_claim_to_notice_failures(tmp_path):
    write_events(tmp_path, "wrapped-caught", 6)
    events = tmp_path / "events.ndjson"
    words = ("contracts", "suggest", "events.ndjson")
    assert "It notices a run that fails." in finality(*words, folder=tmp_path).out
    events.write_text(events.read_text().replace("finality-exec", "airflow"))
    text = finality(*words, folder=tmp_path).out
    assert WARNING in text
    assert "It notices a run that fails." not in text
