"""Reads and replaces the grant that one party of the automatic failover stores; see `core/backing.py`."""

from __future__ import annotations

import time
from dataclasses import replace
from importlib.resources import files
from secrets import token_hex

import msgspec

from finality.core.backing import Grant
from finality.core.errors import DependencyError
from finality.redis.redis_service import RedisService
from finality.redis.server_connection import Call, RedisOptions, Script

_TIMEOUT_S = 2.0
_SCRIPT = Script.of(files("finality.redis").joinpath("backing.lua").read_text("utf-8"))


def new_token() -> str:
    """Return a token that no grant has had before."""
    return token_hex(8)


class GrantStore:
    """The grant under `key`. It is not thread-safe. Its methods raise `DependencyError` or `UsageError`."""

    def __init__(self, url: str, options: RedisOptions, key: str) -> None:
        self._service = RedisService(url, replace(options, timeout_s=_TIMEOUT_S, pause_factor=0), time.monotonic)
        self._key = key
        self._read = self._service.pack([("MGET", key)])
        self._value = b""

    def read(self) -> Grant:
        """Return the grant. This needs no permission to write."""
        return self._exchange(())

    def write(self, grant: Grant | None) -> Grant:
        """Store a grant unless another process has written since the last call, and return the stored one.

        With None, this only discards a grant that the server had before its restart.
        """
        wanted = b"" if grant is None else msgspec.json.encode(grant)
        blank = msgspec.json.encode(Grant(new_token()))
        return self._exchange((Call(_SCRIPT, self._key, (), (blank, self._value, wanted)),))

    def close(self) -> None:
        """Close the connection."""
        self._service.close()

    def _exchange(self, calls: tuple[Call, ...]) -> Grant:
        answers = self._service.finish() if self._service.begin(calls, self._read) else None
        if answers is None:
            raise self._service.trouble or DependencyError(f"Redis at {self._service.place} has given no answer")
        self._value = answers[0][0] or b""
        try:
            return msgspec.json.decode(self._value.partition(b" ")[2], type=Grant)
        except msgspec.DecodeError:
            return Grant(self._value[:64].hex())
