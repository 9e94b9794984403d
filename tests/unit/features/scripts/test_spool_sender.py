"""A report that could not be sent arrives when Finality is back, and is never dropped for its age."""

import os
import signal
import subprocess
import sys
from contextlib import closing

import pytest

from finality.client import job
from finality.features.scripts import spool, spool_sender
from finality.features.scripts.delivery import Delivery
from support.api.intake_case import IntakeCase
from support.spool_senders import senders_of
from support.waiting import until


@pytest.fixture(scope="module")
def served():
    with closing(IntakeCase()) as case:
        case.url = case.serve()
        case.token = case.access.add("producer").text
        yield case


@pytest.fixture
def case(served, tmp_path, monkeypatch):
    """An API that is down."""
    served.events.clear()
    served.is_down = True
    served.spool = tmp_path / "spool"
    for name, value in {"URL": served.url, "TOKEN": served.token, "SPOOL": served.spool, "TENANT": ""}.items():
        monkeypatch.setenv(f"FINALITY_{name}", str(value))
    monkeypatch.setattr("finality.features.scripts.reported_run.WAIT_S", 60)
    monkeypatch.setattr("finality.features.scripts.reported_run.retry_for", lambda *_: None)
    return served


@pytest.fixture
def senders(case, monkeypatch):
    monkeypatch.delenv("FINALITY_BACKGROUND")
    with senders_of(case.spool) as find:
        yield find


def report(name, **settings):
    with job(name, **settings):
        pass


def ended(case):
    return {event.name for event in case.events if event.end}


def test_one_sender_delivers_all_reports_after_the_outage_and_exits(case, senders):
    for name in ("first", "second"):
        report(name)
    until(lambda: len(senders()) == 1, "the exit of the second sender")
    case.is_down = False
    until(lambda: not senders(), "the exit of the sender")
    assert ended(case) == {"first", "second"}
    assert list(case.spool.iterdir()) == []


def test_the_sender_holds_nothing_of_the_job_and_ends_on_sigterm(case, senders):
    reader, writer = os.pipe()
    words = [sys.executable, "-m", "finality", "exec", "--name", "backup", "false"]
    done = subprocess.run(words, capture_output=True, pass_fds=[writer], timeout=60, check=False)
    os.close(writer)
    os.set_blocking(reader, False)
    assert os.read(reader, 1) == b""
    os.close(reader)
    assert b"it will be sent in the background" in done.stderr
    (pid,) = senders()
    assert os.getsid(pid) != os.getsid(0)
    os.kill(pid, signal.SIGTERM)
    until(lambda: not senders(), "the exit of the sender")
    assert len(list(case.spool.glob("*.report"))) == 2


def test_a_rejected_token_starts_no_sender(case, senders, caplog):
    report("backup", token="unknown")
    assert "HTTP 401" in caplog.text
    assert "background" not in caplog.text
    assert senders() == []


def test_the_sender_gives_up_a_day_after_the_newest_report_and_keeps_it(case, monkeypatch):
    report("backup")
    clock = type("Clock", (), {"now_s": 0.0, "monotonic": lambda self: self.now_s})()
    monkeypatch.setattr(spool_sender, "time", clock)
    monkeypatch.setattr(Delivery, "flush", lambda _: False)
    pauses_s = []
    for pause_s in spool_sender.keep_sending(Delivery(case.url, case.token, "")):
        pauses_s.append(pause_s)
        clock.now_s += pause_s
    assert pauses_s[:10] == [0.5] * 10
    assert max(pauses_s) == 30
    assert 86_400 < clock.now_s <= 86_430
    assert len(list(case.spool.iterdir())) == 2


def test_a_report_from_last_year_is_still_sent(case):
    report("yearly")
    for path in list(case.spool.iterdir()):
        path.rename(path.with_name(f"{int(path.name[:20]) - 366 * 86_400 * 10**9:020}{path.name[20:]}"))
    report("still-down")
    case.is_down = False
    report("next")
    assert ended(case) == {"yearly", "still-down", "next"}


def test_a_full_spool_is_sent_before_it_is_trimmed(case, monkeypatch, caplog):
    report("first")
    report("second")
    monkeypatch.setattr(spool, "MAX_REPORTS", 2)
    case.is_down = False
    report("third")
    assert ended(case) == {"first", "second", "third"}
    assert "dropped" not in caplog.text
