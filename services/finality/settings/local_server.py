"""What a running `finality serve --local` records for the other commands in its folder.

The server holds a lock while it runs, so the record of a server that was killed is ignored.
"""

from __future__ import annotations

import fcntl
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Lock

import msgspec
from msgspec.structs import replace

from finality.settings.local_toml_file import FOLDER_FILE

_RECORD = Path(".finality/stack/local.server.json")
_LOCK = Path(".finality/stack/local.server.lock")
_RELOAD_S = 5.0  # The server reads a changed file within about two seconds, and then rebuilds its components.


class LocalServer(msgspec.Struct, frozen=True):
    """The record of a running local server.

    `config` is the file that it uses, or "", and `is_named` is true if the user named that file. `url` is set once its
    API listens. `problem` explains why the current contents of the folder's file cannot be loaded, or is "".
    `reload_error` explains why the last reload was rejected or rolled back, or is "". `owner_token` is set if the
    system cannot tell the API that a caller is the owner.
    """

    config: str = ""
    is_named: bool = False
    url: str = ""
    problem: str = ""
    reload_error: str = ""
    owner_token: str = ""


class Recorder:
    """Writes the file that describes the running local server.

    The reloader and the API call it from different threads.
    """

    def __init__(self) -> None:
        self._server = LocalServer()
        self._writing = Lock()

    def update(self, **fields: str | bool) -> None:
        """Change some fields of the record."""
        with self._writing:
            self._server = replace(self._server, **fields)
            fresh = _RECORD.with_suffix(".fresh")
            fresh.touch(0o600)
            fresh.write_bytes(msgspec.json.encode(self._server))
            fresh.replace(_RECORD)


@contextmanager
def recording() -> Iterator[Recorder]:
    """Mark this process as the folder's running server. The caller has made sure that there is no other."""
    _RECORD.unlink(missing_ok=True)
    with _LOCK.open("ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            yield Recorder()
        finally:
            _RECORD.unlink(missing_ok=True)


def running_server() -> LocalServer | None:
    """Return the record of this user's server in the current folder, if one runs.

    If `finality.toml` has only just changed, this waits until the server has read it.
    """
    while (server := _read_record()) is not None and not server.is_named and _is_unread():
        time.sleep(0.1)
    return server


def owner_token_for(url: str) -> str:
    """Return the owner's token if the URL is that of this folder's server and the owner needs one, or else ""."""
    server = _read_record()
    return server.owner_token if server is not None and url.rstrip("/") == server.url else ""


def await_reload(config: str) -> None:
    """Wait until the server has had time to apply the latest change of its file."""
    if config and 0 <= (age_s := _age_s(Path(config))) < _RELOAD_S:
        time.sleep(_RELOAD_S - age_s)


def _read_record() -> LocalServer | None:
    with suppress(OSError, msgspec.DecodeError), _LOCK.open("rb") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            with _RECORD.open("rb") as file:
                if os.fstat(file.fileno()).st_uid == os.geteuid():
                    return msgspec.json.decode(file.read(), type=LocalServer)
    return None


def _is_unread() -> bool:
    return 0 <= _age_s(FOLDER_FILE) < min(_RELOAD_S, _age_s(_RECORD) - 0.001)


def _age_s(path: Path) -> float:
    """The time since the file or its permissions changed."""
    try:
        return time.time() - path.stat().st_ctime
    except OSError:
        return float("inf")
