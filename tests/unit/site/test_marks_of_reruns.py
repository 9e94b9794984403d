"""Recorded events with the mark of a rerun go through ingest's mapping and the folds of several partitions."""

from __future__ import annotations

import gzip
import json
import re
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from finality.core.event import ORDER_LABEL
from finality.core.interfaces import RawRecord, SourcePartition
from finality.core.records import EVENT, Record
from finality.features.schedules.missed_run_events import missed_job
from finality.features.schedules.started_runs import BegunRuns, selectors_of
from finality.options import RedactOptions
from finality.sources.event_rules import RuleSettings, with_rules
from finality.sources.registry import source_by_name
from finality.workers.ingest.map_batch import BatchMapper, Session
from support.contract_documents import contract
from support.histories.long_partition import LongPartition, key
from support.records.ingest_output import unpacked

DATA = Path(__file__).parents[2] / "data" / "producers"
RULE = {"on": "VIOLATED", "action": "again", "budget": 1}
ID = "ab" * 16
Records = Callable[[str], list[str]]


def recorded(name: str, pattern: str, marked: str) -> Records:
    def records(ident: str) -> list[str]:
        lines = [json.dumps(json.loads(line)) for line in gzip.decompress((DATA / name).read_bytes()).splitlines()]
        return [re.sub(pattern, marked.replace("ID", ident), line) for line in lines]

    return records


def kubernetes(ident: str) -> list[str]:
    metadata = {"name": f"finality-{ident}", "namespace": "batch", "labels": {ORDER_LABEL: ident}}
    owner = {"apiVersion": "batch/v1", "kind": "Job", "uid": "u1", "controller": True}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata | {"uid": "u2", "ownerReferences": [owner]}}
    status = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata | {"uid": "u1"}, "status": status}
    return [json.dumps(pod | {"status": {"phase": "Failed"}}), json.dumps(job)]


def slurm(ident: str, number: str = "4711") -> list[str]:
    row = {"JobID": number, "JobName": f"finality-{ident}", "State": "COMPLETED", "ExitCode": "0:0"}
    return ["|".join(row), "|".join(row.values())]


AIRFLOW = recorded("airflow.ndjson.gz", r'"run_id": "[^"]*"', '"run_id": "finality__ID"')
DBT_LOG = recorded("dbt-log.jsonl.gz", r'"extra": \{\}', '"extra": {"FINALITY_ORDER": "finality-ID"}')
DBT_LINEAGE = recorded(
    "dbt.ndjson.gz",
    r'\{"key": "openlineage_client_version"',
    r'{"key": "finality_order", "source": "USER", "value": "finality-ID"}, \g<0>',
)


def ingested(folder: Path, name: str, lines: list[str]) -> list[tuple[int, bytes]]:
    """What ingest writes to three partitions. Redaction drops every label that it can."""
    (folder / "records").write_text("\n".join(lines) + "\n")
    source = source_by_name(name)
    ruled = with_rules(source, RuleSettings(RedactOptions(drop_labels=("*",))))
    place = SourcePartition("raw", "id", 0)
    readings = enumerate(source.read(folder / "records"))
    batch = [RawRecord(place, Record(0, number, None, one.value, one.headers)) for number, one in readings]
    mapper = BatchMapper(3, lambda *_: ruled, {}, 10**6, Counter())
    return unpacked(mapper.map(batch, {place: Session(0)}))


@pytest.mark.parametrize(
    ("source", "records", "kind", "phase"),
    [
        ("kubernetes", kubernetes, "job", "SUCCEEDED"),
        ("slurm", slurm, "job", "SUCCEEDED"),
        ("openlineage", AIRFLOW, "run", "FAILED"),
        ("dbt", DBT_LOG, "invocation", "FAILED"),
        ("openlineage", DBT_LINEAGE, "run", "FAILED"),
    ],
)
def test_a_marked_run_is_the_second_attempt_in_every_partition(
    tmp_path: Path, source: str, records: Records, kind: str, phase: str
) -> None:
    parts = [LongPartition({"settle": "none", "compensations": [RULE]}) for _ in range(3)]
    for part in parts:  # The request ID is the same in each, which shows that the original can be anywhere.
        part.event("FAILED")
    (ident,) = {entry["id"] for part in parts for entry in part.entries if entry["kind"] == "command"}
    for partition, value in ingested(tmp_path, source, records(ident)):
        parts[partition].record(EVENT, value)
    for part in parts:
        outcome = part.last(key(1))
        (rerun,) = outcome["reruns"]
        assert outcome["phase"] == phase
        assert outcome["attempts"] == 2
        assert rerun.split("/")[3] == kind
        assert all("RERUN" in entry["marks"] for entry in part.entries if entry.get("job", key(1)) != key(1))


def test_an_element_of_a_slurm_array_repairs_nothing(tmp_path: Path) -> None:
    ((_, value),) = ingested(tmp_path, "slurm", slurm(ID, "4711_1"))
    assert json.loads(value)["labels"] == {ORDER_LABEL: ID}
    assert b"repairs" not in value


def test_a_make_up_run_repairs_the_missed_job_and_fills_no_slot(tmp_path: Path) -> None:
    spec: dict[str, Any] = {"selector": {"job": "*"}, "expect": {"cron": "0 5 * * *"}, "compensations": [RULE]}
    part = LongPartition(spec | {"settle": "none"})
    scheduled = contract(spec)
    missed = missed_job(scheduled, part.time, part.time)
    part.event(**missed)
    runs = BegunRuns()
    selectors = selectors_of([scheduled])
    for partition, value in ingested(tmp_path, "slurm", slurm(part.entries[-1]["id"])):
        assert runs.take(value, selectors, part.time, part.time) is None
        if partition == 0:
            part.record(EVENT, value)
    assert (part.outcomes(missed["job"]), part.last(missed["job"])["attempts"]) == (["outcome SATISFIED"], 1)


@pytest.mark.parametrize(
    ("source", "records"),
    [
        ("openlineage", recorded("airflow.ndjson.gz", r'"run_id": "[^"]*"', '"run_id": "finality_action__ID"')),
        ("kubernetes", lambda ident: [text.replace(ORDER_LABEL, "other") for text in kubernetes(ident)]),
    ],
)
def test_other_work_that_an_action_started_gets_no_action(source, records):
    adapter = with_rules(source_by_name(source), RuleSettings())
    events = [event for text in records(ID) for event in adapter.map(text.encode(), ()).events]
    assert {event.job for event in events if "finality.no_action" in event.metrics} == {event.job for event in events}
    assert not any(event.repairs or ORDER_LABEL in event.labels for event in events)
