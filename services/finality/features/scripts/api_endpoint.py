"""Posts JSON to Finality's API for `finality exec` and the agent. It uses only the standard library."""

from __future__ import annotations

import http.client
import json
import os
import re
import ssl
from typing import Any, NamedTuple
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import HTTPRedirectHandler, HTTPSHandler, Request, build_opener

MAX_URLS = 8
_MAX_BYTES = 1 << 20


def urls_in(text: str) -> list[str]:
    """Split a list of the URLs of an installation's sites at commas or spaces."""
    return [url.rstrip("/") for url in re.split(r"[,\s]+(?=https?://)", text.strip(", \t\n"))]


def default_tls() -> ssl.SSLContext:
    """Trust the system's CAs, or those in `SSL_CERT_FILE`."""
    context = ssl.create_default_context()
    if os.environ.get("SSL_CERT_FILE"):  # Private CAs often lack the extensions that the strict check demands.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


class Response(NamedTuple):
    """The result of a request.

    If there was no response, `status` is 0 and `detail` says why. Otherwise `detail` comes from the response's problem
    document.
    """

    status: int
    detail: str = ""
    body: bytes = b""


class _NoRedirects(HTTPRedirectHandler):
    def redirect_request(self, *_: Any, **__: Any) -> None:
        """Refuse every redirect, because the token must not reach another server."""


class ApiEndpoint:
    """One URL of the API. Raises `ValueError` unless it is an HTTP URL without credentials."""

    def __init__(self, url: str, token: str, user_agent: str) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.port == 0 or "@" in parts.netloc:
            raise ValueError("not an HTTP URL without credentials")
        self.host = parts.netloc
        self._url = url
        self._headers = {"Content-Type": "application/json", "User-Agent": user_agent}
        self._headers |= {"Authorization": f"Bearer {token}"} if token else {}
        # Without a context of our own, urllib would load the certificates for every request.
        tls = [HTTPSHandler(context=default_tls())] if parts.scheme == "https" else []
        self._opener = build_opener(_NoRedirects(), *tls)

    def post(self, body: bytes | None, timeout_s: float) -> Response:
        """Send one request, which is a GET if it has no body.

        Raises `ValueError`, whose text may hold the token, if the URL or the token is invalid.
        """
        try:
            with self._opener.open(Request(self._url, body, self._headers), timeout=timeout_s) as response:
                return Response(response.status, body=response.read(_MAX_BYTES))
        except HTTPError as error:
            with error:
                return Response(error.code, _detail(error))
        except http.client.InvalidURL as error:
            raise ValueError(error) from None
        except (OSError, http.client.HTTPException) as error:
            reason = getattr(error, "reason", error)
            return Response(0, str(getattr(reason, "strerror", None) or reason))


def _detail(error: HTTPError) -> str:
    try:
        return " ".join(str(json.loads(error.read(10_000))["detail"]).split())[:300]
    except (ValueError, LookupError, TypeError, RecursionError, OSError, http.client.HTTPException):
        return ""
