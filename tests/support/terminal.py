"""A command on a terminal, as a person sees it: 100 columns, a keyboard, and a recording of the session.

Recordings are kept under `tests/golden/terminal`, without what no two runs share: times, rates, ports, hashes,
places in the log. The terminal is a plain one, so live lines, which a recording cannot hold, are not drawn.
"""

from __future__ import annotations

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from support.tree import ROOT

__all__ = ["Terminal", "kept", "recording"]

GOLDEN = ROOT / "tests" / "golden" / "terminal"
COLUMNS = 100
PATIENCE_S = 900.0
_PASSING = re.compile(  # lines that depend on how fast the machine is, or on what it did before
    r"^(Apache Kafka .*: |creating a class|formatting|waiting for|another process is filling|[\d,]+ sent, ).*\n",
    re.M,
)
_VOLATILE = (
    (re.compile(r"\b[0-9a-f]{64}\b"), "‹hash›"),
    (re.compile(r"\b[0-9a-f]{16}…"), "‹hash›…"),
    (re.compile(r"\b\d+(\.\d+)? s\b"), "‹time›"),
    (re.compile(r"\b\d+ ms\b"), "‹time›"),
    (re.compile(r"\brecords not replicated: \d+"), "records not replicated: ‹n›"),
    (re.compile(r"\b\d{8}T\d{6}-"), "‹time›-"),
    (re.compile(r"[\d,]+ events/s"), "‹rate› events/s"),
    (re.compile(r"[\d,]+ entries in"), "‹n› entries in"),  # records that ingest repeats may bring one more digest
    (re.compile(r"\b(after|index|position|in|port|process) \d+(?:,\d{3})*(?=[ ,:\n])"), r"\1 ‹n›"),
    (re.compile(r"(needs|to|--port) \d{4,5}\b"), r"\1 ‹n›"),
    (re.compile(r"demo-[0-9a-f]{6}"), "demo-‹name›"),
    (re.compile(r"(  http://127.0.0.1:)\d+"), r"\1‹port›"),
)


class Terminal:
    """One command with a terminal of its own."""

    def __init__(self, command: Sequence[object], folder: Path, changes: Mapping[str, str] | None = None) -> None:
        self._own, other = pty.openpty()
        fcntl.ioctl(other, termios.TIOCSWINSZ, struct.pack("HHHH", 40, COLUMNS, 0, 0))
        clean = {name: value for name, value in os.environ.items() if not name.startswith(("FINALITY_", "MAKE"))}
        self._process = subprocess.Popen(
            [str(word) for word in command],
            cwd=folder,
            env={**clean, "TERM": "dumb", "NO_COLOR": "1", **(changes or {})},
            stdin=other,
            stdout=other,
            stderr=other,
            start_new_session=True,
        )
        os.close(other)
        self._said = b""

    @property
    def said(self) -> str:
        """All that was shown so far."""
        return self._said.decode(errors="replace").replace("\r\n", "\n")

    def until(self, words: str) -> None:
        """Wait until the words are shown."""
        deadline = time.monotonic() + PATIENCE_S
        while words not in self.said:
            assert time.monotonic() < deadline, f"waited for {words!r}\n{self.said}"
            assert self._read(1.0), f"ended before {words!r}\n{self.said}"

    def type(self, keys: str) -> None:
        """Press keys."""
        os.write(self._own, keys.encode())

    def end(self) -> int:
        """Wait for the end; the exit code."""
        deadline = time.monotonic() + PATIENCE_S
        while self._read(1.0):
            assert time.monotonic() < deadline, f"no end\n{self.said}"
        return self._process.wait(30)

    def close(self) -> None:
        """End it, whatever it does."""
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
        os.close(self._own)

    def _read(self, wait_s: float) -> bool:
        """Take in what is shown now. Returns False when nobody can show anything any more."""
        if not select.select([self._own], [], [], wait_s)[0]:
            return True
        try:
            fresh = os.read(self._own, 65_536)
        except OSError:  # Linux says so; others give nothing
            fresh = b""
        self._said += fresh
        return bool(fresh)


def recording(said: str) -> str:
    """What was shown, without what no two runs share."""
    text = _PASSING.sub("", said)
    for pattern, word in _VOLATILE:
        text = pattern.sub(word, text)
    return text


def kept(name: str, said: str) -> tuple[str, str]:
    """The recording that is kept under this name, and the one of what was shown: equal, or somebody must look."""
    return (GOLDEN / f"{name}.txt").read_text("utf-8"), recording(said)
