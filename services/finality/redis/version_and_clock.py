"""Queries a Redis server's version and clock. Each is unknown if the command is not permitted or gets no response."""

from __future__ import annotations

import re
import time
from contextlib import closing
from typing import Any, NamedTuple

from finality.redis.server_connection import RedisOptions, Server

__all__ = ["ServerFacts", "facts_of"]


class ServerFacts(NamedTuple):
    """A server's `version` as numbers, or () if unknown, and its time in seconds since 1970, or None if unknown."""

    version: tuple[int, ...]
    clock_s: float | None


def facts_of(url: str, options: RedisOptions) -> ServerFacts:
    """Query the first server of an address. For a Sentinel address, both facts are unknown."""
    if url.startswith("sentinel"):
        return ServerFacts((), None)
    scheme, mark, rest = url.partition("://")
    first = url if scheme == "unix" else re.sub(r",[^/]*", "", f"{scheme}{mark}{rest}")
    clock = _ask(first, options, "TIME")
    hello = _ask(first, options, "HELLO")
    told = dict(zip(hello[::2], hello[1::2], strict=False)) if hello else {}
    version = re.findall(rb"\d+", told.get(b"version", b""))
    return ServerFacts(tuple(map(int, version)), int(clock[0]) + int(clock[1]) / 1e6 if clock else None)


def _ask(url: str, options: RedisOptions, command: str) -> list[Any]:
    """Run a command and return its array reply, or [] if it fails."""
    with closing(Server(url, options, time.monotonic)) as server:
        answers = server.finish() if server.begin((), server.pack([(command,)]), 1) else None
    return answers[0] if answers and isinstance(answers[0], list) else []
