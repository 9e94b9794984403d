"""The proxy, CA file and allow-list settings are validated, and each of them reaches the requests that it is for."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest

from clusters.secured import Authority
from finality.api.access.code_flow import Attempt, Endpoints, exchanged
from finality.api.access.oidc_token_validator import Issuer
from finality.core.errors import DependencyError, UsageError
from finality.features.actions.action_request import read_order
from finality.features.actions.http_client import Away
from finality.features.actions.service import actions_of
from finality.features.actions.targets import ExecutionContext, carry_out
from finality.features.alerts.service import Alerting
from finality.features.alerts.try_receivers import try_receivers
from finality.runtime.log_lines import secrets_of
from finality.settings import Context, load_context
from support.api.alert_case import AlertCase, problem
from support.api.order_case import ExecutorCase, action_of, enqueue_request
from support.web.issuer import LoopbackIssuer
from support.web.probe_once import probe
from support.web.raw_servers import ProxyServer, RawServer, loopback_only, response

__all__ = ["loopback_only"]
pytestmark = pytest.mark.usefixtures("loopback_only")
PROXIES = ("alerts.proxy", "alerts.probe_proxy", "actions.proxy", "api.oidc.proxy")


def load(folder: Path, *lines: str) -> Context:
    path = folder / "finality.toml"
    path.write_text("\n".join(['sites.primary.kafka = {"bootstrap.servers" = "127.0.0.1:1"}', *lines]))
    return load_context(str(path))


def send_alert(context: Context, url: str) -> bool:
    with closing(AlertCase()) as case:
        alerting = Alerting(context.alerts, case.kept.read_again(case.wall_ns()), case)
        case.alerting.close()
        case.alerting = alerting
        alerting.broken(problem(1, case.now))
        case.settle()
        return any(figure.labels == ("a", "taken") for figure in alerting.metrics())


def try_alert(context: Context, url: str) -> bool:
    return next(try_receivers(context.alerts)).is_taken


def act(context: Context, url: str) -> bool:
    (Path(context.path).parent / "actions").mkdir(exist_ok=True)
    actions_of(context)
    case = ExecutorCase()
    enqueue_request(case, 7)
    order = read_order(case.topic.values[0])
    action = action_of(f'http: {{url: "{url}/run"}}')
    assert order is not None
    with suppress(Away):
        return carry_out(action, ExecutionContext(context.actions, action.spec, order)).ok
    return False


def fetch_keys(context: Context, url: str) -> bool:
    issuer = Issuer(context.api.oidc)
    issuer.renew()
    return not issuer.trouble


def sign_in(context: Context, url: str) -> bool:
    with suppress(DependencyError):
        return exchanged(context.api.oidc, Endpoints("", f"{url}/token"), Attempt.new("/"), "code") == "token"
    return False


Sender = Callable[[Context, str], bool]
SENDERS: dict[Sender, tuple[str, bool]] = {  # its proxy setting, and whether it uses the environment by default
    send_alert: ("alerts.proxy", True),
    try_alert: ("alerts.proxy", True),
    probe: ("alerts.probe_proxy", False),
    act: ("actions.proxy", False),
    fetch_keys: ("api.oidc.proxy", True),
    sign_in: ("api.oidc.proxy", True),
}


@pytest.fixture
def server(tmp_path: Path) -> Iterator[RawServer]:
    """A TLS server whose one document satisfies every sender. Its CA is in `authority.pem`."""
    with closing(RawServer(Authority(tmp_path).issue("server"))) as made:
        keys = LoopbackIssuer().answer("/keys")
        document = {"issuer": made.url, "jwks_uri": f"{made.url}/keys", "id_token": "token", **keys}
        made.reply = lambda request: response(200, json.dumps(document).encode())
        yield made


def features(url: str) -> list[str]:
    return [
        f'alerts.receivers.a = {{kind = "alertmanager", url = "{url}"}}',
        f'alerts.probes = ["{url}"]',
        f'actions.targets = ["{url}"]',
        f'api.oidc.issuer = "{url}"',
        'api.oidc.audience = "finality"',
    ]


@pytest.mark.parametrize("sender", SENDERS)
def test_each_sender_uses_its_own_proxy_and_ca_file(
    sender: Sender, server: RawServer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    setting, uses_environment = SENDERS[sender]
    trusted = [*features(server.url), f'{setting.rpartition(".")[0]}.ca_file = "authority.pem"']
    assert not sender(load(tmp_path, *features(server.url)), server.url)
    assert server.received == []
    with closing(ProxyServer(server)) as inherited, closing(ProxyServer(server)) as configured:
        monkeypatch.setenv("https_proxy", inherited.url)
        assert sender(load(tmp_path, *trusted, f'{setting} = "none"'), server.url)
        assert sender(load(tmp_path, *trusted, f'{setting} = "{configured.url}"'), server.url)
        assert bool(configured.received)
        assert not bool(inherited.received)
        assert sender(load(tmp_path, *trusted), server.url)
        assert bool(inherited.received) == uses_environment


@pytest.mark.parametrize("sender", [send_alert, try_alert, probe, act, fetch_keys])
@pytest.mark.parametrize(
    ("name", "reason"), [("absent.pem", "No such file"), ("finality.toml", "no valid certificate")]
)
def test_a_service_rejects_an_unusable_ca_file(sender: Sender, name: str, reason: str, tmp_path: Path) -> None:
    section = SENDERS[sender][0].rpartition(".")[0]
    url = "https://service.invalid"
    context = load(tmp_path, *features(url), f'{section}.ca_file = "{name}"')
    with pytest.raises(UsageError, match=f"^{section}.ca_file .*{name} cannot be used: .*{reason}"):
        sender(context, url)


def test_endpoints_that_the_issuer_lists_must_be_on_the_allow_list(server: RawServer, tmp_path: Path) -> None:
    server.reply = lambda request: response(
        200, json.dumps({"issuer": f"{server.url}/realm", "jwks_uri": f"{server.url}/keys"}).encode()
    )
    realm = f"{server.url}/realm"
    context = load(tmp_path, *features(realm), 'api.oidc.ca_file = "authority.pem"', f'api.oidc.targets = ["{realm}"]')
    issuer = Issuer(context.api.oidc)
    issuer.renew()
    assert "add it to api.oidc.targets" in issuer.trouble
    assert not sign_in(context, server.url)
    assert [seen.target for seen in server.received] == ["/realm/.well-known/openid-configuration"]


@pytest.mark.parametrize("setting", PROXIES)
@pytest.mark.parametrize(
    "value",
    ["", "ada:hunter2@proxy:3128", "socks5://ada:hunter2@proxy", "http://ada:hunter2/x@p", "http://a:hunter2@@p"],
)
def test_an_invalid_proxy_is_rejected_without_its_password(setting: str, value: str, tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=f'{setting} must be "none", "environment" or a URL') as caught:
        load(tmp_path, f'{setting} = "{value}"')
    assert "hunter2" not in str(caught.value)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('alerts.targets = ["example.com"]', "alerts.targets: 'example.com' "),
        ('api.oidc.targets = ["example.com"]', "api.oidc.targets: 'example.com' "),
        ('alerts.targets = ["https://other.example.com"]', "alerts.receivers.a is not on the allow-list"),
        ('api.oidc.targets = ["https://other.example.com"]', "api.oidc.issuer is not on the allow-list"),
    ],
)
def test_an_allow_list_must_be_valid_and_cover_what_is_configured(line: str, message: str, tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=message):
        load(tmp_path, *features("https://service.example.com"), line)


def test_the_allow_list_covers_receivers_with_a_default_url_or_a_login(tmp_path: Path) -> None:
    receivers = [
        'alerts.receivers.a = {kind = "alertmanager", url = "https://ada:hunter2@example.com/alerts"}',
        'alerts.receivers.b = {kind = "pagerduty", key = "key"}',
    ]
    load(tmp_path, *receivers, 'alerts.targets = ["https://example.com", "https://events.pagerduty.com"]')
    with pytest.raises(UsageError, match=r"alerts\.receivers\.b is not on the allow-list"):
        load(tmp_path, *receivers, 'alerts.targets = ["https://example.com"]')


@pytest.mark.parametrize("setting", PROXIES)
def test_a_proxy_password_is_masked_in_logs_and_changes_no_fingerprint(setting: str, tmp_path: Path) -> None:
    context = load(tmp_path, f'{setting} = "http://ada:hunter%402@proxy:3128"')
    assert set(secrets_of(context)) == {"hunter%402", "hunter@2"}
    assert context.fingerprint == load(tmp_path).fingerprint == "393162b838e1"  # as release 7594eb5 computes it
