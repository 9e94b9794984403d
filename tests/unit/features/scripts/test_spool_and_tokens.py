"""Which spooled reports a call sends after its token has changed, and what it says about the others."""

import hashlib
import json
import os
import time

import pytest

from finality.client import job
from finality.features.scripts.standalone import main
from support.api.intake_case import IntakeCase


@pytest.fixture(scope="module")
def served():
    case = IntakeCase()
    case.url = case.serve()
    yield case
    case.close()


@pytest.fixture
def case(served, tmp_path, monkeypatch):
    served.events.clear()
    served.is_down = False
    served.spool = tmp_path / "spool"
    monkeypatch.delenv("FINALITY_TENANT", raising=False)
    monkeypatch.delenv("FINALITY_TOKEN", raising=False)
    monkeypatch.setenv("FINALITY_URL", served.url)
    monkeypatch.setenv("FINALITY_SPOOL", str(served.spool))
    (tmp_path / "shared").mkdir()
    monkeypatch.setattr("finality.features.scripts.spool._SHARED", str(tmp_path / "shared"), raising=False)
    monkeypatch.setattr("finality.features.scripts.reported_run.WAIT_S", 60)
    monkeypatch.setattr("finality.features.scripts.reported_run.retry_for", lambda *_: None)
    return served


@pytest.fixture
def flush(monkeypatch, capfd):
    """Runs `exec --flush`, and returns its exit code and its lines."""

    def run(token, *options):
        monkeypatch.setenv("FINALITY_TOKEN", token)
        capfd.readouterr()
        code = main(["exec", "--flush", *options])
        return code, [line for line in capfd.readouterr().err.splitlines() if line.startswith("finality: ")]

    return run


def report(name, **settings):
    with job(name, **settings):
        pass


def producer(case, *tenants):
    return case.access.add("producer", tenants or None).text


def arrived(case):
    return {(event.job.partition("/")[0], event.name) for event in case.events if event.end}


@pytest.mark.parametrize("tenant", ["", "acme", "other"])
def test_the_first_call_with_a_token_sends_each_report_under_its_own_tenant(case, tenant):
    report("plain")
    report("billing", tenant="acme")
    assert not case.events
    report("next", token=producer(case), tenant=tenant)
    assert arrived(case) == {("default", "plain"), ("acme", "billing"), (tenant or "default", "next")}
    assert not list(case.spool.iterdir())


def test_a_token_with_several_tenants_sends_a_report_without_a_tenant_under_default(case, flush):
    report("plain")
    assert flush(producer(case, "acme", "default")) == (0, [])
    assert arrived(case) == {("default", "plain")}


@pytest.mark.parametrize("more_sites", ["", ",{}/lost-site"])
def test_a_token_of_another_tenant_neither_takes_a_report_nor_is_blocked_by_it(case, flush, monkeypatch, more_sites):
    report("plain")
    monkeypatch.setenv("FINALITY_URL", case.url + more_sites.format(case.url))
    report("next", token=producer(case, "acme"))
    assert arrived(case) == {("acme", "next")}
    code, (line,) = flush(producer(case, "acme"))
    assert code == 0
    assert f"2 reports stay in the spool {case.spool} (" in line
    assert line.endswith("with a token for the tenant default")
    assert flush(producer(case, "default")) == (0, [])
    assert arrived(case) == {("acme", "next"), ("default", "plain")}


def test_flush_warns_about_the_reports_of_another_url_or_token_and_keeps_them(case, flush):
    report("elsewhere", url=f"{case.url}/another-installation")
    report("revoked", token="finality_revoked")
    code, (line,) = flush(producer(case))
    assert (code, case.events, len(list(case.spool.iterdir()))) == (0, [], 4)
    assert f"4 reports stay in the spool {case.spool} for another token, tenant or URL" in line


def test_flush_fails_and_keeps_the_reports_without_a_token_while_kafka_is_down(case, flush):
    report("plain")
    case.is_down = True
    code, (line,) = flush(producer(case))
    assert code == 3
    assert "HTTP 503" in line
    assert len(list(case.spool.iterdir())) == 2
    assert line.endswith("; try again later")


@pytest.mark.parametrize("token", ["", "finality_revoked"])
def test_flush_asks_for_a_token_if_the_api_has_rejected_the_caller(case, flush, token):
    report("plain")
    code, lines = flush(token)
    assert code == 3
    assert "HTTP 401" in lines[-1]
    assert lines[-1].endswith("; set FINALITY_TOKEN to a valid token that may send reports")
    assert flush(producer(case)) == (0, [])
    assert arrived(case) == {("default", "plain")}


def test_flush_warns_about_a_spool_that_others_can_write_to(case, flush):
    assert flush(producer(case)) == (0, []), "A spool that does not exist needs no warning."
    report("plain", token="wrong")
    case.spool.chmod(0o777)
    code, (line,) = flush(producer(case))
    assert code == 0
    assert case.events == []
    assert line.endswith("is unusable: other users can write to it")


def test_the_files_of_release_1_1_are_sent_even_behind_a_damaged_one(case, flush):
    case.spool.mkdir(0o700)

    def store(query, body):
        key = hashlib.sha256(ascii((f"{case.url}/api/v1/script-runs{query}", "")).encode()).hexdigest()[:16]
        (case.spool / f"{time.time_ns():020}.00000000.{key}.report").write_text(body)

    ending = {"id": "1", "phase": "SUCCEEDED", "end": time.time_ns()}
    store("", "damaged")
    for number in range(120):
        store("", json.dumps({**ending, "name": f"plain-{number}"}))
    store("?tenant=acme", json.dumps({**ending, "name": "billing"}))
    code, (rejected, left) = flush(producer(case))
    assert code == 0
    assert "rejected a report" in rejected
    assert "1 report stays" in left
    assert arrived(case) == {("default", f"plain-{number}") for number in range(120)}
    assert flush(producer(case), "--tenant", "acme") == (0, [])
    assert ("acme", "billing") in arrived(case)


@pytest.mark.parametrize(
    ("settings", "promise", "is_sent"),
    [
        ({}, "will be sent by the next call that has a token for the tenant default", True),
        ({"token": "wrong", "tenant": "acme"}, "by the next call that specifies the tenant acme and has", True),
        ({"token": "wrong"}, "a call with another token will not send it", False),
    ],
)
def test_the_warning_about_a_rejected_report_says_what_will_happen(case, caplog, settings, promise, is_sent):
    report("backup", **settings)
    assert promise in caplog.text
    report("next", token=producer(case), tenant=settings.get("tenant", ""))
    assert ("backup" in {event.name for event in case.events}) == is_sent


@pytest.mark.parametrize("variables", [{}, {"FINALITY_SPOOL": "~/spool"}, {"XDG_STATE_HOME": "~/state"}])
@pytest.mark.parametrize("has_home", [True, False])
def test_no_folder_is_named_after_an_unexpanded_home(case, tmp_path, monkeypatch, variables, has_home):
    (tmp_path / "work").mkdir()
    monkeypatch.chdir(tmp_path / "work")
    monkeypatch.setattr("pwd.getpwuid", {}.__getitem__)
    for name in ("HOME", "FINALITY_SPOOL", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    for name, value in (variables | ({"HOME": str(tmp_path / "home")} if has_home else {})).items():
        monkeypatch.setenv(name, value)
    report("backup", token=producer(case))
    assert arrived(case) == {("default", "backup")}
    assert list((tmp_path / "work").iterdir()) == []
    assert (tmp_path / "home").exists() == has_home


@pytest.fixture(params=["unknown", "not a folder", "read-only"])
def homeless(request, case, tmp_path, monkeypatch):
    """A user without a usable home folder. The value is the spool that such a user gets."""
    monkeypatch.setattr("pwd.getpwuid", {}.__getitem__)
    for name in ("HOME", "FINALITY_SPOOL", "XDG_STATE_HOME"):
        monkeypatch.delenv(name, raising=False)
    home = tmp_path / "home"
    if request.param == "not a folder":
        home.touch()
    elif request.param == "read-only":
        home.mkdir()
        monkeypatch.setattr(os, "access", lambda path, _: path != home)  # Root could write to it despite its mode.
    if home.exists():
        monkeypatch.setenv("HOME", str(home))
    return tmp_path / "shared" / f"finality-spool-{os.geteuid()}"


def test_a_user_without_a_home_folder_loses_no_report_in_an_outage(case, homeless, flush):
    token = producer(case)
    case.is_down = True
    report("backup", token=token)
    case.is_down = False
    assert homeless.stat().st_mode & 0o777 == 0o700
    assert flush(token)[0] == 0
    assert arrived(case) == {("default", "backup")}


def test_a_link_that_another_user_has_put_in_place_of_the_spool_is_not_followed(case, homeless, tmp_path, monkeypatch):
    (tmp_path / "elsewhere").mkdir(0o700)
    homeless.symlink_to(tmp_path / "elsewhere")
    monkeypatch.setattr(type(homeless), "lstat", lambda _: os.stat_result((0, 0, 0, 0, os.geteuid() + 1, *[0] * 5)))
    case.is_down = True
    report("backup", token=producer(case))
    assert list((tmp_path / "elsewhere").iterdir()) == []
