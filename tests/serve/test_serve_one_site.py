"""`finality serve` at one site, on real servers: first start, alerts, restarts, selection and fatal errors."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import sys
import time

import grpc
import pytest

from finality.api.stream.server import SERVICE, message
from finality.kafka.client.connection import open_admin
from finality.kafka.setup.whole_namespace import topic_names
from finality.lab.demo import packaged
from finality.settings import load_context
from finality.site.open_site import open_site
from serve.served import request, write_config
from support.command import finality
from support.engine.project import known_outcomes
from support.waiting import until
from support.web.alert_receivers import SECRET, WebhookServer

SITE = ("ingest", "reconciler", "projector", "api", "validator")
JOB = "acme/canonical/prod/nightly/7"


def command(config, *words):
    done = finality("--config", config, *words, folder=config.parent)
    assert done.code == 0, done.err
    return done


def scripts_report_their_runs(site, receiver, folder):
    """`finality exec` and two pings give one run each, and the error output reaches an alert."""
    variables = {
        "PATH": os.defpath,
        "FINALITY_BACKGROUND": "none",
        "FINALITY_URL": site.url,
        "FINALITY_SPOOL": str(folder / "spool"),
    }
    words = ["exec", "--name", "backup", "--tenant", "ops", "--", "sh", "-c", "echo 'the disk is full' >&2; exit 3"]
    assert subprocess.run([sys.executable, "-m", "finality", *words], env=variables, check=False).returncode == 3
    for ending in ("start", "0"):
        until(lambda path=f"{site.url}/api/v1/ping/report/{ending}?tenant=ops": request(path) == (200, "OK"), ending)

    def runs():
        return sorted(
            (job["series"], job["outcome"] or "") for job in (site.get("jobs?tenant=ops") or {}).get("jobs", ())
        )

    until(lambda: runs() == [("backup", "VIOLATED"), ("report", "SATISFIED")], lambda: f"two runs: {runs()}")
    until(lambda: "the disk is full" in str(receiver.bodies), "the error output in an alert")


def test_one_process_creates_its_topics_and_alerts_on_a_failed_job(serve, stack1, tmp_path):
    receiver = WebhookServer(lambda: time.time_ns() // 10**6)
    hook = f'[alerts.receivers.hook]\nkind = "webhook"\nurl = "{receiver.url}/hook"\nkey = "{SECRET}"\n'
    config = write_config(tmp_path, stack1, more=f"{hook}[fleets.etl]\n")
    try:
        site = serve(config, "--grpc-listen", "127.0.0.1:0", "--scaler-listen", "127.0.0.1:0")
        site.runs(*SITE, "scaler")
        site.logs("alerts_begin")
        assert f"The dashboard is at {site.url}\n" in site.process.output
        site.send(JOB, "FAILED")
        site.shows(JOB, "VIOLATED")
        until(lambda: receiver.bodies, "the alert")
        until(lambda: site.get("job-alerts"), "the alert in the API, through the shared notes")
        assert [body["data"]["cause"] for body in receiver.bodies] == ["VIOLATED"]
        scripts_report_their_runs(site, receiver, tmp_path)
    finally:
        receiver.close()
    ask = grpc.insecure_channel(site.logs("listening", service="validator")["address"]).unary_unary(
        f"/{SERVICE}/GetJob", message("JobRequest").SerializeToString, message("Job").FromString
    )
    assert ask(message("JobRequest")(key=JOB), timeout=60).outcome == "VIOLATED"
    assert [path.name for path in tmp_path.glob("*.sqlite")] == ["primary.sqlite"]
    assert command(config, "setup", "check", "--json").document["differences"] == []

    site.process.signal(signal.SIGTERM)
    site.process.assert_exits(0)
    assert {line["service"] for line in site.events("stopped")} == {"serve", *SITE, "scaler"}


@pytest.mark.release
def test_the_borg_sample_has_its_known_outcomes_despite_a_kill(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    known = {key: outcome for key, (_, outcome) in known_outcomes().items() if "google-borg" in key}
    assert len(known) == 54_042
    first = serve(config, "--log-time", "events", "--only", "reconciler")
    first.runs("reconciler")
    command(config, "contracts", "apply", packaged("contracts/borg.yaml"))
    command(config, "replay", "--source", "google-borg", packaged("borg-jobs.csv.gz"))
    first.process.stop()

    def indexed(site):
        return max((value for _, value in site.metric("finality_index_rows_total")), default=0)

    def ingested(site):
        return max((value for _, value in site.metric("finality_source_records_total")), default=0)

    killed = serve(config)
    until(lambda: ingested(killed) > 10_000, lambda: f"the first records; {killed.process}", timeout_s=300)
    killed.process.kill()
    listed = command(config, "jobs", "list", "--limit", "0", "--json").document["jobs"]
    assert {row["key"]: row["outcome"] for row in listed} != known, "the kill must come before the end"
    indexing = serve(config)  # The index is the slowest stage, so it gets a kill of its own.
    until(lambda: indexed(indexing) > 10_000, lambda: f"the first jobs; {indexing.process}", timeout_s=300)
    indexing.process.kill()

    def outcomes(site):
        found = {}
        after = ""
        while (page := site.get(f"jobs?limit=1000{after}")) is not None:
            found |= {row["key"]: row["outcome"] for row in page["jobs"]}
            if not page["next"]:
                break
            after = f"&cursor={page['next']}"
        return found

    def is_done(site):
        lags = [value for name in ("source", "index") for _, value in site.metric(f"finality_{name}_lag_records")]
        return len(lags) > 2 and not any(lags) and outcomes(site) == known

    resumed = serve(config)
    until(lambda: is_done(resumed), lambda: f"all outcomes; {resumed.process}", lambda: time.sleep(1), 600)
    resumed.process.stop()

    again = serve(config, "--only", "api")
    until(lambda: [value for _, value in again.metric("finality_index_lag_records")] == [0], "the end of the log")
    assert again.get("jobs?limit=1")["jobs"]
    assert indexed(again) < 1_000, "a restart must not replay the log into the index"


def test_a_public_address_waits_for_a_token_while_the_rest_runs(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    site = serve(config, "--listen", "0.0.0.0:0")
    assert "finality api token add" in site.logs("waiting", service="api")["message"]
    site.logs("running", service="reconciler")
    status, text = site.page("/readyz")
    assert status == 503
    assert "api: --listen 0.0.0.0:0" in text
    made = command(config, "api", "token", "add", "--name", "me", "--role", "admin", "--tenant", "*", "--json")
    site.runs(*SITE)
    assert request(f"{site.url}/api/v1/jobs")[0] == 401
    site.token = made.document["token"]
    site.send(JOB, "SUCCEEDED")
    site.shows(JOB, "SATISFIED")


def test_the_first_token_lists_the_series_and_a_rejected_report_arrives_later(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    site = serve(config)
    site.runs(*SITE)
    settings = {"FINALITY_URL": site.url, "FINALITY_SPOOL": str(tmp_path / "spool")}
    assert request(f"{site.url}/api/v1/ping/backup")[0] == 200
    until(lambda: site.get("tokens")["anonymous_series"], "the series that reports without a token")
    until(lambda: "SATISFIED" in str(site.get("jobs?tenant=default")), "the outcome")
    made = command(config, "api", "token", "add", "--name", "me", "--role", "admin", "--tenant", "*", "--json")
    assert made.document["anonymous_series"] == [{"tenant": "default", "name": "backup"}]
    until(lambda: request(f"{site.url}/api/v1/jobs")[0] == 401, "the end of anonymous access")
    site.token = made.document["token"]
    assert site.get("summary")["report_rejected"] == ""

    done = finality("exec", "--name", "backup", "--", "false", folder=tmp_path, **settings)
    assert "the next call that has a token for the tenant default" in done.err
    until(lambda: site.get("summary")["report_rejected"], "the hint")
    flushed = finality("exec", "--flush", folder=tmp_path, FINALITY_TOKEN=site.token, **settings)
    assert flushed.code == 0
    assert flushed.err == ""
    until(lambda: "VIOLATED" in str(site.get("jobs?tenant=default")), "the outcome of the spooled report")


def test_a_fatal_error_of_one_component_ends_the_process_with_its_code(serve, stack1, tmp_path):
    config = write_config(tmp_path, stack1)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        blocked = serve(config, "--listen", f"127.0.0.1:{taken.getsockname()[1]}")
        blocked.process.assert_exits(3)
    assert [line["service"] for line in blocked.events("failed", exit_code=3)] == ["api"]

    config.write_text(config.read_text() + '[sources.canonical]\ntopics = ["later"]\n')
    site = serve(config)
    site.runs(*SITE)
    opened = open_site(load_context(str(config)), "primary")
    assert opened.names.raw("later") in topic_names(opened.kafka, opened.names.raw(""))
    site.send(JOB, "SUCCEEDED")
    site.shows(JOB, "SATISFIED")
    client = open_admin(opened.kafka, "test")
    lost = opened.names.topic("input")
    client.delete_topics([lost], operation_timeout=30)[lost].result(60)
    site.process.assert_exits(4)
    assert "LOG_SHRUNK" in site.events("failed", service="reconciler")[0]["message"]

    restarted = serve(config)
    restarted.process.assert_exits(2)
    assert f"topic {lost} is missing" in restarted.process.output
    assert topic_names(opened.kafka, lost) == [], "an empty replacement would hide the loss"
