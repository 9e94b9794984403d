"""Email through a real SMTP server, aiosmtpd."""

from __future__ import annotations

import ssl
from email import message_from_bytes

import pytest
from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

from clusters.secured import Authority
from finality.core.errors import UsageError
from finality.features.alerts import smtp_post
from finality.features.alerts.http_post import http_post
from finality.features.alerts.receivers.mail import Mail
from finality.features.alerts.try_receivers import sample_news, try_receivers
from finality.lab.stack.tcp_ports import choose_ports
from finality.settings import AlertOptions, ReceiverOptions, load_context
from support.api.alert_case import AlertCase, problem
from support.web.inbox import Inbox

ADDRESSES = {"sender": "finality@example.com", "recipients": ("oncall@example.com", "data@example.com")}


@pytest.fixture
def server():
    started = []

    def start(**options):
        started.append(Controller(Inbox(), hostname="127.0.0.1", port=choose_ports(1)[0], ready_timeout=60, **options))
        started[-1].start()
        return started[-1]

    yield start
    for one in started:
        one.stop()


def test_an_alert_and_its_resolution_form_one_thread_and_a_busy_server_is_asked_again(server):
    mail = server()
    case = AlertCase()
    case.receivers["mail"] = ReceiverOptions("email", f"smtp://127.0.0.1:{mail.port}", **ADDRESSES)
    case.restart()
    mail.handler.replies.append("451 try again later")
    described = {"name": "Überweisung", "series": "billing", "by_series": True, "url": "https://ci.example.com/7"}
    case.alerting.broken(problem(1, case.now, message="full\r\nBcc: x@example.org =?utf-8?q?=0A?=", **described))
    case.run(15_000)
    case.recover("billing")
    case.run(2_000)
    case.close()
    opened, resolved = mail.handler.messages
    assert mail.handler.recipients == [ADDRESSES["recipients"]] * 2
    assert opened["Subject"].startswith("[Finality] 1 run of billing (acme) missed the contract: Bcc:")
    assert "Bcc" not in opened
    for text in ("Überweisung", "Run: https://ci.example.com/7", "Attempt: 3", "accuracy was 0.901; the contract"):
        assert text in opened.get_content()
    assert "Recovered" in resolved["Subject"]
    assert resolved["In-Reply-To"] == opened["Message-ID"]


def test_the_password_is_sent_only_to_a_server_with_a_trusted_certificate(server, tmp_path, monkeypatch):
    authority = Authority(tmp_path)
    ca_file = str(authority.file)
    logins = []
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*authority.issue("mail"))
    monkeypatch.setattr(smtp_post, "_LOOPBACK", ())  # Treat this machine like any other.
    monkeypatch.setattr("finality.features.alerts.try_receivers.time.sleep", lambda seconds: None)

    def authenticate(server, session, envelope, mechanism, data):
        logins.append((data.login, data.password))
        return AuthResult(success=True)

    def is_taken(scheme, mail, ca_file):
        receiver = ReceiverOptions("email", f"{scheme}://a%40b@127.0.0.1:{mail.port}", "secret", **ADDRESSES)
        return next(try_receivers(AlertOptions(receivers={"mail": receiver}, ca_file=ca_file))).is_taken

    starttls = server(tls_context=context, authenticator=authenticate)
    assert not is_taken("smtp", server(authenticator=authenticate, auth_require_tls=False), ca_file)
    assert not is_taken("smtp", starttls, "")
    assert logins == []
    assert is_taken("smtp", starttls, ca_file)
    assert is_taken("smtps", server(ssl_context=context, authenticator=authenticate, auth_require_tls=False), ca_file)
    assert logins == [(b"a@b", b"secret")] * 2


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ('url = "https://mail.example.com"', "smtp://USER@HOST:587"),
        ('url = "smtp://user:secret@mail.example.com"', "the password belongs in key"),
        ('url = "smtp://user@mail.example.com"', "both a user in url and a password"),
        (
            'url = "smtp://mail.example.com"\nsender = "a@example.com"\nrecipients = ["b@example.com\\nBcc: c"]',
            "plain addresses",
        ),
    ],
)
def test_wrong_settings_are_named(tmp_path, settings, said):
    file = tmp_path / "finality.toml"
    site = '[sites.primary]\nkafka = {"bootstrap.servers" = "127.0.0.1:9"}\n'
    file.write_text(f'{site}[alerts.receivers.mail]\nkind = "email"\n{settings}\n')
    with pytest.raises(UsageError, match=said) as caught:
        load_context(str(file))
    assert "secret" not in str(caught.value).replace(str(file), "")


def test_a_stored_tenant_with_a_carriage_return_gets_its_mail(server):
    mail = server()
    case = AlertCase()
    case.receivers = {"mail": ReceiverOptions("email", f"smtp://127.0.0.1:{mail.port}", **ADDRESSES)}
    case.restart()
    case.alerting.broken(problem(1, case.now)._replace(tenant="acme\r"))
    case.run(2_000)
    case.close()
    unmet = "accuracy was 0.901; the contract requires at least 0.92"
    assert [row["Subject"] for row in mail.handler.messages] == [
        f"[Finality] 1 job of nightly (acme ) missed the contract: {unmet}"
    ]


def mailing(mail, login="", password=""):
    case = AlertCase()
    case.receivers["mail"] = ReceiverOptions("email", f"smtp://{login}127.0.0.1:{mail.port}", password, **ADDRESSES)
    case.restart()
    return case


def test_a_deferred_recipient_is_retried_alone_even_after_a_restart(server):
    case = mailing(mail := server())
    mail.handler.refusals["data@example.com"] = "450 greylisted"
    case.alerting.broken(problem(1, case.now))
    case.run(20_000)
    case.restart()
    mail.handler.refusals.clear()
    case.run(60_000, 5_000)
    case.close()
    assert mail.handler.recipients == [("oncall@example.com",), ("data@example.com",)]
    assert len({message["Message-ID"] for message in mail.handler.messages}) == 1


@pytest.mark.parametrize(("password", "excluded"), [("plain", ()), ("pässwörd", ()), ("pässwörd", ("PLAIN",))])
def test_a_rejected_login_is_a_fault_of_the_receiver_and_drops_nothing(server, password, excluded):
    accepted = []

    def authenticate(server, session, envelope, mechanism, data):
        if data.password.decode() in accepted:
            return AuthResult(success=True)
        return AuthResult(success=False, handled=False, message="550 5.7.30 Basic authentication is not supported")

    mail = server(authenticator=authenticate, auth_require_tls=False, auth_exclude_mechanism=excluded)
    case = mailing(mail, "user@", password)
    case.alerting.broken(problem(1, case.now))
    case.run(2_000)
    assert case.alerting.receivers()[0].fault.startswith("the login was rejected: 550 5.7.30")
    accepted.append(password)
    case.run(10_000)
    case.close()
    assert len(mail.handler.messages) == 1


def test_a_traceback_keeps_its_lines_and_stays_out_of_the_subject(server):
    case = mailing(mail := server())
    lines = ["Traceback (most recent call last):", '  File "load.py", line 7, in main', "OSError: disk full"]
    case.alerting.broken(problem(1, case.now, message="\n".join(lines), series="load", what="failed"))
    case.run(5_000)
    case.close()
    (message,) = mail.handler.messages
    assert message["Subject"] == "[Finality] load (acme) failed: OSError: disk full"
    assert {f"    {line}" for line in lines} <= set(message.get_content().splitlines())


@pytest.mark.parametrize(
    ("reply", "is_retried"),
    [
        ("554 5.7.1 <finality@example.com>: Sender address rejected: Access denied", True),
        ("550 5.1.0 <finality@example.com>: Sender address rejected: User unknown", True),
        ("554 5.2.252 SendAsDenied", True),
        ("554 Message rejected: Email address is not verified", True),
        ("550 relay not permitted", True),
        ("530 5.7.0 Authentication required", True),
        ("550 5.1.1 <sender@example.com>: Recipient address rejected: User unknown", False),
        ("550 No such user: sender@example.com", False),
        ("552 5.3.4 Message size exceeds fixed limit", False),
        ("554 5.6.0 Invalid message content", False),
    ],
)
@pytest.mark.parametrize("stage", ["recipient", "message"])
def test_only_a_bad_recipient_or_message_is_final(server, stage, reply, is_retried):
    mail = server()
    case = mailing(mail)
    if stage == "recipient":
        mail.handler.refusals |= dict.fromkeys(ADDRESSES["recipients"], reply)
    else:
        mail.handler.replies.append(reply)
    case.alerting.broken(problem(1, case.now))
    case.run(2_000)
    assert reply[:20] in case.alerting.receivers()[0].fault
    mail.handler.refusals.clear()
    case.run(30_000, 5_000)
    case.close()
    assert len(mail.handler.messages) == is_retried


def test_each_audience_has_its_own_message_id_and_long_ids_are_not_encoded():
    sender = f"finality@{'a' * 50}.example.com"
    opening = sample_news("", 0)

    def headers(address, news):
        body = Mail("smtp://127.0.0.1", "", sender, [address]).post(news, 0).body
        return message_from_bytes(body)  # Its default policy decodes nothing.

    first = headers("a@example.com", opening)["Message-ID"]
    assert first == headers("a@example.com", opening)["Message-ID"] != headers("b@example.com", opening)["Message-ID"]
    ending = headers("a@example.com", opening._replace(turn=2, is_open=False))
    assert ending["In-Reply-To"] == ending["References"] == first


@pytest.mark.parametrize(("host", "greeting"), [("box", "example.com"), ("box.example.org", "box.example.org")])
def test_the_greeting_is_a_domain_name(server, monkeypatch, host, greeting):
    mail = server()
    monkeypatch.setattr("socket.getfqdn", lambda name="": host)
    post = Mail(f"smtp://127.0.0.1:{mail.port}", "", *ADDRESSES.values()).post(sample_news("", 0), 0)
    assert http_post(post, 30).status == 250
    assert mail.handler.greeting == greeting
