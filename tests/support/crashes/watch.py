"""Watches the services that this process starts, and appends a line to a report for each one that crashes.

`install` wraps `subprocess.Popen`, `os.kill` and `os.killpg`, so it does not matter which helper starts or kills a
service. A drill or a demo starts services of its own, so it installs the watch too and writes to the same report.

A service has crashed if it died of a signal that the test did not send, died of an unexpected exception, or logged one.
The watcher does not see Pods, and of a service that a test starts in a shell it sees only what the shell prints.
"""

from __future__ import annotations

import atexit
import functools
import os
import re
import signal
import stat
import subprocess
import threading
from contextlib import suppress
from pathlib import Path

VARIABLE = "PYTEST_CRASH_REPORT"
SUPERVISORS = {"demo", "drill", "drills"}
SERVICES = {"run", "serve", "agent", *SUPERVISORS}
FROM_TERMINALS = {signal.SIGINT, signal.SIGHUP}  # A test sends these by typing into a terminal or by closing it.
CRASH_LINE = re.compile(
    r'"event": "(failed|component_failed|task_failed|item_set_aside)".*unexpected (error\b|[_a-z]*[A-Z])'
    r"|Z \S*(error|warning) .*unexpected [A-Z]\w*[a-z]"  # The text format has no event names.
    r"|finality: unexpected \w+: "
    r"|^Fatal Python error: "
    r"|^bash: .*\d (Segmentation fault|Aborted|Bus error) .*finality"
    r"|^container \S+ crashed"
)


def arguments_of(command) -> list[str]:
    return [os.fsdecode(word) for word in command] if isinstance(command, list | tuple) else []


def is_service(words: list[str]) -> bool:
    """`finality exec` is left out, because it ends with the signal that ended the user's command."""
    names = {os.path.basename(word) for word in words}
    return "launch.py" in names or ("finality" in names and "exec" not in words and not SERVICES.isdisjoint(words))


class WatchedProcess:
    """A process, the signals that it was sent, and the part of its log that has not been read."""

    def __init__(self, process, words: list[str], errors) -> None:
        self.process = process
        self.words = words
        self.sent = set(FROM_TERMINALS)
        if any(word.endswith(":kill") for word in words):  # The launcher kills itself at that step.
            self.sent.add(signal.SIGKILL)
        self.unread = ""
        self._log = None
        self._has_traceback = False
        self._last = ""
        with suppress(OSError, AttributeError, ValueError):
            descriptor = errors if isinstance(errors, int) else errors.fileno()
            if stat.S_ISREG(os.fstat(descriptor).st_mode):  # Our own descriptor outlives the file's deletion.
                self._log = open(f"/proc/self/fd/{descriptor}", "rb")  # noqa: SIM115
                self._log.seek(0, os.SEEK_END)

    def crashes(self, code: int | None) -> list[str]:
        """What has gone wrong since the last call. `code` is None while the process runs."""
        lines = (self.unread + (self._log.read().decode(errors="replace") if self._log else "")).split("\n")
        self.unread = lines.pop() if code is None else ""
        self._has_traceback |= "Traceback (most recent call last):" in lines
        self._last = next(filter(None, reversed(lines)), self._last)
        found = [line for line in lines if CRASH_LINE.search(line)]
        if code is not None and self._log:
            self._log.close()
        if code is not None and is_service(self.words):
            if code < 0 and -code not in self.sent:
                found.append(f"died of {signal.Signals(-code).name}, which the test did not send")
            elif code == 1 and self._has_traceback and "--debug" not in self.words:
                found.append(f"died of an exception: {self._last}")
        name = " ".join(os.path.basename(word) for word in self.words).replace("\n", " ")
        return [f"{name[:200]}: {line[:1000]}" for line in found]


class CrashWatcher:
    """All watched processes. It does nothing until `install` has been called."""

    def __init__(self) -> None:
        self.report = ""
        self._watched: list[WatchedProcess] = []
        self._lock = threading.Lock()

    def prepare(self, words: list[str], errors) -> WatchedProcess | None:
        """Call this before a process starts, so that its first lines are read, and pass the result to `add`."""
        return WatchedProcess(None, words, errors) if self.report and (is_service(words) or words == ["bash"]) else None

    def add(self, watched: WatchedProcess | None, process) -> None:
        if watched is not None:
            watched.process = process
            self._watched.append(watched)

    def check(self) -> None:
        """Report new crashes, and forget the processes that have ended."""
        with self._lock:
            for watched in list(self._watched):
                try:
                    code = watched.process.poll()
                except OSError:  # Its fork server was closed, which ended it.
                    code = 0
                if code is not None:
                    self._watched.remove(watched)
                if found := watched.crashes(code):
                    with open(self.report, "a", encoding="utf-8") as file:
                        file.writelines(f"{line}\n" for line in found)

    def install(self, report: str) -> None:
        self.report = report
        os.kill, os.killpg = self._noting(os.kill, int), self._noting(os.killpg, os.getpgid)
        subprocess.Popen.__init__ = self._starting(subprocess.Popen.__init__)
        subprocess.Popen.communicate = self._reading(subprocess.Popen.communicate)

    def install_in_supervisor(self) -> None:
        if report := os.environ.pop(VARIABLE, ""):
            self.install(report)
            atexit.register(self.check)

    def _noting(self, send, target_of):
        def noting(target, number):
            for watched in list(self._watched):
                with suppress(OSError):
                    if target_of(watched.process.pid) == target:
                        watched.sent.add(number)
            send(target, number)

        return noting

    def _starting(self, start):
        @functools.wraps(start)
        def starting(process, args, *more, **options):
            words = arguments_of(args)
            if not SUPERVISORS.isdisjoint(words) and (is_service(words) or words[0].endswith("make")):
                given = os.environ if options.get("env") is None else options["env"]
                paths = filter(None, [str(Path(__file__).with_name("startup")), given.get("PYTHONPATH")])
                options["env"] = {**given, VARIABLE: self.report, "PYTHONPATH": os.pathsep.join(paths)}
            stream = "stdout" if options.get("stderr") == subprocess.STDOUT else "stderr"
            watched = self.prepare(words, options.get(stream))
            start(process, args, *more, **options)
            self.add(watched, process)

        return starting

    def _reading(self, communicate):
        @functools.wraps(communicate)
        def reading(process, *more, **options):
            out, err = communicate(process, *more, **options)
            for watched in list(self._watched):
                if watched.process is process and (text := err or out):
                    watched.unread += text if isinstance(text, str) else text.decode(errors="replace")
            return out, err

        return reading


WATCH = CrashWatcher()
