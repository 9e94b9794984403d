"""Keeps reports on disk until the API has accepted them, one private file for each."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

MAX_REPORTS = 1_000
_SHARED = "/var/tmp"  # Unlike the other temporary folders, it is the same for every call, and survives a reboot.


def default_folder() -> Path:
    """FINALITY_SPOOL, or a folder in the user's state directory, or else a private one in a shared folder."""
    if chosen := os.environ.get("FINALITY_SPOOL"):
        return Path(os.path.expanduser(chosen))  # Cron and systemd do not expand `~` in their settings.
    state = os.environ.get("XDG_STATE_HOME", "")
    if not os.path.isabs(state):  # The XDG specification calls a relative path invalid.
        state = os.path.expanduser("~/.local/state")
    own = Path(state, "finality", "spool")
    if _is_writable(own) or not hasattr(os, "geteuid"):
        return own
    return Path(_SHARED, f"finality-spool-{os.geteuid()}")


def _is_writable(folder: Path) -> bool:
    """Whether this user can write to the folder or create it. A path that still starts with `~` names no folder."""
    if not folder.is_absolute():
        return False
    nearest = next(path for path in (folder, *folder.parents) if os.path.exists(path))
    return os.path.isdir(nearest) and os.access(nearest, os.W_OK)


def has_key(report: Path, keys: Iterable[str]) -> bool:
    """Whether the process that wrote a report had one of these keys."""
    return not set(report.name.split(".")).isdisjoint(keys)


class Spool:
    """The spooled reports for one installation. Processes may share the folder, because duplicates have no effect.

    A report's file name lists all keys of the process that wrote it. Any process with one of those keys sends it.
    A spool of another `kind` shares the folder, and has its own limit of `most` files, by default `MAX_REPORTS`.
    """

    def __init__(self, folder: Path, *keys: str, kind: str = "report", most: int = 0) -> None:
        self.folder = folder
        self.keys = keys
        self._kind = kind
        self._most = most
        self._pattern = "[0-9]" * 20 + f".*.{kind}"  # The folder may hold other files, which are never touched.

    def add(self, report: bytes) -> Path:
        """Store a report. Raises `OSError`."""
        if str(self.folder).startswith("~"):
            raise FileNotFoundError(0, "there is no such home folder; set FINALITY_SPOOL to an absolute path")
        self.folder.mkdir(0o700, parents=True, exist_ok=True)
        self._check()
        path = self.folder / f"{time.time_ns():020}.{os.urandom(4).hex()}.{'.'.join(self.keys)}.{self._kind}"
        partial = path.with_suffix(f".{self._kind}-partial")
        with open(os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(report)
        return partial.replace(path)

    def trim(self) -> int:
        """Delete the oldest reports of all destinations beyond the limit, and return their number."""
        paths = []
        with suppress(OSError):
            self._check()
            paths = sorted(self.folder.glob(f"{self._pattern}*"))  # This includes partial files.
        dropped = paths[: -(self._most or MAX_REPORTS)]
        for path in dropped:
            self.remove(path)
        return len(dropped)

    def waiting(self) -> list[Path]:
        """Return the files of this spool's reports, oldest first, or nothing if the folder is unusable."""
        with suppress(OSError):
            return [path for path in self._paths() if has_key(path, self.keys)]
        return []

    def oldest(self, most: int) -> dict[Path, bytes]:
        """Return the oldest reports."""
        return _read(self.waiting()[:most])

    def waiting_s(self) -> float:
        """Return for how long the oldest report has waited, or 0 if there is none."""
        now_ns = time.time_ns()
        return max(((now_ns - int(path.name[:20])) / 10**9 for path in self.waiting()[:1]), default=0.0)

    def others(self) -> dict[Path, bytes]:
        """Return the reports that have none of this spool's keys, oldest first.

        Raises `OSError` if the folder has reports and is unusable.
        """
        return _read([path for path in self._paths() if not has_key(path, self.keys)])

    def remove(self, path: Path) -> None:
        """Delete a report."""
        with suppress(OSError):
            path.unlink()

    def _paths(self) -> list[Path]:
        paths = sorted(self.folder.glob(self._pattern))
        if paths:
            self._check()
        return paths

    def _check(self) -> None:
        """Reject a folder that other users can write to. They could have reports sent with this user's token."""
        if not hasattr(os, "geteuid"):
            return
        is_foreign_link = self.folder.lstat().st_uid not in (0, os.geteuid())  # Its owner could redirect it later.
        status = self.folder.stat()
        if is_foreign_link or status.st_uid != os.geteuid() or status.st_mode & 0o022:
            raise PermissionError(0, "other users can write to it")


def _read(paths: Iterable[Path]) -> dict[Path, bytes]:
    found = {}
    for path in paths:
        with suppress(OSError):  # Another process has just sent it.
            found[path] = path.read_bytes()
    return found
