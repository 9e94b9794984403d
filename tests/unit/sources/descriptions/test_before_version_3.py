"""Below fold version 3, every source gives the bytes that release 7594eb5 gave."""

from __future__ import annotations

import json
from contextlib import suppress
from hashlib import sha256

import pytest

from finality.core.errors import Rejected
from finality.core.event import encode_event
from finality.sources.older_fold_versions import as_folded
from finality.sources.registry import source_by_name
from support.records.mapped_files import DATA
from support.records.scheduled_records import RETRIED_PIPELINE, airflow_run, cron_job
from support.records.truth_tables import SETS

DUE = "2026-05-04T05:00:00Z"
TAGGED = {"tags": {"tags": [{"key": "trigger", "value": "mine"}]}, "airflowState": {"tasksState": {"load": "failed"}}}
TIMER = {"actions": [{"causes": [{"_class": "hudson.triggers.TimerTrigger$TimerTriggerCause"}]}]}
FILES = {one.source: list(one.files) for one in SETS}
FILES["google-borg"] = FILES["google-borg"][:1]
FILES["openlineage"] += [DATA / "producers" / "airflow.ndjson.gz", DATA / "producers" / "dbt.ndjson.gz"]
FILES["dbt"] += [DATA / "producers" / "dbt-log.jsonl.gz"]
RECORDS = {
    "github": [{"workflow_run": {"id": 1, "status": "queued", "event": "schedule"}}],
    "gitlab": RETRIED_PIPELINE,
    "jenkins": [{"number": 1, "url": "https://ci.example.com/job/a/1/", "result": "SUCCESS", **TIMER}],
    "kubernetes": [cron_job({"batch.kubernetes.io/cronjob-scheduled-timestamp": DUE}, {"trigger": "mine"})],
    "openlineage": [airflow_run("FAIL", "05-04T05:20", "r", {"run_type": "scheduled", "run_after": DUE}, **TAGGED)],
}
# What `digest` returns with the package of release 7594eb5.
RELEASED = {
    "openlineage": "acfdfbd90f12503e",
    "dbt": "1e73f8f298b8432d",
    "github": "3387ce4c6c7d7c44",
    "gitlab": "7658bcccf2e03f2b",
    "jenkins": "24680c7b6fbe599a",
    "kubernetes": "a57f257ec286ddff",
    "slurm": "fbf5b0a86d903e45",
    "temporal": "6380f5338d2ad90f",
    "google-borg": "78319512909f3b47",
}


def digest(name: str) -> str:
    source = source_by_name(name)
    folded = as_folded(source, 2)
    records = [(reading.value, reading.headers) for file in FILES[name] for reading in source.read(file)]
    total = sha256()
    for value, headers in records + [(json.dumps(record).encode(), ()) for record in RECORDS.get(name, ())]:
        with suppress(Rejected):
            total.update(b"".join(map(encode_event, folded.map(value, headers).events)))
    return total.hexdigest()[:16]


@pytest.mark.parametrize("name", FILES)
def test_a_site_on_fold_version_2_gets_the_events_of_the_release(name: str) -> None:
    assert digest(name) == RELEASED[name]
