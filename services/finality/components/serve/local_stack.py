"""The local Kafka and Redis of `finality serve --local`: one site, with its data kept across restarts."""

from __future__ import annotations

import fcntl
import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from finality.components.serve.site_folder import SiteFolder
from finality.core.errors import DependencyError, ResourceUnavailable, UsageError
from finality.lab.stack import Stack, stop_stack
from finality.lab.stack.cleanup_guard import Guard
from finality.lab.stack.credentials import create_password
from finality.lab.stack.restarts import restarting
from finality.lab.stack.server_process import ServerProcess
from finality.lab.stack.stack_folder import set_current
from finality.runtime.failure_alerts import FAILURES
from finality.runtime.service_log import SERVICE_LOG
from finality.runtime.task_thread import repeat

NAME = "local"
DRAFT = "restoring"  # A restore builds its stack in this folder, and moves it when it is complete.
_CLEANUP_S = 60.0
_DISK_CHECK_S = 5.0
_JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms64m", "-Xmx512m", "-XX:ActiveProcessorCount=2")
_BROKER = {
    # With one copy, only the disk keeps a record through a power cut. This covers all topics, because a certified log
    # that fell behind the saved state would stop the site.
    "log.flush.interval.messages": "1",
    "num.network.threads": "1",
    "background.threads": "2",
    "group.coordinator.threads": "1",
    "num.recovery.threads.per.data.dir": "2",
}


@contextmanager
def local_stack(
    directory: Path, progress: Callable[[str], None], *, port: int | None = None
) -> Iterator[tuple[Stack, SiteFolder]]:
    """Keep the stack in `directory` running until the end. If this process is killed, a guard process stops it.

    The servers require a password, and only the owner can enter the parent of `directory`, which also holds the job
    index. `port` is the first of the servers' four ports.
    """
    home = directory.absolute() / NAME
    draft = directory.with_name(DRAFT)
    if directory != draft and draft.exists() and not home.exists():
        raise UsageError(f"a restore into this folder is unfinished; run it again, or delete {draft} for an empty site")
    with _open(home, "serve") as own, _open(home, "guard") as guarded:
        if not _try_lock(own):
            raise ResourceUnavailable(
                "'finality serve --local' is already running in this folder; stop it or use another folder"
            )
        _await_cleanup(guarded, progress)
        _make_private(home)
        folder = SiteFolder(home)
        guard = Guard(home, keep_data=True, holds=guarded.fileno())
        watching = repeat(lambda: folder.check(FAILURES), _DISK_CHECK_S, "disk")
        servers: list[ServerProcess] = []
        try:
            stack = Stack.start(
                directory, NAME, with_dr=False, port=port, jvm=_JVM, overrides=_BROKER, progress=progress
            )
            servers = stack.servers
            with restarting(stack, SERVICE_LOG):
                yield stack, folder
        finally:
            watching.set()
            progress("stopping the local Kafka and Redis")
            if folder.is_present:
                stop_stack(home, delete=False)
            for server in servers:  # Without the folder, only this process knows them.
                server.kill()
            guard.release()


def publish_site(stack: Stack, dashboard_url: str) -> str:
    """Add the dashboard's URL, if it is known, to the configuration that commands find here, and return its text."""
    text = stack.context_path.read_text("utf-8")
    if dashboard_url:
        text += f"\n[alerts]\nlink = {json.dumps(dashboard_url)}\n"
        set_current(stack.home, text)
    return text


def _make_private(home: Path) -> None:
    folder = home.parents[1]
    try:
        folder.chmod(0o700)
        create_password(home)
    except OSError as error:
        raise DependencyError(
            f"{folder} cannot be made private: {error.strerror}; check its owner and its disk"
        ) from None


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
