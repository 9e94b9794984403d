"""From a ping or a report to the operation, the download and `finality jobs logs`."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from threading import Event

import pytest
from typer.testing import CliRunner

from finality.api.caller_identity import Principal
from finality.cli import jobs
from finality.features.run_output import writer
from finality.features.run_output.cleanup import Cleanup
from finality.features.run_output.store import ROOT, OutputStore
from finality.options import RedactOptions
from finality.sources.event_rules import RuleSettings
from support.api.output_site import OutputSite
from support.waiting import until

HOUR = 3_600 * 10**9
TRACEBACK = 'Traceback (most recent call last):\n  File "a.py", line 1\nKeyError: 7\n'


@pytest.fixture
def new_site(tmp_path):
    with ExitStack() as sites:
        yield lambda **options: sites.enter_context(closing(OutputSite(tmp_path, **options)))


@pytest.fixture
def site(new_site):
    return new_site()


def logs(site, *words):
    return CliRunner().invoke(jobs.app, ["logs", *words, "--api", site.address], catch_exceptions=False)


def metric(site, name, *labels):
    return next(row[1] for row in map(tuple, site.writer.metrics()) if (row[0], row[2]) == (name, labels))


def test_a_long_body_is_masked_cut_and_kept_out_of_the_log(new_site):
    site = new_site(rules=RuleSettings(RedactOptions(mask_messages=("card [0-9]+",))))
    site.ping("backup/3", "first card 4111 password=hunter2\n" + "copied a file\n" * 90_000 + TRACEBACK + "bye\n")
    key = site.publish()
    output = site.output(key)
    lines = output["text"].splitlines()
    assert output["state"] == "stored"
    assert lines[0] == "first *** password=***"
    assert lines[-1] == "bye"
    assert lines[output["error_line"] - 1] == "KeyError: 7"
    assert "bytes omitted" in lines[output["cuts"][0] - 1]
    assert 99_000 < len(output["text"].encode()) <= 100_000
    assert b"hunter2" not in site.stored_bytes()
    assert max(len(record.value) for record in site.intake.records) < 2_000
    download = site.reader.get(f"jobs/{key}/output.txt")
    assert download.text == logs(site, key).stdout == output["text"]
    assert download.headers["content-type"] == "text/plain; charset=utf-8"
    assert download.headers["content-disposition"].startswith('attachment; filename="backup-')


@pytest.mark.parametrize("query", [{}, {"rid": "7"}])
def test_log_pings_are_readable_while_the_run_hangs_and_after_it_has_failed(site, query):
    site.ping("backup/log", "before any run")
    site.ping("backup/start", **query)
    site.ping("backup/log", "step 1", **query)
    site.ping("other/log", "another name", **query)
    site.ping("backup/log", "step 2\n", **query)
    key = site.publish()
    assert [site.output(key)[name] for name in ("text", "error_line")] == ["step 1\nstep 2\n", None]
    site.ping("backup/fail", "the disk is full", **query)
    assert site.publish() == key
    assert [site.output(key)[name] for name in ("text", "error_line")] == ["step 1\nstep 2\nthe disk is full\n", 3]


def test_an_exit_code_of_zero_keeps_its_output_only_if_the_run_misses_its_contract(new_site):
    site = new_site(metrics={"rows": ">= 10"})
    now = time.time_ns()
    site.report("good", "SUCCEEDED", "wrote 12 rows", now, metrics={"rows": "12"})
    site.report("bad", "SUCCEEDED", "wrote 3 rows", now, metrics={"rows": "3"})
    site.ping("open/start", "still running")
    site.publish()
    good, bad = (f"acme/script/default/run/backup@{name}" for name in ("good", "bad"))
    assert site.output(good)["state"] == "none"
    assert Cleanup(site.store, site.find_run).clean(ROOT, now), "The open run must be looked at again."
    assert [file.is_pending for file in site.store.files(ROOT)] == [False, True]
    assert b"12 rows" not in site.stored_bytes()
    assert site.output(bad)["text"] == "wrote 3 rows\n"


@pytest.mark.parametrize("settle", ["none", "30s"])
def test_each_attempt_has_its_own_output(new_site, settle):
    site = new_site(settle=settle)
    start = time.time_ns() - 20 * 10**9
    site.report("7", "FAILED", "first error", start)
    key = site.publish()
    assert site.output(key)["text"] == "first error\n"
    site.report("7", "FAILED", "second error", start + 5 * 10**9, is_retry=True)
    site.publish()
    assert [site.output(key, attempt=number)["text"] for number in (0, 1)] == ["second error\n", "first error\n"]
    silent = {"name": "backup", "id": "7", "phase": "FAILED", "start": start + 10**10, "is_retry": True}
    site.http.post("script-runs", json=[silent | {"end": start + 11 * 10**9, "message": "It exited."}])
    site.publish()
    assert [site.output(key)[name] for name in ("state", "attempt", "text")] == ["none", 3, "It exited."]
    printed = logs(site, key, "--attempt", "2")
    assert printed.stdout == "second error\n"
    assert "one of 1, 2, 3" in printed.stderr
    answer = site.reader.post("operations/jobs/logs", json={"key": key, "attempt": 9})
    assert answer.status_code == 404
    assert "choose one of 1, 2, 3" in answer.text


def test_a_later_run_with_the_same_key_does_not_show_the_earlier_output(site, monkeypatch):
    now = time.time_ns()
    times = iter([now - HOUR, now - HOUR + 1, now - HOUR + 2, now, now + 1])
    monkeypatch.setattr("finality.api.intake.script_routes.arrival_of", lambda scope: next(times))
    for path, text in (("start", ""), ("log", "earlier step"), ("fail", "earlier error")):
        site.ping(f"backup/{path}", text, rid="7")
    site.report("8", "FAILED", "earlier error", now - HOUR)
    site.intake.events.clear()  # The site has forgotten both runs.
    site.ping("backup/start", rid="7")
    site.ping("backup/fail", "later error", rid="7")
    site.http.post("script-runs", json=[{"name": "backup", "id": "8", "phase": "FAILED", "start": now, "end": now}])
    key = site.publish()
    assert [site.output(one)["text"] for one in (key.replace("@8", "@7"), key)] == ["later error\n", ""]


def test_only_its_tenant_reads_an_output_and_a_redaction_hides_it(site):
    site.ping("backup/fail", "private\nerror")
    key = site.publish()
    site.case.principals |= {name: Principal(name, "reader", frozenset({name})) for name in ("acme", "beta")}

    def answers(who):
        headers = {"x-who": who}
        read = site.reader.post("operations/jobs/logs", json={"key": key}, headers=headers)
        download = site.reader.get(f"jobs/{key}/output.txt", headers=headers)
        return [(answer.status_code, "private" in answer.text) for answer in (read, download)]

    assert answers("acme") == [(200, True), (200, True)]
    assert answers("beta") == [(403, False), (404, False)]
    assert answers("nobody") == [(401, False), (401, False)]
    site.redact(key)
    assert answers("acme") == [(200, False), (404, False)]
    assert logs(site, key).stdout == ""
    assert "redacted" in logs(site, key).stderr
    site.redact()
    assert answers("acme") == [(200, True), (200, True)]


def test_only_a_sender_of_the_tenant_adds_output_and_bad_input_is_explained(site):
    own, reader = (site.intake.access.add(role, ("acme",)).text for role in ("producer", "reader"))
    good = {"name": "backup", "id": "7", "phase": "FAILED", "streams": [{"head": "x"}]}

    def status(token, tenant="acme", **changes):
        headers = {"authorization": f"Bearer {token}"}
        answer = site.http.post("script-outputs", json=good | changes, params={"tenant": tenant}, headers=headers)
        return answer.status_code

    assert [status("wrong"), status(reader), status(own, "beta")] == [401, 403, 403]
    assert [status(own, name="../a"), status(own, id="a/b"), status(own, start=-1)] == [400] * 3
    assert [status(own, streams=[{"head": "x" * 250_001}]), status(own, streams=good["streams"] * 3)] == [400] * 2
    assert site.stored_bytes() == b""
    assert status(own) == 202


def test_the_command_prints_no_control_character(new_site):
    site = new_site(is_on=False)
    site.ping("backup/fail", "a\tb\x1b]0;title\x07\u202e\n<b>c")
    printed = logs(site, site.publish())
    assert printed.stdout == "a\tb\\x1b]0;title\\x07\\u202e\n<b>c\n"
    assert "run_output.location is not set; this is the excerpt" in printed.stderr


def test_a_store_that_hangs_delays_no_report_and_holds_few_threads(site, monkeypatch):
    release = Event()
    waiting = []
    files = OutputStore.files
    site.ping("backup/fail", "first")
    key = site.publish()
    monkeypatch.setattr(OutputStore, "files", lambda *more: (waiting.append(1), release.wait(), files(*more))[2])
    monkeypatch.setattr(writer, "_TENANT_QUEUE_SIZE", 3_000)
    with ThreadPoolExecutor(4) as pool:
        try:
            reads = [pool.submit(site.output, key) for _ in range(4)]
            until(lambda: len(waiting) == 4, "four readers to wait")
            assert site.reader.post("operations/jobs/logs", json={"key": key}).status_code == 503
            for number in range(5):
                site.ping("backup/fail", f"error {number}")
            site.ping("backup/fail", "another tenant", tenant="beta")
            assert len(site.intake.events) == 7
            assert metric(site, "finality_run_outputs_total", "dropped") == 2
        finally:
            release.set()
    site.await_writes()
    assert [read.result()["text"] for read in reads] == ["first\n"] * 4
    assert metric(site, "finality_run_outputs_total", "stored") == 5


def test_a_store_that_fails_loses_no_report_and_gets_the_output_later(site, tmp_path, monkeypatch):
    monkeypatch.setattr(writer, "_RETRY_S", 0.05)
    (tmp_path / "output").write_text("This is not a folder.")
    site.ping("backup/fail", "the disk is full")
    until(lambda: metric(site, "finality_run_output_errors_total"), "an error")
    assert [event.message for event in site.intake.events] == ["the disk is full"]
    (tmp_path / "output").unlink()
    assert site.output(site.publish())["state"] == "stored"


def test_a_ping_without_a_body_never_reaches_the_writer(site, monkeypatch):
    monkeypatch.setattr(site.writer, "add", None)
    for ending in ("/start", "/log", "/fail", ""):
        site.ping(f"backup{ending}")
        assert site.http.get(f"ping/backup{ending}").status_code == 200
