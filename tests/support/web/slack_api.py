"""A stand-in for Slack's Web API, written from the references of `chat.postMessage`, `chat.update` and its rate limits.

`SlackWorkspace` has no network, so it also serves the site in virtual time. `SlackApiServer` puts one on loopback.
"""

from __future__ import annotations

import json
import re
from collections import deque
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock, Thread

TOKEN = "xoxb-0000-not-a-real-token"
_COLOURS = {"#d1242f": "red", "#bf8700": "amber", "#1a7f37": "green", "#0969da": "blue", "#6e7781": "grey"}
_ACTIVE = re.compile(r"<[^>]*>")  # Slack reads this as a mention or a link wherever it parses markup.


class SlackError(Exception):
    """The value of `error` in a response with `"ok": false`."""


@dataclass
class Message:
    """`arguments` are those of the request that last wrote it."""

    channel: str
    ts: str
    arguments: dict
    replies: list[Message] = field(default_factory=list)
    edits: int = 0
    is_broadcast: bool = False  # It is a reply that the channel shows too, but only with its `text`.

    @property
    def text(self):
        """What people read, with a line for each paragraph."""
        paragraphs = [one for one in _objects(self.arguments) if one.get("type", "").startswith("rich_text_")]
        lines = ["".join(part.get("text", "") for part in one["elements"]) for one in paragraphs]
        return "\n".join(filter(None, [self.arguments.get("text", ""), *lines]))

    @property
    def colour(self):
        (colour,) = {attachment["color"] for attachment in self.arguments["attachments"]}
        return _COLOURS.get(colour, colour)

    @property
    def buttons(self):
        return {one["text"]: one["url"] for one in _objects(self.arguments) if one.get("type") == "button"}

    @property
    def mentions_and_links(self):
        """Everything besides the buttons that Slack would turn into a mention or a link."""
        found = []
        for one in _objects(self.arguments):
            if one.get("type") in ("broadcast", "user", "usergroup", "channel", "link"):
                found.append(one)
            elif one.get("type") not in ("text", "plain_text", "button"):
                for markup in (one.get(name, "") for name in ("text", "fallback", "pretext")):
                    found += _ACTIVE.findall(markup)
                    found += re.findall(r"@\w+", markup) if self.arguments.get("link_names") else []
                    found += re.findall(r"https?://\S+", markup) if self.arguments.get("parse") != "none" else []
        return found


class SlackWorkspace:
    """`clock` returns ms. The bot is a member of `channels`, which have their messages by name, oldest first.

    A test may put error codes or HTTP statuses into `faults`, and give a channel an error code in `closed`. With
    `needs_ids`, the token is for a whole organization.
    """

    def __init__(self, clock, *channels):
        self.channels = {name: [] for name in channels}
        self.closed = {}
        self.needs_ids = False
        self.faults = deque()
        self.requests = []
        self.throttled = 0
        self.token = TOKEN
        self._clock = clock
        self._ids = {name: f"C{number:08}" for number, name in enumerate(channels)}
        self._posted_at = {}
        self._edited_at = deque(maxlen=50)

    def call(self, method, headers, body):
        """Return the status, the headers and the body of the response."""
        self.requests.append(method)
        fault = self.faults.popleft() if self.faults else None
        if isinstance(fault, int):
            return fault, {"Retry-After": "30"} if fault == 429 else {}, b""
        try:
            if fault:
                raise SlackError(fault)
            result = {"ok": True, **self._call(method, {name.lower(): text for name, text in headers.items()}, body)}
        except SlackError as error:
            result = {"ok": False, "error": str(error)}
        if result.get("error") == "ratelimited":
            self.throttled += 1
            return 429, {"Retry-After": "1"}, json.dumps(result).encode()
        return 200, {}, json.dumps(result).encode()

    def _call(self, method, headers, body):
        if "authorization" not in headers:
            raise SlackError("not_authed")
        if headers["authorization"] != f"Bearer {self.token}":
            raise SlackError("invalid_auth")
        if not headers.get("content-type", "").startswith("application/json"):
            raise SlackError("invalid_post_type")
        methods = {"chat.postMessage": self._post, "chat.update": self._update}
        if method not in methods:
            raise SlackError("unknown_method")
        arguments = json.loads(body)
        _check_content(arguments)
        message = methods[method](arguments)
        return {"channel": self._ids[message.channel], "ts": message.ts, "message": arguments}

    def _post(self, arguments):
        if self.needs_ids and arguments["channel"].startswith("#"):
            raise SlackError("team_not_found")
        name = next((name for name, ident in self._ids.items() if arguments["channel"] in (name, ident)), None)
        self._require_open(name)
        now = self._clock()
        if now - self._posted_at.get(name, 0) < 1_000:
            raise SlackError("ratelimited")
        self._posted_at[name] = now
        message = Message(name, f"{now // 1_000}.{len(self.requests):06}", arguments)
        parents = [one for one in self.channels[name] if one.ts == arguments.get("thread_ts")]
        message.is_broadcast = bool(parents and arguments.get("reply_broadcast"))
        (parents[0].replies if parents else self.channels[name]).append(message)
        return message

    def _update(self, arguments):
        """Unlike a new message, an edit needs the channel's ID."""
        name = next((name for name, ident in self._ids.items() if arguments["channel"] == ident), None)
        self._require_open(name)
        if len(self._edited_at) == 50 and self._clock() - self._edited_at[0] < 60_000:
            raise SlackError("ratelimited")
        self._edited_at.append(self._clock())
        for message in [one for root in self.channels[name] for one in (root, *root.replies)]:
            if message.ts == arguments["ts"]:
                kept = {name: message.arguments[name] for name in ("attachments", "text") if name in message.arguments}
                message.arguments = kept | arguments
                message.edits += 1
                return message
        raise SlackError("message_not_found")

    def _require_open(self, name):
        if name is None or name in self.closed:
            raise SlackError(self.closed.get(name, "channel_not_found"))


class SlackApiServer(SlackWorkspace):
    """`url` is the value for a receiver's setting of that name."""

    def __init__(self, clock, *channels):
        super().__init__(clock, *channels)
        workspace = self
        lock = Lock()

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                request = self.rfile.read(int(self.headers["content-length"]))
                with lock:
                    status, headers, body = workspace.call(self.path.removeprefix("/api/"), self.headers, request)
                self.send_response(status)
                for name, value in {**headers, "Content-Length": str(len(body))}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}/api"
        Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.server_close()


def _check_content(arguments):
    attachments = arguments.get("attachments", [])
    blocks = [block for part in (arguments, *attachments) for block in part.get("blocks", [])]
    if not (arguments.get("text") or attachments or blocks):
        raise SlackError("no_text")
    if len(arguments.get("text", "")) > 4_000:
        raise SlackError("msg_too_long")
    if len(attachments) > 100:
        raise SlackError("too_many_attachments")
    texts = [one["text"] for one in _objects(blocks) if one.get("type") in ("text", "plain_text", "mrkdwn")]
    if len(blocks) > 50 or not all(0 < len(text) <= 3_000 for text in texts):
        raise SlackError("invalid_blocks")
    for attachment in attachments:
        buttons = attachment.get("actions", [])
        is_mixed = "blocks" in attachment and attachment.keys() - {"blocks", "color", "fallback"}
        if is_mixed or len(buttons) > 5 or any(len(one["text"]) > 30 or not one.get("url") for one in buttons):
            raise SlackError("invalid_attachments")


def _objects(document):
    found = []
    json.loads(json.dumps(document), object_hook=lambda one: found.append(one) or one)
    return found
