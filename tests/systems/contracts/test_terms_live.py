"""Terms across runs on two real sites give the outcomes of a dry run, through a kill and a forced failover."""

from __future__ import annotations

import json
import shlex
import time

import yaml

from manual.pages import runbook
from serve.served import request, write_config
from support.across_runs.dependent_runs import MINUTE, SPECS, contract, document, dry_run, history, key
from support.command import finality
from support.waiting import until

HOUR = 60 * MINUTE


def send(site, events):
    for event in events:
        until(lambda event=event: request(f"{site.url}/api/v1/events/canonical", event)[0] == 202, "the API")


def shown(site):
    page = site.get("jobs?limit=1000") or {"jobs": []}
    return {row["key"]: (row["outcome"], row["delta"], "NO_HISTORY" in row["marks"]) for row in page["jobs"]}


def test_the_outcomes_are_those_of_the_dry_run(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1, ("primary", "dr"))
    primary = serve(config)
    dr = serve(config, site="dr")
    primary.logs("alerts_begin")
    contracts = [contract(name, spec, settle="2s") for name, spec in SPECS.items()]
    (tmp_path / "c.yaml").write_text(yaml.safe_dump_all(document(*row, settle="2s") for row in SPECS.items()))

    def command(*words):
        return finality("--config", config, *words, folder=tmp_path)

    assert command("contracts", "apply", "c.yaml").code == 0
    events = history(3, (time.time_ns() // HOUR - 20) * HOUR, 12)
    said = dry_run(contracts, events, tmp_path).said
    expected = {job: (row["outcome"], row["delta"], "NO_HISTORY" in row.get("marks", ())) for job, row in said.items()}

    send(primary, events[::3])
    until(lambda: primary.metric("finality_evidence_records_total")[0][1] > 0, "the first evidence")
    primary.process.kill()
    primary = serve(config)
    send(primary, events[1::3])
    until(lambda: len(shown(dr)) > len(expected) // 2, "replication")
    broker = stack1.brokers("primary")[0]
    primary.process.kill()
    broker.kill()
    try:
        assert command(*shlex.split(runbook("Failover")[1])[1:]).code == 0
        dr.logs("alerts_begin")
    finally:
        broker.start(deadline_s=120)
    send(dr, events[2::3])

    def differences():
        found = shown(dr)
        return {job: (found.get(job), row) for job, row in expected.items() if found.get(job) != row}

    until(lambda: not differences(), lambda: f"the dry run's outcomes: {differences()}")
    job = next(job for job, row in said.items() if "/report-" in job and row["outcome"] == "SATISFIED")
    answer = json.loads(command("jobs", "show", job, "--site", "dr", "--json").out)
    assert answer["judged_by"]["after.import"] == key("import", job.rpartition("-")[2])
    assert command("verify", "--site", "dr").code == 0
