"""Receivers of alerts on this machine, each by the rules in its provider's documents: what it refuses, and what it
counts as the same alert. The product's files of the same names say where those rules stand.

A fault that is due comes before or after the request was taken: a status, with `Retry-After` where one is named, or
silence, which lasts until `release` is called.
"""

from __future__ import annotations

import hmac
import json
import re
from base64 import b64decode, b64encode
from collections import deque
from collections.abc import Callable
from datetime import datetime
from hashlib import sha256
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Event, Lock, Thread
from typing import Any, NamedTuple

__all__ = [
    "SECRET",
    "AlertmanagerServer",
    "Fault",
    "PagerDutyServer",
    "Receiver",
    "SlackServer",
    "TeamsServer",
    "WebhookServer",
]

SECRET = "whsec_" + b64encode(bytes(range(32))).decode()
_LABEL = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")


class Fault(NamedTuple):
    """status: 0 = no answer. taken: the request counts all the same. after: `Retry-After`, "" = without."""

    status: int
    taken: bool = False
    after: str = ""
    location: str = ""


class Refused(Exception):
    """status, text: the answer."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status
        self.text = text


class Receiver:
    """told: (opened or resolved, id) for each thing that a person is told. now: ms UTC, moved by the test."""

    ok = (200, "ok")

    def __init__(self, clock: Callable[[], int]) -> None:
        self.clock = clock
        self.faults: deque[Fault] = deque()
        self.requests = 0
        self.told: list[tuple[str, str]] = []
        self.bodies: list[Any] = []
        self.paths: list[str] = []
        self._free = Event()
        self._lock = Lock()
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), self._handler())
        self._server.daemon_threads = True
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def take(self, body: bytes, headers: Any) -> None:
        """What this kind of receiver does with a request. Raises `Refused`."""
        raise NotImplementedError

    def release(self) -> None:
        """End all silence."""
        self._free.set()

    def close(self) -> None:
        """Stop listening."""
        self.release()
        self._server.shutdown()
        self._server.server_close()

    def _answer(self, body: bytes, headers: Any) -> tuple[int, str, Fault | None]:
        with self._lock:
            self.requests += 1
            fault = self.faults.popleft() if self.faults else None
            if fault is not None and not fault.taken:
                return fault.status, "not now", fault
            try:
                self.take(body, headers)
            except Refused as refused:
                return refused.status, refused.text, None
            self.bodies.append(json.loads(body))
            return (*self.ok, None) if fault is None else (fault.status, "taken, but", fault)

    def _handler(self) -> type[BaseHTTPRequestHandler]:
        owner = self

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                owner.paths.append(self.path)
                body = self.rfile.read(int(self.headers["content-length"]))
                status, text, fault = owner._answer(body, self.headers)
                if not status:
                    owner._free.wait()
                    self.close_connection = True
                    return
                self.send_response(status)
                if fault is not None and fault.after:
                    self.send_header("Retry-After", fault.after)
                if fault is not None and fault.location:
                    self.send_header("Location", fault.location)
                self.send_header("Content-Length", str(len(text)))
                self.end_headers()
                self.wfile.write(text.encode())

            def log_message(self, *_: Any) -> None:
                """Nobody reads it."""

        return Handler


class PagerDutyServer(Receiver):
    """open: incidents by `dedup_key`. An event for an open one is noted there, and tells nobody anew."""

    ok = (202, '{"status": "success"}')

    def __init__(self, clock: Callable[[], int]) -> None:
        super().__init__(clock)
        self.open: dict[str, list[Any]] = {}

    def take(self, body: bytes, headers: Any) -> None:
        """See `Receiver`."""
        event = json.loads(body)
        key, action = event.get("dedup_key", ""), event.get("event_action")
        if len(event.get("routing_key", "")) != 32 or action not in ("trigger", "resolve") or not 0 < len(key) <= 255:
            raise Refused(400, f"Event object is invalid for {event.get('routing_key')}")
        if action == "trigger":
            payload = event.get("payload", {})
            severities = ("critical", "error", "warning", "info")
            if not 0 < len(payload.get("summary", "")) <= 1024 or not payload.get("source"):
                raise Refused(400, "summary or source")
            if payload.get("severity") not in severities or any(not row["href"] for row in event.get("links", ())):
                raise Refused(400, "severity or links")
            datetime.fromisoformat(payload["timestamp"])
            if key not in self.open:
                self.told.append(("opened", key))
            self.open.setdefault(key, []).append(payload)
        elif self.open.pop(key, None) is not None:
            self.told.append(("resolved", key))


class AlertmanagerServer(Receiver):
    """ends: by labels, until when an alert counts as open, ms UTC."""

    def __init__(self, clock: Callable[[], int]) -> None:
        super().__init__(clock)
        self.ends: dict[str, int] = {}

    def take(self, body: bytes, headers: Any) -> None:
        """See `Receiver`."""
        self.look()
        for alert in json.loads(body):
            labels = alert["labels"]
            begin, end = (datetime.fromisoformat(alert[name]).timestamp() * 1000 for name in ("startsAt", "endsAt"))
            if not labels.get("alertname") or not all(map(_LABEL.fullmatch, labels)) or end < begin:
                raise Refused(400, "invalid alert")
            key = json.dumps(labels, sort_keys=True)
            if end > self.clock() and key not in self.ends:
                self.told.append(("opened", key))
            if end > self.clock() or key in self.ends:
                self.ends[key] = round(end)
        self.look()

    def look(self) -> None:
        """Who was not heard of for long enough is resolved."""
        for key, end in list(self.ends.items()):
            if end <= self.clock():
                del self.ends[key]
                self.told.append(("resolved", key))


class SlackServer(Receiver):
    """Takes one message a second. It knows no ids: each message is read by people. texts: as they see them."""

    def __init__(self, clock: Callable[[], int]) -> None:
        super().__init__(clock)
        self.texts: list[str] = []
        self._last = 0

    def take(self, body: bytes, headers: Any) -> None:
        """See `Receiver`."""
        text = json.loads(body).get("text", "")
        if not text:
            raise Refused(400, "no_text")
        if self.clock() - self._last < 1000:
            raise Refused(429, "rate_limited")
        self._last = self.clock()
        calls = re.findall(r"<([@!#][^>]*)>", text)
        assert not calls, f"it calls {calls}"
        seen = re.sub(r"<(?:https?:[^|>]*)\|([^>]*)>", r"\1", text)
        assert not re.search(r"[<>]|&(?!amp;|lt;|gt;)", seen), "a control character that is not escaped"
        outside = re.sub(r"`[^`\n]*`", "", seen)
        assert not re.search(r"[*_~`@]", outside), "foreign text that is read as a mark-up"
        self.texts.append(seen.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&"))
        self.told.append(
            ("resolved" if re.search(r"\b(Resolved|Recovered)(:| after)", seen.splitlines()[0]) else "opened", "")
        )


class TeamsServer(Receiver):
    """Takes one Adaptive Card of at most 28 KB. texts: what people read."""

    ok = (202, "")

    def __init__(self, clock: Callable[[], int]) -> None:
        super().__init__(clock)
        self.texts: list[str] = []

    def take(self, body: bytes, headers: Any) -> None:
        """See `Receiver`."""
        message = json.loads(body)
        (attachment,) = message["attachments"]
        if len(body) > 28_000:
            raise Refused(413, "too large")
        if (message["type"], attachment["contentType"]) != ("message", "application/vnd.microsoft.card.adaptive"):
            raise Refused(400, "not a card")
        elements: list[Any] = []
        json.loads(body, object_hook=lambda element: elements.append(element) or element)
        assert {row["type"] for row in elements if "text" in row} == {"TextRun"}, "text that is read as Markdown"
        self.texts.append("\n".join(row["text"] for row in elements if "text" in row))
        self.told.append(
            ("resolved" if re.search("Resolved|Recovered", self.texts[-1].splitlines()[0]) else "opened", "")
        )


class WebhookServer(Receiver):
    """Checks signatures, and takes each id once."""

    ok = (204, "")

    def __init__(self, clock: Callable[[], int]) -> None:
        super().__init__(clock)
        self.seen: set[str] = set()

    def take(self, body: bytes, headers: Any) -> None:
        """See `Receiver`."""
        ident, second = headers["webhook-id"], headers["webhook-timestamp"]
        wanted = hmac.digest(b64decode(SECRET.removeprefix("whsec_")), f"{ident}.{second}.".encode() + body, sha256)
        if headers["webhook-signature"] != f"v1,{b64encode(wanted).decode()}" or "." in ident:
            raise Refused(401, "no signature of ours")
        if abs(int(second) * 1000 - self.clock()) > 300_000 or len(body) >= 20_000:
            raise Refused(400, "too old, or too long")
        if ident not in self.seen:
            self.seen.add(ident)
            event = json.loads(body)
            datetime.fromisoformat(event["timestamp"])
            self.told.append((event["type"].removeprefix("finality.alert."), event["data"]["alert"]))
