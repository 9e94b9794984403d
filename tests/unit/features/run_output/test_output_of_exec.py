"""`finality exec`, as the single file in a process of its own, sends its command's output after the report."""

import os
import subprocess
import sys
import time
from contextlib import closing

import pytest

from finality.features.scripts import output_delivery
from finality.features.scripts.api_endpoint import ApiEndpoint, Response
from finality.features.scripts.output_capture import CapturedText
from finality.features.scripts.reported_run import WAIT_S, ReportedRun
from finality.features.scripts.single_file import single_file
from support.api.output_site import OutputSite

FAILING = "echo WARNING: the cause >&2; seq 100000 >&2; echo ERROR: $FINALITY_TOKEN denied >&2; exit 3"


@pytest.fixture
def site(request, tmp_path, monkeypatch):
    with closing(OutputSite(tmp_path, metrics={"rows": ">= 10"}, is_on=getattr(request, "param", True))) as made:
        for name, value in {"URL": made.url, "SPOOL": tmp_path / "spool", "TENANT": "acme", "TOKEN": ""}.items():
            monkeypatch.setenv(f"FINALITY_{name}", str(value))
        (tmp_path / "finality.pyz").write_bytes(single_file())
        yield made


def wrapper(site, *words, **variables):
    command = [sys.executable, "-S", site.folder / "finality.pyz", "exec", *words]
    return subprocess.run(command, capture_output=True, check=False, timeout=60, env=os.environ | variables)


def run(site, script, *options, **variables):
    return wrapper(site, "--name", "backup", *options, "--", "sh", "-c", script, **variables)


def spooled(site):
    return sorted(path.suffix for path in (site.folder / "spool").iterdir())


def report(phase, warn=pytest.fail, text="some output"):
    one = ReportedRun("backup", warn)
    one.begin()
    one.output = [CapturedText(text)]
    one.end(phase, "", "", {})


def test_a_failure_keeps_the_first_and_the_last_lines_without_the_token(site):
    assert run(site, FAILING, FINALITY_TOKEN=site.intake.access.add("producer").text).returncode == 3
    output = site.output(site.publish())
    lines = output["text"].splitlines()
    assert lines[0] == "WARNING: the cause"
    assert lines[output["error_line"] - 1] == "ERROR: *** denied"
    assert len(output["cuts"]) == 1
    assert spooled(site) == []


def test_a_command_that_exits_with_zero_and_misses_a_bound_keeps_its_output(site):
    assert run(site, "echo skipped a file >&2; echo rows=3 >> $FINALITY_METRICS").returncode == 0
    assert site.output(site.publish())["text"] == "skipped a file\n"


def test_no_tail_sends_nothing(site):
    assert run(site, FAILING, "--no-tail").returncode == 3
    output = site.output(site.publish())
    assert output["state"] == "none"
    assert output["text"] == "The command exited with code 3."
    assert site.stored_bytes() == b""


def test_the_output_of_a_spooled_report_follows_it_even_with_a_later_token(site):
    site.intake.is_down = True
    run(site, FAILING)
    assert spooled(site) == [".output", ".report", ".report"]
    site.intake.is_down = False
    flushed = wrapper(site, "--flush", FINALITY_TOKEN=site.intake.access.add("producer").text, FINALITY_TENANT="")
    assert flushed.returncode == 0
    assert flushed.stderr == b""
    assert spooled(site) == []
    assert site.output(site.publish())["text"].startswith("WARNING: the cause\n")


def test_spooled_outputs_have_their_own_limit_and_leave_out_successes(site, monkeypatch):
    monkeypatch.setattr(output_delivery, "_MAX_SPOOLED", 2)
    site.intake.is_down = True
    for number, phase in enumerate(("FAILED", "FAILED", "FAILED", "SUCCEEDED")):
        report(phase, lambda _: None, f"output {number}")
    assert spooled(site) == [".output"] * 2 + [".report"] * 8
    site.intake.is_down = False
    report("SUCCEEDED", text="")
    site.await_writes()
    assert [number for number in range(4) if b"output %d" % number in site.stored_bytes()] == [1, 2]


@pytest.mark.parametrize("site", [False], indirect=True)
@pytest.mark.parametrize("phase", ["FAILED", "SUCCEEDED"])
def test_an_api_that_keeps_no_output_responds_as_earlier_releases_do_and_is_sent_none(site, phase, monkeypatch):
    post = ApiEndpoint.post
    bodies = []
    monkeypatch.setattr(ApiEndpoint, "post", lambda *more: (bodies.append(more[1]), post(*more))[1])
    report(phase)
    assert (site.intake.events[-1].phase, b"some output" in b"".join(bodies), spooled(site)) == (phase, False, [])
    assert site.http.post("script-runs", json=[]).json() == {"records": 0}


def test_an_output_that_cannot_be_sent_neither_holds_the_wrapper_nor_warns(site, monkeypatch):
    def post(endpoint, body, timeout_s, real=ApiEndpoint.post):
        if b"streams" not in body:
            return real(endpoint, body, timeout_s)
        time.sleep(timeout_s)
        return Response(0, "timed out")

    monkeypatch.setattr(ApiEndpoint, "post", post)
    began = time.monotonic()
    report("FAILED")
    assert time.monotonic() - began < 2 * WAIT_S
    assert site.intake.events[-1].phase == "FAILED"
    assert spooled(site) == [".output"]
