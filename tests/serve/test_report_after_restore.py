"""The report of a past period keeps its first outcomes and its objective at a restored site, and verifies there."""

import json
import time

import pytest

from serve.own_topics import command
from serve.served import request, write_config
from support.command import finality

pytestmark = pytest.mark.release
CONTRACT = """\
apiVersion: finality.dev/v1alpha1
kind: StatefulJob
metadata: {name: load, tenant: acme}
spec: {selector: {series: load}, settle: none, objective: {met: "%d%%"}}
"""
PERIOD = ("report", "--since", "20d", "--until", "5d", "--json")


def test_a_report_survives_a_restore(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    site = serve(config)
    site.logs("alerts_begin")

    def apply(target):
        (tmp_path / "contract.yaml").write_text(CONTRACT % target)
        command(config, "contracts", "apply", "contract.yaml")

    def run(ident, phase, outcome, days_ago, attempt):
        job = f"acme/canonical/prod/run/{ident}"
        end = time.time_ns() - days_ago * 86_400 * 10**9
        event = {"job": job, "series": "load", "phase": phase, "start": str(end - 10**9), "end": str(end)}
        assert request(f"{site.url}/api/v1/events/canonical", event | {"attempt": attempt})[0] == 202
        site.shows(job, outcome)

    apply(90)
    run("bad", "FAILED", "VIOLATED", 10, 1)
    run("fixed", "FAILED", "VIOLATED", 10, 1)
    run("fixed", "SUCCEEDED", "SATISFIED", 0, 2)
    apply(10)
    command(config, "jobs", "excuse", "acme/canonical/prod/run/bad", "--reason", "a holiday")
    before = command(config, *PERIOD).document

    serve.kill_all()
    config.write_text(f'{config.read_text()}[archive]\nlocation = "archive"\n')
    command(config, "archive", "write", "--once")
    (tmp_path / "new").mkdir()
    target = write_config(tmp_path / "new", stack1)
    command(target, "archive", "restore", "--location", config.with_name("archive"))
    serve(target).logs("alerts_begin")

    saved = tmp_path / "report.json"
    for report in (before, command(target, *PERIOD).document):
        (row,) = report["contracts"]
        assert row["first_outcomes"] == {"VIOLATED": 2}
        assert row["target"] == 90
        assert row["verdict"] == "missed"
        assert row["runs"]["repaired"] == 1
        assert row["runs"]["excused"] == 1
        saved.write_text(json.dumps(report))
        assert command(target, "verify", "--report", saved, "--json").document["runs"] == 2
    row["runs"]["met"] += 1
    saved.write_text(json.dumps(report))
    done = finality("--config", target, "verify", "--report", saved, folder=tmp_path)
    assert done.code == 4, done
    assert "acme/load.runs.met" in done.err, done
