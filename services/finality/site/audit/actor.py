"""Internal. On whose behalf the current thread makes changes."""

from __future__ import annotations

import getpass
import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

__all__ = ["BY", "acting_as", "actor", "actor_header"]

BY = "fn-by"  # The header that names the actor of a command.
_LONGEST = 200
_acting: ContextVar[str] = ContextVar("actor", default="")


@contextmanager
def acting_as(name: str) -> Iterator[None]:
    """Attribute the changes in this block to an API caller or a service."""
    token = _acting.set(name)
    try:
        yield
    finally:
        _acting.reset(token)


def actor() -> str:
    """The name from `acting_as`, else FINALITY_ACTOR, else the user and the host of this process."""
    name = _acting.get() or os.environ.get("FINALITY_ACTOR") or f"{_user()}@{socket.gethostname()}"
    return "".join(letter if letter.isprintable() else "?" for letter in name[:_LONGEST])


def actor_header() -> tuple[str, bytes]:
    """The header for a command."""
    return BY, actor().encode()


def _user() -> str:
    try:
        return os.environ.get("SUDO_USER") or getpass.getuser()
    except (KeyError, OSError):  # A container's user may have no name.
        return f"uid {os.getuid()}"
