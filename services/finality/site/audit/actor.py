"""Tracks the actor on whose behalf the current thread makes changes."""

from __future__ import annotations

import getpass
import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

BY = "fn-by"  # The header that names the actor of a command.
VERIFIED = "fn-verified"  # The header that says whether that name was authenticated: "true" or "false".
_LONGEST = 200
_acting: ContextVar[tuple[str, bool]] = ContextVar("actor", default=("", False))


@contextmanager
def acting_as(name: str, verified: bool = True) -> Iterator[None]:
    """Attribute the changes in this block to an API caller or a service, or to a name that is not `verified`."""
    token = _acting.set((name, verified))
    try:
        yield
    finally:
        _acting.reset(token)


def actor() -> str:
    """The name from `acting_as`, else FINALITY_ACTOR, else the user and the host of this process."""
    name = _acting.get()[0] or os.environ.get("FINALITY_ACTOR") or f"{_user()}@{socket.gethostname()}"
    return "".join(letter if letter.isprintable() else "?" for letter in name[:_LONGEST])


def is_verified() -> bool:
    """Whether `actor` is an authenticated caller or a service, and not a name that its user can choose."""
    return _acting.get()[1]


def actor_headers() -> tuple[tuple[str, bytes], ...]:
    """Return the Kafka headers that record who sent a command, and whether that name was authenticated."""
    return (BY, actor().encode()), (VERIFIED, b"true" if is_verified() else b"false")


def _user() -> str:
    try:
        return os.environ.get("SUDO_USER") or getpass.getuser()
    except KeyError, OSError:  # A container's user may have no name.
        return f"uid {os.getuid()}"
