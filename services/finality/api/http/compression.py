"""Compresses the responses to GET requests and to the operations that only read, with gzip.

Other requests can return a new token, which must not be compressed together with text that a caller has chosen. Streams
stay as they are, so that nothing delays their parts.
"""

from __future__ import annotations

import gzip
import re
from typing import Any

from finality.api.declarations.operation import all_operations

_MIN_BYTES = 1_024
_LEVEL = 5  # Compression runs on the server's event loop, and higher levels take much longer for little gain.
_TEXT = re.compile(rb"text/|application/[\w.+-]*json")
_GZIP = re.compile(rb"(?:^|,)\s*gzip\s*(?:;\s*q=(?:1|0\.0*[1-9])[.0-9]*\s*)?(?:,|$)", re.IGNORECASE)


class Compressing:
    """ASGI middleware that compresses a complete text response if the client accepts gzip."""

    def __init__(self, app: Any) -> None:
        self._app = app
        self._queries = {f"/api/v1{one.path}" for one in all_operations() if one.role == "reader"}

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        """Pass the request on. A response that has a length is held back until its body is there."""
        if scope["type"] != "http" or (scope["method"] != "GET" and scope["path"] not in self._queries):
            await self._app(scope, receive, send)
            return
        is_accepted = any(name == b"accept-encoding" and _GZIP.search(value) for name, value in scope["headers"])
        held: list[Any] = []

        async def send_compressed(message: Any) -> None:
            if message["type"] == "http.response.start" and _is_compressible(dict(message["headers"])):
                held.append({**message, "headers": [*message["headers"], (b"vary", b"accept-encoding")]})
                return
            if held:
                start = held.pop()
                if is_accepted and not message.get("more_body"):
                    message = {**message, "body": gzip.compress(message["body"], _LEVEL)}
                    start["headers"] = [header for header in start["headers"] if header[0] != b"content-length"]
                    start["headers"] += [
                        (b"content-encoding", b"gzip"),
                        (b"content-length", b"%d" % len(message["body"])),
                    ]
                await send(start)
            await send(message)

        await self._app(scope, receive, send_compressed)


def _is_compressible(headers: dict[bytes, bytes]) -> bool:
    """An ETag identifies the exact bytes, so a response that has one is not changed."""
    is_large = int(headers.get(b"content-length", 0)) >= _MIN_BYTES
    is_fixed = b"content-encoding" in headers or b"etag" in headers
    return is_large and not is_fixed and _TEXT.match(headers.get(b"content-type", b"")) is not None
