"""Hands one email to an SMTP server. The connection is encrypted unless the server is on this machine."""

from __future__ import annotations

import smtplib
from base64 import b64encode
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from email.parser import BytesHeaderParser
from email.utils import getaddresses
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from finality.outbound.proxy_and_tls import Route

__all__ = ["Reply", "smtp_post"]

_LOOPBACK = ("127.0.0.1", "localhost", "::1")
_CONTINUE, _AUTHENTICATED = 334, 235


class Reply(NamedTuple):
    """The result of sending an email.

    `code` is the SMTP reply code, or 0 if the server neither accepted nor rejected the message. `arrived` means that
    the server may have received it. An accepted message is accepted for all recipients except the `deferred` and
    `rejected` ones.
    """

    code: int
    text: str
    arrived: bool = False
    deferred: tuple[str, ...] = ()
    rejected: tuple[str, ...] = ()


def smtp_post(
    url: str, message: bytes, password: str, route: Route, timeout_s: float, only: Sequence[str] = ()
) -> Reply:
    """Send an email to its recipients, or only to those in `only`. Errors are returned in the `Reply`, never raised."""
    headers, is_sending = BytesHeaderParser().parsebytes(message), False
    everyone = [address for _, address in getaddresses([headers["To"]])]
    recipients = [address for address in everyone if address in only] or everyone
    try:
        with closing(_connect(url, password, route, timeout_s)) as server:
            is_sending = True
            refused = server.sendmail(getaddresses([headers["From"]])[0][1], recipients, message)
            with suppress(OSError):
                server.quit()
        return _accepted(refused)
    except smtplib.SMTPRecipientsRefused as error:
        code, text = min(error.recipients.values())
        is_rest = only and error.recipients.keys() == set(recipients)
        return _accepted(error.recipients) if is_rest else Reply(code, _text(text))
    except smtplib.SMTPDataError as error:
        return Reply(max(error.smtp_code, 0), _text(error.smtp_error))
    except smtplib.SMTPResponseException as error:  # No other message would get past this stage either.
        stages: dict[type, str] = {smtplib.SMTPAuthenticationError: "login", smtplib.SMTPSenderRefused: "sender"}
        stage = stages.get(type(error), "connection")
        return Reply(0, f"the {stage} was rejected: {error.smtp_code} {_text(error.smtp_error)}")
    except (OSError, ValueError) as error:  # All other errors of smtplib are OSErrors too.
        return Reply(0, str(error) or type(error).__name__, is_sending)


def _accepted(refused: Mapping[str, tuple[int, bytes]]) -> Reply:
    deferred = tuple([address for address, (code, _) in refused.items() if code < 500])
    rejected = tuple([address for address in refused if address not in deferred])
    missing = ", ".join(f"{address} ({code})" for address, (code, _) in refused.items())
    return Reply(250, f"accepted, except for {missing}" if refused else "accepted", True, deferred, rejected)


def _text(text: str | bytes) -> str:
    return text if isinstance(text, str) else text.decode(errors="replace")


def _connect(url: str, password: str, route: Route, timeout_s: float) -> smtplib.SMTP:
    parts = urlsplit(url)
    host = parts.hostname or ""
    if parts.scheme == "smtps":
        server: smtplib.SMTP = smtplib.SMTP_SSL(host, parts.port or 465, timeout=timeout_s, context=route.tls_context())
    else:
        server = smtplib.SMTP(host, parts.port or 587, timeout=timeout_s)
    try:
        if parts.scheme == "smtp" and host not in _LOOPBACK:
            server.starttls(context=route.tls_context())
        if parts.username:
            _login(server, unquote(parts.username), password)
    except BaseException:
        server.close()
        raise
    return server


def _login(server: smtplib.SMTP, user: str, password: str) -> None:
    """Authenticate to the SMTP server. Unlike smtplib, this supports UTF-8 credentials, as RFC 4616 requires."""
    if (user + password).isascii():
        server.login(user, password)
        return
    server.ehlo_or_helo_if_needed()
    is_plain = "PLAIN" in server.esmtp_features.get("auth", "").upper().split()
    code, text = server.docmd("AUTH", "PLAIN" if is_plain else "LOGIN")
    for response in [f"\0{user}\0{password}"] if is_plain else [user, password]:
        if code == _CONTINUE:
            code, text = server.docmd(b64encode(response.encode()).decode())
    if code != _AUTHENTICATED:
        raise smtplib.SMTPAuthenticationError(code, text)
