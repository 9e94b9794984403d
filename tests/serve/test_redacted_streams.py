"""A redacted job's text leaves neither through the two job streams nor in the output of its action."""

import sys
from urllib.request import urlopen

import grpc
import pytest

from finality.api.stream.server import SERVICE, message
from serve.own_topics import command
from serve.served import request, write_config
from serve.team_site import document
from support.waiting import until

pytestmark = pytest.mark.release
HIDDEN, SHOWN = (f"acme/canonical/prod/run/{name}" for name in ("hidden", "shown"))


def test_streams_and_action_output_hide_only_the_redacted_job(serve, stack1, tmp_path):
    (tmp_path / "actions").mkdir()
    printer = {"run": [sys.executable, "-c", "print('PRI' + 'VATE')"]}
    (tmp_path / "actions" / "print.yaml").write_text(document("Action", "acme", "print", command=printer))
    config = write_config(tmp_path, stack1, more=f'[actions]\ncommands = ["{sys.executable}"]\n')
    site = serve(config, "--grpc-listen", "127.0.0.1:0")
    site.runs("ingest", "reconciler", "projector", "api", "validator", "executor")
    until(lambda: site.get("actions"), "the action")

    def fail(job, attempt):
        event = {"job": job, "phase": "FAILED", "attempt": attempt, "message": f"PRIVATE {attempt}"}
        assert request(f"{site.url}/api/v1/events/canonical", event | {"labels": {"to": "PRIVATE"}})[0] == 202

    def output(job):
        return "".join(row.get("answer", "") for row in site.get(f"jobs/{job}/orders"))

    for job in (HIDDEN, SHOWN):
        fail(job, 1)
        site.shows(job, "VIOLATED")
        command(config, "jobs", "rerun", job, "--action", "print")
        until(lambda job=job: "PRIVATE" in output(job), "the action's output")
    command(config, "jobs", "redact", HIDDEN, "--reason", "a customer's name")
    until(lambda: output(HIDDEN) == "[redacted]", "the redaction")
    assert "PRIVATE" in output(SHOWN)
    assert command(config, "actions", "list", "--json").out.count("PRIVATE") == 1

    with (
        grpc.insecure_channel(site.logs("listening", service="validator")["address"]) as channel,
        urlopen(f"{site.url}/api/v1/events/stream", timeout=60) as events,
    ):
        watch = channel.unary_stream(
            f"/{SERVICE}/Watch", message("WatchRequest").SerializeToString, message("Update").FromString
        )
        updates = watch(message("WatchRequest")(), timeout=60)
        next(updates)  # The stream is open.
        for job in (HIDDEN, SHOWN):
            fail(job, 5)
        for stream in ((line.decode() for line in events), (str(job) for update in updates for job in update.jobs)):
            texts = {}
            while len(texts) < 2:
                text = next(stream)
                texts |= {job: text for job in (HIDDEN, SHOWN) if job in text}
            assert {job: "PRIVATE" in text for job, text in texts.items()} == {HIDDEN: False, SHOWN: True}
