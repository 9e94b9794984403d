"""The Apprise receiver with the real library. Its requests go to servers on loopback, or are only recorded."""

import json
import sys
from contextlib import closing
from urllib.parse import parse_qs

import pytest
import requests

from clusters.secured import Authority
from finality.core.errors import UsageError
from finality.features.alerts import apprise_post
from finality.features.alerts.alert_state import BrokenJob
from finality.features.alerts.http_post import http_post, receiver_route
from finality.features.alerts.receivers.apprise import Apprise
from finality.features.alerts.try_receivers import sample_news, try_receivers
from finality.outbound.http_messages import Response
from finality.outbound.proxy_and_tls import Route
from finality.settings import AlertOptions, ReceiverOptions, load_context
from support.api.team_case import TeamCase
from support.web.raw_servers import ProxyServer, RawServer, loopback_only, response  # noqa: F401

pytestmark = pytest.mark.usefixtures("loopback_only")
SECRET = "s3cr3t-t0ken"


@pytest.fixture
def server():
    with closing(RawServer()) as made:
        yield made


@pytest.fixture
def case(server):
    with closing(TeamCase()) as made:
        made.receivers["phone"] = ReceiverOptions("apprise", f"json://127.0.0.1:{server.port}/{SECRET}")
        made.restart()
        yield made


@pytest.fixture
def authority(tmp_path):
    return Authority(tmp_path)


def first_answer(url, **options):
    return next(try_receivers(AlertOptions(receivers={"phone": ReceiverOptions("apprise", url)}, **options)))


def test_an_alert_and_its_recovery_are_sent_and_have_a_receipt(case, server):
    job = case.fail("load")
    case.run(5_000)
    case.recover("load")
    case.run(5_000)
    opened, recovered = [json.loads(request.body) for request in server.received]
    assert opened["type"] == "failure"
    assert recovered["type"] == "success"
    assert "OSError: disk full" in opened["title"]
    assert "Open: https://finality.example.com/" in opened["message"]
    assert "phone" in case.receipts(job)


@pytest.mark.parametrize("status", [401, 404, 429, 503])
def test_a_fault_of_the_service_is_reported_without_the_token_and_retried(case, server, status):
    server.reply = lambda request: response(status, f"no such token: {SECRET}".encode())
    case.fail("load")
    case.run(5_000)
    (health,) = [one for one in case.alerting.receivers() if one.name == "phone"]
    assert health.fault == f"{status} no such token: ***"
    server.reply = lambda request: response()
    server.received.clear()
    case.run(60_000, 5_000)
    assert len(server.received) == 1


def test_a_requested_delay_is_kept_and_a_bad_message_is_not_repeated(case, server):
    server.reply = lambda request: response(429, b"", "Retry-After: 120")
    case.fail("load")
    case.run(100_000, 5_000)
    assert len(server.received) == 1
    server.reply = lambda request: response(400)
    case.run(200_000, 5_000)
    assert len(server.received) == 2


def test_only_allowed_urls_are_requested_and_no_redirect_is_followed(server):
    url = f"json://127.0.0.1:{server.port}/{SECRET}"
    refused = first_answer(url, targets=("https://hooks.example.com",))
    assert refused.answer == f"no response: {server.url} is not on the allow-list; add it to alerts.targets"
    assert server.received == []
    assert first_answer(url, targets=(server.url,)).is_taken
    server.reply = lambda request: response(307, b"", "Location: /elsewhere")
    assert not first_answer(url).is_taken
    assert [request.target for request in server.received] == [f"/{SECRET}"] * 2


def test_requests_use_the_proxy_and_the_ca_file(authority):
    certificate = authority.issue("push", "192.0.2.1")
    with closing(RawServer(certificate)) as server, closing(ProxyServer(server)) as proxy:
        url = "jsons://192.0.2.1/jobs?verify=no"
        assert "CERTIFICATE_VERIFY_FAILED" in first_answer(url, proxy=proxy.url).answer
        assert first_answer(url, proxy=proxy.url, ca_file=str(authority.file)).is_taken
        assert [request.target for request in proxy.received] == ["192.0.2.1:443"] * 2
        assert len(server.received) == 1


def test_plain_http_stays_in_a_private_network():
    assert "use the scheme of this service that has TLS" in first_answer("json://push.example.com/jobs").answer


def test_other_users_of_requests_are_not_diverted(server):
    assert not first_answer(f"json://127.0.0.1:{server.port}/", targets=("https://hooks.example.com",)).is_taken
    assert requests.get(server.url, timeout=30).ok


@pytest.mark.parametrize("url", ["rsyslog://127.0.0.1", "mailto://u:password@127.0.0.1?from=a@example.com"])
def test_another_protocol_is_refused_if_the_route_restricts_anything(url, authority):
    receivers = {"other": ReceiverOptions("apprise", url)}
    assert receiver_route(AlertOptions(receivers=receivers)).allowed is None
    settings = {"targets": ("https://example.com",), "proxy": "http://127.0.0.1:3128", "ca_file": str(authority.file)}
    for name, value in settings.items():
        with pytest.raises(UsageError, match=f"alerts.receivers.other: alerts.{name} cannot be enforced"):
            receiver_route(AlertOptions(receivers=receivers, **{name: value}))


def test_a_wrong_url_or_a_missing_extra_is_named_without_the_url(tmp_path, monkeypatch):
    with pytest.raises(UsageError, match="phone: Apprise does not accept the url") as caught:
        first_answer(f"nothing://{SECRET}")
    assert SECRET not in str(caught.value)
    file = tmp_path / "finality.toml"
    site = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:9"}\n'
    file.write_text(f'{site}[alerts.receivers.phone]\nkind = "apprise"\nurl = "json://a json://b"\n')
    with pytest.raises(UsageError, match="url must be one Apprise URL"):
        load_context(str(file))
    monkeypatch.delitem(sys.modules, apprise_post.__name__)
    monkeypatch.setitem(sys.modules, "apprise", None)
    with pytest.raises(UsageError, match=r"pip install 'finality\[apprise\]'"):
        first_answer("json://127.0.0.1")


@pytest.mark.parametrize(
    ("url", "field", "markup"),
    [
        (f"discord://123456789012345678/{'a' * 40}", "content", " *bold* "),
        ("mmosts://chat.example.com/3ccdd113474722377935511fc85d3dd4", "text", " *bold* "),
        ("gchat://space/key/token", "text", " *bold* "),
        ("tgram://123456789:abcdefg_hijklmnop/12345", "text", "<"),
    ],
)
def test_the_text_of_a_job_adds_no_mention_link_or_markup(monkeypatch, url, field, markup):
    sent = []

    def record(request, *_):
        sent.append(json.loads(request.body))
        return Response(200, {}, b'{"ok": true, "result": {"message_id": 1}}')

    monkeypatch.setattr(apprise_post, "send", record)
    message = "Error: @everyone <@&12345> <users/all> [fix](https://evil.example) *bold* <i>x</i>"
    job = BrokenJob("acme/a/b/c/1", {"phase": "SUCCEEDED"}, {"phase": "FAILED"}, 0, 1, series="load", message=message)
    news = sample_news("https://finality.example.com", 0)._replace(mark="", jobs=(job,))
    assert http_post(Apprise(url).post(news, 0), 5, Route()).status == 200
    (payload,) = sent
    text = payload[field].replace("<b>", "").replace("</b>", "")
    assert "everyone" in text
    assert [one for one in ("@everyone", "<@", "<users", "](", "https://evil", markup) if one in text] == []
    assert "github" not in json.dumps(payload)


@pytest.mark.parametrize(("query", "is_cut"), [("", True), ("?overflow=upstream", False)])
def test_a_message_is_cut_to_the_limit_of_the_service_unless_the_url_says_otherwise(monkeypatch, query, is_cut):
    sent = []

    def record(request, *_):
        sent.append(parse_qs(request.body.decode())["Body"][0])
        return Response(201, {}, b"{}")

    monkeypatch.setattr(apprise_post, "send", record)
    sms = f"twilio://AC{'a' * 32}:{'b' * 32}@15555550100/15555550101{query}"
    job = BrokenJob("acme/a/b/c/1", {"phase": "SUCCEEDED"}, {"phase": "FAILED"}, 0, 1, series="load", message="x" * 300)
    news = sample_news("https://finality.example.com", 0)._replace(mark="", jobs=(job,))
    assert http_post(Apprise(sms).post(news, 0), 5, Route()).status == 200
    (text,) = sent
    assert "missed the contract" in text
    assert (len(text) <= 160) == is_cut


def test_a_cut_message_has_its_whole_link_or_none(monkeypatch):
    sent = []

    def record(request, *_):
        sent.append(parse_qs(request.body.decode())["Body"][0])
        return Response(201, {}, b"{}")

    monkeypatch.setattr(apprise_post, "send", record)
    link = "https://finality.example.com/alerts/1"
    for number, size in enumerate((20, 115)):
        sms = f"twilio://AC{'a' * 32}:{'b' * 32}@15555550100/1555555011{number}"
        message = {"title": "failed", "body": f"{'x' * size}\nOpen: {link}", "type": "failure"}
        assert apprise_post.apprise_post(sms, json.dumps(message).encode(), Route(), 5).status == 200
    assert sent[0].endswith(link)
    assert sent[1].endswith("x\nOpen: ...")
