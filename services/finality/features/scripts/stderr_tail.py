"""Copies a command's error output to ours, and remembers its beginning and its end, with secrets masked.

If our error output is a terminal, the command gets a pseudo-terminal, so that it keeps its colours and progress bars.

Standard output can be data, so it is copied only if it has the same destination as the error output. It is never copied
on a terminal, because programs such as pagers and editors set the terminal's modes through it. The exception is
a command that is known to write its errors there.
"""

from __future__ import annotations

import fcntl
import os
import re
import select
import termios
from contextlib import suppress

from finality.core.error_line import without_colours
from finality.features.scripts.background import Background
from finality.features.scripts.environment_secrets import EnvironmentSecrets, MaskedStream
from finality.features.scripts.output_capture import Capture, CapturedText

_CHUNK = 65_536
_LAST_READS = 256  # enough to empty any pipe, even if a background process keeps filling it


class ErrorTail:
    """Copies the command's error output and keeps its end. Raises `OSError`.

    `redirections` maps each copied descriptor of the command to its replacement.
    """

    def __init__(self, secrets: EnvironmentSecrets, has_errors_in_output: bool = False) -> None:
        if _shares_destination():
            self._streams = [_Stream(2, (1, 2), secrets)]
        elif has_errors_in_output:
            os.fstat(1)
            self._streams = [_Stream(2, (2,), secrets), _Stream(1, (1,), secrets)]
        else:
            self._streams = [_Stream(2, (2,), secrets)]
        self.redirections = {number: inlet for one in self._streams for number, inlet in one.redirections.items()}

    def resize(self) -> None:
        """Give each pseudo-terminal the size of the real one."""
        for stream in self._streams:
            stream.resize()

    def start(self) -> None:
        """Start copying, once the command has its descriptors."""
        for stream in self._streams:
            stream.start()

    def finish(self, seconds: float) -> bool:
        """Copy the remaining output of the ended command, and return whether that is done. It can be called again."""
        results = [stream.finish(seconds) for stream in self._streams]
        return all(results)

    def text(self) -> str:
        """The end of the output, without colours and without the lines that a progress bar has overwritten."""
        return "\n".join(stream.text() for stream in self._streams).strip()

    def output(self) -> list[CapturedText]:
        """The beginning and the end of each copied stream."""
        return [stream.kept().text() for stream in self._streams]


class _Stream:
    """Copies some of the command's descriptors to one of ours, the destination."""

    def __init__(self, destination: int, descriptors: tuple[int, ...], secrets: EnvironmentSecrets) -> None:
        self._destination = destination
        self._has_standard_output = 1 in descriptors
        self._outlet, self._inlet = os.openpty() if os.isatty(destination) else os.pipe()
        if os.isatty(self._inlet):
            modes = termios.tcgetattr(self._inlet)
            modes[1] &= ~termios.OPOST  # The real terminal translates line ends.
            termios.tcsetattr(self._inlet, termios.TCSANOW, modes)
            self.resize()
        self._stopped, self._stop = os.pipe()
        self._masking = MaskedStream(secrets)
        self._kept = Capture()
        self.redirections = dict.fromkeys(descriptors, self._inlet)

    def resize(self) -> None:
        with suppress(OSError):  # termios has functions for this only since Python 3.11.
            size = fcntl.ioctl(self._destination, termios.TIOCGWINSZ, bytes(8))
            fcntl.ioctl(self._outlet, termios.TIOCSWINSZ, size)

    def start(self) -> None:
        os.close(self._inlet)
        self._copying = Background(self._copy)

    def finish(self, seconds: float) -> bool:
        os.write(self._stop, b".")
        return self._copying.wait(seconds)

    def kept(self) -> Capture:
        return self._kept.followed_by(self._masking.rest())

    def text(self) -> str:
        text = without_colours(self.kept().last_lines())
        lines = [line.rstrip("\r").rpartition("\r")[2] for line in text.split("\n")]
        return re.sub(r"[\x00-\x08\x0b-\x1f\x7f]", "", "\n".join(lines)).strip()

    def _copy(self) -> None:
        while self._stopped not in select.select([self._outlet, self._stopped], [], [])[0]:
            if not self._copy_chunk():
                return
        for _ in range(_LAST_READS):
            if not select.select([self._outlet], [], [], 0.02)[0]:
                break
            if not self._copy_chunk():
                return
        with suppress(OSError):  # A background process still has the pipe, and would die of SIGPIPE without a reader.
            actions = [
                (os.POSIX_SPAWN_DUP2, self._outlet, 0),
                (os.POSIX_SPAWN_DUP2, self._destination, 1),
                (os.POSIX_SPAWN_CLOSE, 2),
            ]
            os.posix_spawnp("cat", ["cat"], os.environ, file_actions=actions, setsigmask=())

    def _copy_chunk(self) -> bool:
        try:
            chunk = os.read(self._outlet, _CHUNK)
        except OSError:  # This is how a pseudo-terminal ends.
            return False
        self._kept.add(self._masking.add(chunk))
        try:
            _write(self._destination, chunk)
        except OSError:  # The report needs the error output even if the destination is closed.
            if self._has_standard_output:  # The command must get the write error, as in `yes 2>&1 | head`.
                os.close(self._outlet)
                return False
        return bool(chunk)


def _shares_destination() -> bool:
    """Whether standard output and the error output lead to the same file, pipe or socket."""
    try:
        return os.path.samestat(os.fstat(1), os.fstat(2)) and not os.isatty(1)
    except OSError:
        return False


def _write(destination: int, chunk: bytes) -> None:
    while chunk:
        select.select([], [destination], [])
        with suppress(BlockingIOError):
            chunk = chunk[os.write(destination, chunk) :]
