"""Ingest maps OpenLineage events to the same input records with and without the accelerator."""

from __future__ import annotations

import json
import os
from random import Random

import pytest

from accelerator.test_same_input import written
from bench.workloads import write_workload
from finality.options import RedactOptions
from finality.sources.reading.lineage_facets import WANTED
from finality.sources.reading.payload import object_at
from finality.workers.ingest import map_batch
from support.records.lineage_samples import lineage_samples, wanted_parts

SEEDS = range(2 * (int(os.environ.get("FINALITY_EFFORT", "0")) or 1))
TIMES = (
    "2026-03-01T10:00:00Z",
    "2026-03-01T11:00:00.5+01:00",
    "2031-01-01T00:00:00.123456Z",
    "2026-03-01 10:00:00",
    "",
)
COUNTS = (0, 1, 2, 7, -1, 999_999, 10**6, 2**63 - 1, 2**63, 1.0, "2", True)
NAMES = (
    "a",
    "a.b",
    "a/b",
    "a b",
    "a#1",
    "é",
    'q"',
    "x" * 129,
    "x" * 300,
    "x" * 600,
    "",
    "finality-1",
    "password=hunter22",
)
URLS = ("https://a/b?c=d", "http://a", "https://a b", "ftp://a", "https:///", "https://u:hunter22@a/", "https://é", "")
MESSAGES = ("no", " no", "no\n", "a\nb and so on", "é", "\u001fa", "a\\", "x" * 1_100, "token=abcdef123456", "")
CHOICES = {
    "eventType": ("START", "RUNNING", "COMPLETE", "FAIL", "ABORT", "OTHER", "", "NEW"),
    "producer": ("https://example.com/integration/dagster", "other"),
    "integration": ("AIRFLOW", "SPARK", "DBT", "x" * 129),
    "jobType": ("JOB", "TASK", "SQL_JOB", "MODEL"),
    "run_type": ("scheduled", "DagRunType.BACKFILL", "manual", "asset_triggered", "operator_triggered", "new", "İ", ""),
    "run_id": ("finality__" + "a" * 32, "manual__2026-03-01T10:00:00+00:00"),
    "namespace": ("finality-exec", *NAMES),
    "key": ("trigger", "user", "integration", "finality_order", *NAMES),
    "message": ("asset planned for run 1", *MESSAGES),
    **dict.fromkeys(("eventTime", "queued_dttm", "run_after", "data_interval_end"), TIMES),
    **dict.fromkeys(("nominalStartTime", "nominalEndTime"), TIMES),
    **dict.fromkeys(("try_number", "retries", "map_index", "rowCount", "size"), COUNTS),
    "duration": (4.058919, 0.0000005, 1e-7, 90, 0, -1.5, 999_999_999.5, 1e9, 1e300, "2", True),
    **dict.fromkeys(("log_url", "historyUrl", "proxyUrl", "uiWebUrl"), URLS),
}


def change(box, wanted, rng):
    """Set, replace or remove one of the members that the source reads, at any depth."""
    while True:
        name = rng.choice([*(name for name in wanted if name != "*"), *(["facets"] * 6 * ("facets" in wanted))])
        if wanted[name] is None or rng.random() < 0.05:
            break
        is_list = name in ("inputs", "outputs") or "key" in wanted[name]
        if type(box.get(name)) is not (list if is_list else dict):
            box[name] = [] if is_list else {}
        box = box[name]
        wanted = wanted[name]
        if is_list:
            box += [{} for _ in range(rng.choice((1, 1, 2, 40)))]
            box = rng.choice([item for item in box if type(item) is dict])
    box[name] = rng.choice(CHOICES.get(name, NAMES) if rng.random() < 0.85 else (None, {}, {"x": 1}, [], 1, "a"))
    if rng.random() < 0.1:
        del box[name]


def varied(samples, rng, count):
    small = [json.dumps(wanted_parts(json.loads(value), WANTED)) for value in samples]
    for _ in range(count):
        event = json.loads(rng.choice(small))
        if rng.random() < 0.3:
            event["eventType"] = rng.choice(CHOICES["eventType"])
        for _ in range(rng.randrange(5)):
            change(event, WANTED, rng)
        yield json.dumps(event, ensure_ascii=rng.random() < 0.2).encode()


@pytest.fixture(autouse=True)
def _every_record_is_tried(monkeypatch):
    monkeypatch.setattr(map_batch, "_UNUSUAL", 1)


@pytest.mark.parametrize("seed", SEEDS)
def test_varied_and_damaged_events_are_mapped_alike(seed):
    rng = Random(seed)
    assert written("openlineage", varied(lineage_samples(), rng, 4_000), rng, damage=0.05) > 0.2


def test_redaction_applies_to_the_events_that_the_accelerator_maps():
    rng = Random(0)
    values = list(varied(lineage_samples(), rng, 600))
    assert written("openlineage", values, rng, RedactOptions(drop_messages=True)) > 0.1
    assert written("openlineage", values, rng, RedactOptions(mask_messages=("no",))) > 0.1
    assert written("openlineage", values, rng, RedactOptions(mask_labels=("user",))) == 0


@pytest.mark.parametrize("integration", ["AIRFLOW", "SPARK", "DBT"])
def test_most_real_events_of_each_integration_take_the_fast_path(integration):
    def is_chosen(event):
        kind = object_at(event, "job", "facets", "jobType")
        return kind.get("integration") == integration and kind.get("jobType") != "DAG"

    values = [value for value in lineage_samples() if is_chosen(json.loads(value))]
    assert written("openlineage", values, Random(0), damage=0) > 0.5


def test_the_benchmark_events_of_openlineage_take_the_fast_path(tmp_path):
    events = write_workload("openlineage", tmp_path, 300).events.read_bytes().splitlines()
    assert written("openlineage", events, Random(0), damage=0) > 0.9


@pytest.mark.outside_data
def test_public_events_are_mapped_alike(outside_data):
    values = (outside_data / "openlineage/events.ndjson").read_bytes().splitlines()
    rng = Random(0)
    assert written("openlineage", [*values, *varied(values, rng, 2_000)], rng, damage=0.02) > 0.2
