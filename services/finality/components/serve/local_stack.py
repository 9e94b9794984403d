"""The local Kafka and Redis of `finality serve --local`: one site, with its data kept across restarts."""

from __future__ import annotations

import fcntl
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from finality.core.errors import DependencyError, UsageError
from finality.lab.stack import Stack, stop_stack
from finality.lab.stack.cleanup_guard import Guard
from finality.lab.stack.restarts import restarting
from finality.runtime.service_log import SERVICE_LOG

__all__ = ["NAME", "local_stack"]

NAME = "local"
_CLEANUP_S = 60.0


@contextmanager
def local_stack(directory: Path, progress: Callable[[str], None]) -> Iterator[Stack]:
    """Keep the stack in `directory` running until the end. If this process is killed, a guard process stops it."""
    home = directory.absolute() / NAME
    with _open(home, "serve") as own, _open(home, "guard") as guarded:
        if not _try_lock(own):
            raise UsageError(
                "'finality serve --local' is already running in this folder; stop it or use another folder"
            )
        _await_cleanup(guarded, progress)
        guard = Guard(home, keep_data=True, holds=guarded.fileno())
        try:
            stack = Stack.start(directory, NAME, with_dr=False, progress=progress)
            with restarting(stack, SERVICE_LOG):
                yield stack
        finally:
            progress("stopping the local Kafka and Redis")
            stop_stack(home, delete=False)
            guard.release()


def _open(home: Path, purpose: str) -> IO[bytes]:
    try:
        home.parent.mkdir(parents=True, exist_ok=True)
        return home.with_name(f"{NAME}.{purpose}.lock").open("ab")
    except OSError as error:
        raise DependencyError(f"{home.parent} cannot be written: {error.strerror}; run in another folder") from None


def _try_lock(file: IO[bytes]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _await_cleanup(guarded: IO[bytes], progress: Callable[[str], None]) -> None:
    """Wait until the guard process of a killed server has stopped that server's stack, and released this lock."""
    if _try_lock(guarded):
        return
    progress("waiting until the Kafka and Redis of the previous run have stopped")
    deadline = time.monotonic() + _CLEANUP_S
    while not _try_lock(guarded):
        if time.monotonic() > deadline:
            raise DependencyError(f"the previous local stack is still running; run 'finality stack down --name {NAME}'")
        time.sleep(0.1)
