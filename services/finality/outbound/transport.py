"""One HTTP exchange on httpx.

This uses httpx's transport and not its client. The client would log URLs, which can be secrets, and would add
behaviour that is unwanted here: cookies, decompression and its own reading of the environment.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Mapping
from time import monotonic
from typing import Any

import httpx

from finality.outbound.http_messages import InvalidRequest, NotSent, PossiblySent, Request, Response
from finality.outbound.proxy_and_tls import Route

_NETWORK_ERRORS = (httpx.TransportError, OSError)
_ARGUMENTS_BEFORE_TIMEOUT = {"read": 1, "write": 1, "start_tls": 2}  # the blocking methods of a network stream


class _Progress:
    """Follows an exchange through httpx's `trace` extension, and enforces its deadline.

    The timeouts of httpx apply to each read separately, so a server that sends one byte at a time would never reach
    them. Each operation on the connection therefore gets only the time that is left since the connection was made.
    """

    def __init__(self, timeout_s: float) -> None:
        self.may_have_sent = False
        self._timeout_s = timeout_s
        self._deadline = 0.0

    def __call__(self, event: str, details: Mapping[str, Any]) -> None:
        if event.endswith(".connect_tcp.complete"):
            self._deadline = monotonic() + self._timeout_s
        if event.endswith((".connect_tcp.complete", ".start_tls.complete")):
            stream = details["return_value"]
            for name, count in _ARGUMENTS_BEFORE_TIMEOUT.items():
                setattr(stream, name, self._limited(getattr(stream, name), count))
        elif event.endswith(".send_request_headers.started") and details["request"].method != b"CONNECT":
            self.may_have_sent = True  # CONNECT only asks a proxy for a tunnel

    def _limited(self, operation: Callable[..., Any], count: int) -> Callable[..., Any]:
        def limited(*arguments: Any, **named: Any) -> Any:
            left = self._deadline - monotonic()
            if left <= 0:
                raise TimeoutError("timed out")
            return operation(*arguments[:count], **{**named, "timeout": left})

        return limited


def exchange(request: Request, route: Route, timeout_s: float, max_bytes: int) -> Response:
    """Carry out a request that `send` has validated."""
    progress = _Progress(timeout_s)
    try:
        outgoing = httpx.Request(
            request.method,
            request.url,
            headers=[(name.encode("ascii"), value.encode("latin-1")) for name, value in request.headers.items()],
            content=request.body,
            extensions={"timeout": httpx.Timeout(timeout_s).as_dict(), "trace": progress},
        )
    except (httpx.InvalidURL, ValueError):
        raise InvalidRequest("the URL is not valid") from None
    with _transport(request.url, route) as transport:
        try:
            incoming = transport.handle_request(outgoing)
        except Exception as error:  # a bad host name, for one, surfaces as an error of the codec that encodes it
            raise (PossiblySent if progress.may_have_sent else NotSent)(_reason(error)) from None
        try:
            return Response(incoming.status_code, dict(incoming.headers), *_read_body(incoming, max_bytes))
        finally:
            incoming.close()


def _transport(url: str, route: Route) -> httpx.HTTPTransport:
    proxy_url = route.proxy_for(url)
    is_tls_proxy = proxy_url.lower().startswith("https:")
    try:
        needs_cas = is_tls_proxy or url.lower().startswith("https:")  # loading them takes longer than most requests
        context = route.tls_context() if needs_cas else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    except (OSError, ValueError) as error:
        raise NotSent(f"the CA file {route.ca_file} cannot be used: {error}") from None
    try:
        proxy = httpx.Proxy(proxy_url, ssl_context=context if is_tls_proxy else None) if proxy_url else None
        return httpx.HTTPTransport(verify=context, trust_env=False, proxy=proxy)
    except (httpx.InvalidURL, ValueError, ImportError):  # their messages can contain the proxy's password
        raise NotSent("the proxy is not a valid http:// or https:// URL; check https_proxy and http_proxy") from None


def _read_body(incoming: httpx.Response, max_bytes: int) -> tuple[bytes, str]:
    """The start of the body, and the reason if it ended early."""
    body = bytearray()
    chunks = incoming.iter_raw()
    try:
        while len(body) < max_bytes and (chunk := next(chunks, None)) is not None:
            body += chunk
    except _NETWORK_ERRORS as error:
        return bytes(body), _reason(error)
    return bytes(body[:max_bytes]), ""


def _reason(error: Exception) -> str:
    if isinstance(error, httpx.TimeoutException | TimeoutError):
        return "timed out"
    if isinstance(error, httpx.ProxyError):
        return f"the proxy rejected the connection: {error}"
    if isinstance(error, httpx.LocalProtocolError):  # its message quotes the offending header
        return "the request is not valid HTTP"
    return str(error) or type(error).__name__
