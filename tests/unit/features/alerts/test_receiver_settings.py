"""Receivers in the configuration: what is wrong is one line that names the place and never the secret."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest

from finality.clock import SystemClock
from finality.core.errors import UsageError
from finality.features.alerts.receivers.factory import kind_of
from finality.features.alerts.service import Alerting
from finality.runtime.log_lines import secrets_of
from finality.settings import Context, load_context
from support.api.kept_notes import InMemoryNotes
from support.web.alert_receivers import SECRET

SITE = '[sites.primary.kafka]\n"bootstrap.servers" = "127.0.0.1:1"\n'
SLACK = "https://hooks.example.com/services/T0/B0/very-secret"


def loaded(folder: Path, text: str) -> Context:
    file = folder / "finality.toml"
    file.write_text(SITE + text)
    return load_context(str(file))


def receiver(text: str) -> str:
    return "[alerts.receivers.oncall]\n" + text


@pytest.mark.parametrize(
    "text",
    [
        'kind = "pagerduty"\nkey = "k"',
        f'kind = "slack"\nurl = "{SLACK}"',
        'kind = "alertmanager"\nurl = "http://alertmanager:9093"',
        'kind = "alertmanager"\nurl = "http://alertmanager.monitoring.svc:9093/prefix"',
        'kind = "alertmanager"\nurl = "http://alertmanager.monitoring.svc.cluster.local"',
        'kind = "alertmanager"\nurl = "http://10.1.2.3:9093"',
        'kind = "alertmanager"\nurl = "http://[fd00::1]:9093"',
        'kind = "alertmanager"\nurl = "https://me:secret@alerts.example.com"',
        f'kind = "webhook"\nurl = "http://127.0.0.1:8000/hook"\nkey = "{SECRET}"',
    ],
)
def test_valid_receiver_settings_are_accepted_and_keep_the_fingerprint(tmp_path: Path, text: str) -> None:
    context = loaded(tmp_path, receiver(text))
    kind_of("oncall", context.alerts.receivers["oncall"])
    assert context.fingerprint == loaded(tmp_path, "").fingerprint, "no voter computes anything else"


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('kind = "pager"', "pager"),
        ('kind = "pagerduty"', "key or key_file is missing: the integration's routing key"),
        (
            'kind = "pagerduty"\nkey = "very-secret"\nurl = "http://10.0.0.1/x"',
            "must start with https://, because a secret is sent",
        ),
        ('kind = "slack"', "url is missing"),
        ('kind = "slack"\nurl = "hooks.example.com/very-secret"', "url is not a valid URL, such as"),
        ('kind = "slack"\nurl = "http://chat/very-secret"', "must start with https://, because a secret is sent"),
        (f'kind = "slack"\nurl = "{SLACK}"\nkey = "k"', "slack does not use a key"),
        (
            'kind = "alertmanager"\nurl = "http://alerts.example.com"',
            "must start with https:// unless the address is private",
        ),
        ('kind = "alertmanager"\nurl = "http://8.8.8.8"', "must start with https:// unless the address is private"),
        (
            'kind = "alertmanager"\nurl = "http://me:very-secret@10.0.0.1"',
            "must start with https://, because a secret is sent",
        ),
        ('kind = "alertmanager"\nurl = "http://alerts:port"', "url is not a valid URL, such as"),
        ('kind = "webhook"\nurl = "https://example.com"', "key or key_file is missing: the signing secret"),
        ('kind = "webhook"\nurl = "https://example.com"\nkey = "k"\ncauses = ["LATE"]', "LATE"),
    ],
)
def test_an_invalid_receiver_is_reported_with_its_location_and_no_secret(tmp_path: Path, text: str, says: str) -> None:
    with pytest.raises(UsageError) as caught:
        loaded(tmp_path, receiver(text))
    assert says in str(caught.value)
    assert "oncall" in str(caught.value) or "receivers" in str(caught.value)
    assert "very-secret" not in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ('quiet = "soon"', "alerts.quiet 'soon' is not a valid duration"),
        ('link = "finality.example.com"', "alerts.link: 'finality.example.com' is not a valid URL"),
        ('probes = ["http://model/", "ftp://model/"]', "alerts.probes: 'ftp://model/' is not a valid URL"),
        ('receivers."on call" = {kind = "slack", url = "https://x.example"}', "may contain only letters, digits"),
    ],
)
def test_invalid_alert_settings_are_rejected(tmp_path: Path, text: str, says: str) -> None:
    with pytest.raises(UsageError, match=says):
        loaded(tmp_path, "[alerts]\n" + text)


@pytest.mark.parametrize("key", ["secret", "whsec_", "whsec_c2hvcnQ=", "whsec_?", SECRET.removeprefix("whsec_"), "ü"])
def test_a_webhook_key_in_the_wrong_format_is_rejected(tmp_path: Path, key: str) -> None:
    context = loaded(tmp_path, receiver(f'kind = "webhook"\nurl = "https://example.com"\nkey = "{key}"'))
    with pytest.raises(
        UsageError, match=r"^alerts\.receivers\.oncall: a webhook key must be whsec_ followed by 24 to 64"
    ):
        kind_of("oncall", context.alerts.receivers["oncall"])


def test_a_key_file_is_read_relative_to_the_configuration(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir("/")
    row = 'kind = "webhook"\nurl = "https://example.com"\nkey_file = "oncall.key"'
    options = loaded(tmp_path, receiver(row)).alerts.receivers["oncall"]
    with pytest.raises(UsageError, match=r"key_file .*oncall\.key cannot be read: No such file"):
        kind_of("oncall", options)
    (tmp_path / "oncall.key").write_text("\n")
    with pytest.raises(UsageError, match=r"oncall\.key is empty"):
        kind_of("oncall", options)
    (tmp_path / "oncall.key").write_text(SECRET + "\n")
    kind_of("oncall", options)


def test_logs_leave_out_keys_and_addresses_that_are_secret(tmp_path: Path) -> None:
    context = loaded(
        tmp_path,
        receiver(f'kind = "slack"\nurl = "{SLACK}"') + '\n[alerts.receivers.b]\nkind = "pagerduty"\nkey = "abcdef"',
    )
    assert {SLACK, "abcdef"} <= set(secrets_of(context))


@pytest.mark.parametrize("text", ["1.5h", "PT90M"])
def test_settings_accept_the_durations_of_contracts(tmp_path, text):
    tables = {"alerts": "quiet", "snapshots": "interval", "kubernetes": "watch_timeout", "fleets.a": "window"}
    context = loaded(tmp_path, "".join(f'[{table}]\n{name} = "{text}"\n' for table, name in tables.items()))
    with closing(Alerting(context.alerts, InMemoryNotes(), SystemClock())) as alerting:
        assert alerting._quiet == 5_400_000
