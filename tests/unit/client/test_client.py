"""The client against the API behind its real server: what it reads, which site it asks, how it goes on."""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

import msgspec
import pytest

from finality.client import Finality, Job, LostPlace, NotEnded, Refused, Unavailable
from finality.core.errors import UsageError
from finality.core.job_key import job_key
from support.api.api_case import model_events
from support.api.served_api import TOKEN, FixedResponseServer, ServedApi, run_in_background
from support.histories.borg_history import EncodedEvent
from support.tree import ROOT
from support.waiting import TIMEOUT_S, until

MANUAL = (ROOT / "docs/reference/CLIENT.md").read_text("utf-8")
RANKING = "acme/canonical/nightly/training/ranking-0309"
KEYS = [
    job_key("acme", "canonical", "here", "a/b", "100%"),
    job_key("acme", "canonical", "here", "x", "模型/夜 #1?"),
    job_key("acme", "canonical", "..", "x", "."),
    job_key("acme", "canonical", "here", "%2E%2E", "a%2Fb"),
]


def ended(key: str) -> EncodedEvent:
    """An event that ends a job."""
    return EncodedEvent(
        key.encode(), msgspec.json.encode({"job": key, "phase": "SUCCEEDED", "at": "1772000000000000000"})
    )


@pytest.fixture(scope="module")
def api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServedApi]:
    """All of it known."""
    made = ServedApi(tmp_path_factory.mktemp("api"), [*model_events(), *map(ended, KEYS)])
    made.read()
    yield made
    made.close()


@pytest.fixture(scope="module")
def client(api: ServedApi) -> Finality:
    return Finality(api.url + "/", token=f"{TOKEN}\n")


def test_client_imports_only_the_standard_library_and_msgspec() -> None:
    client = loaded("finality.client")
    rooms = {name.split(".")[1] for name in client if name.startswith("finality.")}
    assert rooms == {"api", "client", "clock", "core", "features", "formats"}
    features = {name.split(".")[2] for name in client if name.startswith("finality.features.")}
    assert features == {"causes", "contracts", "placement", "scripts", "series"}
    packages = {name.partition(".")[0] for name in client - loaded("msgspec")}
    assert packages - set(sys.stdlib_module_names) == {"finality"}


def loaded(module: str) -> set[str]:
    """Every module of a fresh interpreter that imports this one."""
    script = f"import sys, {module}; print(*sys.modules)"
    return set(
        subprocess.run([sys.executable, "-c", script], check=True, capture_output=True, text=True).stdout.split()
    )


def test_responses_are_typed_and_complete_across_pages(
    api: ServedApi, client: Finality, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("finality.client.finality._PAGE", 3)
    jobs = list(client.jobs())
    said = {str(entry.decoded()["job"]) for entry in api.entries() if "job" in entry.decoded()}
    assert sorted(job.key for job in jobs) == sorted(said)
    missed = [job.key for job in jobs if job.outcome == "VIOLATED"]
    assert [job.key for job in client.jobs(outcome="VIOLATED", contract="nightly-models")] == missed
    first = min(job.ended for job in jobs if job.ended)
    assert RANKING in missed
    assert list(client.jobs(until=datetime.fromisoformat(first))) == []
    assert list(client.jobs(owing=True)) == [job for job in jobs if job.due and not job.outcome]

    state = client.contract_state(RANKING)
    assert (state.outcome, state.final, state.delta) == ("VIOLATED", True, {"metrics.accuracy": "UNMET"})
    assert [entry.entry for entry in client.history(RANKING)] == [row.decoded() for row in api.history(RANKING, 0)[1]]
    assert client.verify(RANKING).ok
    assert client.summary().broken[0].more == len(missed)
    assert [(site.name, site.role, site.here) for site in client.sites()] == [("primary", "active", True)]


@pytest.mark.parametrize("key", KEYS)
def test_any_job_key_can_be_requested(client: Finality, key: str) -> None:
    assert client.contract_state(key).key == key


def test_job_key_may_be_given_unescaped(client: Finality) -> None:
    assert client.contract_state("acme/canonical/here/x/模型%2F夜 #1?").key == KEYS[1]


def test_api_rejection_is_raised_with_its_status_and_message(api: ServedApi, client: Finality) -> None:
    with pytest.raises(Refused, match="no job has this key") as missing:
        client.contract_state("acme/canonical/here/x/none")
    assert missing.value.status == 404
    with pytest.raises(Refused, match="since: 'yesterday' is not a valid time"):
        next(client.jobs(since="yesterday"))
    with pytest.raises(Refused, match="sign in") as stranger:
        Finality(api.url).summary()
    assert stranger.value.status == 401


def test_token_is_not_forwarded_on_a_redirect() -> None:
    with (
        FixedResponseServer(200, b"{}") as other,
        FixedResponseServer(307, headers={"location": f"{other.url}/api/v1/summary"}) as first,
    ):
        for call in (Finality(first.url, token=TOKEN).summary, lambda: Finality(first.url, token=TOKEN).send({})):
            with pytest.raises(Refused, match="use that URL directly"):
                call()
        assert [headers["authorization"] for _, headers, _ in first.requests] == [f"Bearer {TOKEN}"] * 2
        assert other.requests == []


@pytest.mark.parametrize(
    ("url", "token"),
    [
        ("finality.example.com", ""),
        ("ftp://finality.example.com", ""),
        ("https://finality.example.com:port", ""),
        ("https://me:secret-word@finality.example.com", ""),
        ("https://finality.example.com/?token=secret-word", ""),
        ("https://finality.example.com", "secret-word\r\nX-More: 1"),
        ("https://finality.example.com", "sécret-word"),
    ],
)
def test_invalid_settings_give_a_one_line_error_without_secrets(url: str, token: str) -> None:
    with pytest.raises(UsageError) as refused:
        Finality(url, token=token)
    said = str(refused.value)
    assert "secret-word" not in said
    assert "\n" not in said
    with pytest.raises(UsageError):
        Finality()


def test_non_api_responses_raise_clear_errors() -> None:
    with (
        FixedResponseServer(200, b"<html>Welcome</html>") as proxy,
        pytest.raises(Refused, match="did not return a valid Finality response"),
    ):
        Finality(proxy.url).summary()
    with (
        FixedResponseServer(502, b"<html>Bad Gateway</html>") as proxy,
        pytest.raises(Unavailable, match="Bad Gateway"),
    ):
        Finality(proxy.url).summary()
    with FixedResponseServer(503, b"{}", {"retry-after": "7"}) as proxy, pytest.raises(Unavailable) as later:
        Finality(proxy.url).summary()
    assert later.value.status == 503
    assert later.value.retry_after == 7


def test_many_events_are_sent_in_several_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("finality.client.finality._BODY", 100)
    events = [{"job": f"acme/canonical/here/x/{number}", "phase": "SUCCEEDED"} for number in range(5)]
    with FixedResponseServer(202, b'{"records": 1}') as server:
        client = Finality(server.url, token=TOKEN)
        assert client.send(events) == len(server.requests) > 1
        sent = [msgspec.json.decode(line) for _, _, body in server.requests for line in body.splitlines()]
        assert sent == events
        assert {(path, headers["content-type"]) for path, headers, _ in server.requests} == {
            ("/api/v1/events/canonical", "application/x-ndjson")
        }
        assert client.send([]) == 0


def test_wait_survives_an_api_outage_and_returns_the_outcome(tmp_path: Path) -> None:
    api = ServedApi(tmp_path, model_events())
    client = Finality(api.url, token=TOKEN, patience=TIMEOUT_S)
    with pytest.raises(NotEnded, match=f"{RANKING} is unknown"):
        client.wait(RANKING, timeout=0.01)
    waiting = run_in_background(lambda: client.wait(RANKING, every=0.01))
    asked = len(api.asked)
    until(lambda: len(api.asked) > asked + 3, "some questions")
    api.stop()
    api.read()
    assert not waiting.done()
    api.start()
    state = waiting.result(TIMEOUT_S)
    assert state.key == RANKING
    assert state.outcome == "VIOLATED"
    api.stop()
    with pytest.raises(Unavailable, match="cannot be reached"):
        Finality(api.url, token=TOKEN, patience=0).wait(RANKING)
    api.close()


def test_stream_resumes_after_a_disconnect(tmp_path: Path) -> None:
    api = ServedApi(tmp_path, model_events())
    half = len(api.records) // 2
    with Finality(api.url, token=TOKEN, patience=TIMEOUT_S).changes() as changes:
        first = run_in_background(lambda: next(changes))
        until(lambda: api.changes.streams == 1, "the stream")
        api.read(half)
        told = [first.result(TIMEOUT_S)]
        api.stop()
        api.read()
        api.start()
        last = max(job.index for job in told_by(api))
        while told[-1].index < last:
            told.append(next(changes))
        place = changes.place
    assert {job.key: job.index for job in told} == {job.key: job.index for job in told_by(api)}
    assert len({job.index for job in told}) == len(told)

    another = Finality(api.url, token=TOKEN).changes(f"cd{place.removeprefix('ab')}")
    with pytest.raises(LostPlace, match="list the jobs again"):
        next(another)
    another.close()
    api.close()


def told_by(api: ServedApi) -> list[Job]:
    """Every job, as lists have it."""
    return list(Finality(api.url, token=TOKEN).jobs())


def test_client_prefers_the_active_site_and_falls_back_to_the_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("finality.features.scripts.site_order._FRESH_S", 0.0)
    monkeypatch.setattr("finality.features.scripts.site_order._OUTDATED_S", 0.0)
    monkeypatch.setattr("finality.features.scripts.site_order._WAIT_S", TIMEOUT_S)
    (tmp_path / "one").mkdir()
    (tmp_path / "two").mkdir()
    one = ServedApi(tmp_path / "one", model_events(), "one", epoch=0)
    two = ServedApi(tmp_path / "two", model_events(), "two", epoch=1)
    one.read()
    two.read()
    client = Finality(one.url, two.url, token=TOKEN)

    def answers() -> str:
        return client.contract_state(RANKING).proof.site

    assert answers() == "two"
    one.epoch = 2  # it took over, and the other one has not heard of it
    assert answers() == "one"
    one.stop()
    assert answers() == "two"
    one.start()
    assert answers() == "one"
    one.stop()
    two.stop()
    with pytest.raises(Unavailable, match="no site is reachable") as away:
        answers()
    assert one.url in str(away.value)
    assert two.url in str(away.value)
    one.close()
    two.close()


def test_stream_follows_a_failover(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("finality.features.scripts.site_order._FRESH_S", 0.0)
    monkeypatch.setattr("finality.features.scripts.site_order._OUTDATED_S", 0.0)
    monkeypatch.setattr("finality.features.scripts.site_order._WAIT_S", TIMEOUT_S)
    (tmp_path / "one").mkdir()
    (tmp_path / "two").mkdir()
    one = ServedApi(tmp_path / "one", model_events(), "one", epoch=1)
    two = ServedApi(tmp_path / "two", model_events(), "two", epoch=0)
    half = len(one.records) // 2
    with Finality(one.url, two.url, token=TOKEN, patience=TIMEOUT_S).changes("ab@1:0") as changes:
        one.read(half)
        two.read()
        told = [next(changes)]
        two.epoch = 2
        last = max(job.index for job in Finality(two.url, token=TOKEN).jobs())
        while told[-1].index < last:
            told.append(next(changes))
        assert two.changes.streams == 1
    newest = {job.key: job.index for job in Finality(two.url, token=TOKEN).jobs()}
    assert {job.key: job.index for job in told} == newest
    for site in (one, two):
        site.close()


def test_the_manuals_example_runs(api: ServedApi, capsys: pytest.CaptureFixture[str]) -> None:
    (example,) = re.findall(r"^```python\n(from finality.client import Finality\n.*?)^```$", MANUAL, re.M | re.S)
    for name in ("one", "two"):
        example = example.replace(f"https://{name}.example.com:8443", api.url)
    exec(example.replace("finality_…", TOKEN), {})
    missed = [f"{job.key} {job.delta}" for job in Finality(api.url, token=TOKEN).jobs(outcome="VIOLATED")]
    assert capsys.readouterr().out.splitlines() == [*missed, "VIOLATED {'metrics.accuracy': 'UNMET'}"]
