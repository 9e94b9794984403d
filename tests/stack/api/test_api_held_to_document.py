"""The API answers as the document in `schemas/` says, whatever is asked: schemathesis asks at every address."""

from __future__ import annotations

import json
import re
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from finality.api.http.serve import Server
from finality.lab.stack import Stack
from finality.runtime.telemetry.http_endpoints import Address
from support.api.api_case import ApiCase, model_events
from support.api.served_site import ServedSite
from support.api_document import DOCUMENT
from support.servers.environments import clean_variables, programs_of
from support.waiting import until

pytestmark = pytest.mark.release
SECONDS = 600  # far more than it takes: the number of cases bounds it, not the time
STREAM = "/api/v1/events/stream"
OPERATIONS = "/api/v1/operations/"
RULES = """
[parameters]
"path.key" = "acme/canonical/nightly/training/ranking-0309"
"path.source" = "canonical"
"path.event" = "start"

[checks]  # 503 is what the document promises when brokers are slow, as on a busy machine
not_a_server_error.expected-statuses = ["2xx", "3xx", "4xx", "503"]

[[operations]]  # These have rules that a schema cannot state, such as the length of a report's period.
include-path-regex = "^/api/v1/(contracts|events/.source|jobs/.key./rerun$|lineage|ping|report|script-runs|silences)"
checks.positive_data_acceptance.enabled = false

[[operations]]  # A timeline has at most 26 hours, and an output needs a valid name of a script.
include-path-regex = "^/api/v1/(timeline|script-outputs)$"
checks.positive_data_acceptance.enabled = false

[[operations]]  # A token needs a free name and a valid lifetime. The test must not revoke its own token.
include-path = "/api/v1/tokens"
parameters = { "query.name" = "absent" }
checks.positive_data_acceptance.enabled = false

[[operations]]  # These need valid job keys, documents and durations.
include-path-regex = "^/api/v1/(operations/|excuses|series/(show|settings|audience|pause|re.*|delete|(un)?share)$)"
parameters = { "query.site" = "primary" }
checks.positive_data_acceptance.enabled = false

[[operations]]  # These need a known series, a valid schedule, and a destination that the site allows.
include-path-regex = "^/api/v1/(destinations|monitors|summaries)/"
parameters = { "query.site" = "primary" }
checks.positive_data_acceptance.enabled = false

[[operations]]  # A label must have the form name=value, and two labels must not share a name.
include-path-regex = "^/api/v1/(series(/metrics)?|approvals|at-risk)$"
parameters = { "query.label" = "team=data" }

[[operations]]  # A cause is a JSON object with known keys, and `counted` needs a tenant and a contract.
include-path-regex = "^/api/v1/jobs(.csv|.ndjson)?$"
parameters = { "query.cause" = "{}", "query.counted" = "" }

[[operations]]  # A correction must be a valid event in the format of its source.
include-path = "/api/v1/dead-letters/corrections/{source}"
checks.positive_data_acceptance.enabled = false

[[operations]]  # The agent's report is internal, so the document gives only an example.
include-path = "/api/v1/agent-reports"
checks.positive_data_acceptance.enabled = false

[[operations]]  # A policy must be satisfiable and stay within its tenant, and a claim needs valid quantities.
include-path-regex = "^/(v1/policy|api/v1/claims$)"
checks.positive_data_acceptance.enabled = false
"""


def operations_tried(address: str, folder: Path, *words: str) -> int:
    """How many operations were tried; fails where anything was found."""
    rules = folder / "schemathesis.toml"
    rules.write_text(RULES, "utf-8")
    command = [
        *(programs_of("schemathesis") / "schemathesis", f"--config-file={rules}", "run", DOCUMENT, f"--url={address}"),
        *("--phases=examples,coverage,fuzzing", "--max-examples=15", "--seed=7", "--generation-deterministic"),
        *("--suppress-health-check=all", "--request-timeout=120", "--no-color", *words),
    ]
    done = subprocess.run(
        command, cwd=folder, env=clean_variables(), capture_output=True, text=True, timeout=SECONDS, check=False
    )
    assert done.returncode == 0, done.stdout[-12_000:] + done.stderr[-2_000:]
    (count,) = re.findall(r"Tested: (\d+)", done.stdout)
    return int(count)


def test_responses_conform_to_the_openapi_document(stack1: Stack, tmp_path: Path) -> None:
    document = json.loads(DOCUMENT.read_text("utf-8"))
    with closing(ServedSite(stack1, tmp_path, guarded=True)) as site:
        assert site.request("openapi.json") == document
        site.start_validator()
        site.command("alerts", "silence", "--contract", "night*", "--reason", "disks", "--for", "2h", "--owner", "me")
        site.replay_model_runs()
        until(lambda: site.request("job-alerts") and site.request("silences"), "an alert and a silence to be shown")
        excluded = f"--exclude-path-regex=^({STREAM}|{OPERATIONS})"
        count = operations_tried(site.address, tmp_path, excluded, f"-HAuthorization: Bearer {site.token}")
        until(lambda: "acme/canonical/prod/nightly/7" in site.outcomes(), "the job of the document's example")
    assert count == sum(len(row) for path, row in document["paths"].items() if not path.startswith(OPERATIONS)) - 1


def test_operation_routes_conform_to_the_openapi_document(stack1: Stack, tmp_path: Path) -> None:
    """Most of these requests read from Kafka, so there are fewer for each route."""
    words = (f"--include-path-regex=^{OPERATIONS}", "--phases=fuzzing", "--max-examples=8")
    with closing(ServedSite(stack1, tmp_path, guarded=True)) as site:
        site.replay_model_runs()
        count = operations_tried(site.address, tmp_path, *words, f"-HAuthorization: Bearer {site.token}")
    assert count == sum(path.startswith(OPERATIONS) for path in json.loads(DOCUMENT.read_text("utf-8"))["paths"])


def test_stream_route_conforms_to_the_openapi_document(tmp_path: Path) -> None:
    """Schemathesis waits for the end of each answer, and only a service that is stopping ends its streams."""
    with closing(ApiCase(tmp_path, model_events(), 1)) as case:
        case.read()
        case.principal = lambda headers, _: case.principals[""] if headers.get("authorization") == "Bearer t" else None
        with closing(Server(case.app, Address("127.0.0.1", 0))) as server:
            case.changes.end()
            words = (f"--include-path={STREAM}", "-HAuthorization: Bearer t")
            assert operations_tried(f"http://{server.address}", tmp_path, *words) == 1
