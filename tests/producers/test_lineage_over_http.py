"""The real OpenLineage client sends to the API with its default endpoint, with and without gzip."""

from __future__ import annotations

import subprocess

import pytest

from support.api.intake_case import IntakeCase
from support.servers.environments import clean_variables, programs_of

pytestmark = pytest.mark.release
EMIT = """
import sys, uuid
from openlineage.client import OpenLineageClient
from openlineage.client.event_v2 import DatasetEvent, Job, JobEvent, Run, RunEvent, RunState, StaticDataset

now, job = "2026-11-30T21:15:25Z", Job("prod", "etl")
for more, state in (({}, RunState.COMPLETE), ({"compression": "gzip"}, RunState.FAIL)):
    transport = {"type": "http", "url": sys.argv[1], "auth": {"type": "api_key", "apiKey": sys.argv[2]}, **more}
    client = OpenLineageClient(config={"transport": transport})
    client.emit(JobEvent(eventTime=now, job=job))
    client.emit(DatasetEvent(eventTime=now, dataset=StaticDataset("db", "orders")))
    client.emit(RunEvent(eventTime=now, eventType=state, run=Run(str(uuid.uuid4())), job=job))
"""


def test_the_client_needs_only_a_url_and_a_token(tmp_path):
    case = IntakeCase()
    try:
        token = case.access.add("producer", ("default",)).text
        words = [programs_of("openlineage") / "python", "-c", EMIT, case.serve(), token]
        done = subprocess.run(words, cwd=tmp_path, env=clean_variables(), capture_output=True, text=True, check=False)
    finally:
        case.close()
    assert done.returncode == 0, done.stderr
    assert [(event.series, event.phase) for event in case.events] == [("prod.etl", "SUCCEEDED"), ("prod.etl", "FAILED")]
