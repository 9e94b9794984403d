"""Starts a command, forwards signals to it, and enforces its timeout.

With a controlling terminal the command stays in our process group, so that it can read from the terminal and job
control works. Otherwise it gets a group of its own, and the signals that end a job go to that whole group.
"""

from __future__ import annotations

import errno
import os
import signal
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

ENDING = frozenset({signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM})
_FORWARDED = ENDING | {signal.SIGUSR1, signal.SIGUSR2, signal.SIGWINCH}
_FROM_TERMINAL = (signal.SIGINT, signal.SIGQUIT, signal.SIGWINCH)


class Exit(NamedTuple):
    """How the command ended.

    `code` is negative for a signal. `was_interrupted` means that this process received a signal to end while the
    command ran. `was_terminated` means that the signal was SIGTERM without a terminal, so it came from a supervisor and
    not from a person.
    """

    code: int
    cpu_seconds: float
    peak_memory_bytes: int
    has_timed_out: bool
    was_interrupted: bool
    was_terminated: bool = False
    was_oom_killed: bool = False


class Child:
    """The command's process. Create it before any thread, because it blocks the signals that `wait` receives."""

    def __init__(self) -> None:
        self._signals = {one for one in _FORWARDED if signal.getsignal(one) != signal.SIG_IGN}
        self._signals |= {signal.SIGCHLD, signal.SIGALRM}
        signal.signal(signal.SIGCHLD, lambda *_: None)  # Some systems discard a blocked signal that has no handler.
        self._mask = signal.pthread_sigmask(signal.SIG_BLOCK, self._signals)
        self._has_terminal = _has_terminal()
        self._pid = 0
        self._oom_kills = _oom_kills()

    def pause(self, seconds: float) -> int:
        """Wait before the command is started again. Return the signal that has asked this process to end, or 0."""
        until = time.monotonic() + seconds
        while (left_s := until - time.monotonic()) > 0 or self._signals & signal.sigpending():
            signal.setitimer(signal.ITIMER_REAL, max(left_s, 0.001))
            number, _ = self._next_signal()
            signal.setitimer(signal.ITIMER_REAL, 0)
            if number in ENDING:
                return number
        self._oom_kills = _oom_kills()
        return 0

    def start(self, command: Sequence[str], variables: Mapping[str, str], redirections: Mapping[int, int]) -> None:
        """Start the command. Raises `OSError` if it cannot be started."""
        options: dict[str, Any] = {"setsigmask": self._mask, "setsigdef": (signal.SIGPIPE, signal.SIGXFSZ)}
        options |= {} if self._has_terminal else {"setpgroup": 0}
        options["file_actions"] = [(os.POSIX_SPAWN_DUP2, source, target) for target, source in redirections.items()]
        try:
            self._pid = os.posix_spawnp(command[0], list(command), variables, **options)
        except OSError as error:
            if error.errno != errno.ENOEXEC:
                raise
            shell = ["sh", "-c", 'exec "$@"', "sh", *command]  # A shell runs a script that has no #! line.
            self._pid = os.posix_spawn("/bin/sh", shell, variables, **options)

    def start_after(
        self,
        first: Callable[[], None],
        command: Sequence[str],
        variables: Mapping[str, str],
        redirections: Mapping[int, int],
    ) -> None:
        """Like `start`, but the new process calls `first` before it executes the command."""
        reader, writer = os.pipe()
        if not (pid := os.fork()):
            try:
                first()
                self._become(command, variables, redirections)
            except OSError as error:
                os.write(writer, b"%d" % (error.errno or errno.EINVAL))
            finally:
                os._exit(127)
        os.close(writer)
        with open(reader, "rb") as pipe:
            failure = pipe.read()  # A successful exec closes the pipe.
        if failure:
            os.waitpid(pid, 0)
            raise OSError(int(failure), os.strerror(int(failure)))
        self._pid = pid

    def _become(self, command: Sequence[str], variables: Mapping[str, str], redirections: Mapping[int, int]) -> None:
        if not self._has_terminal:
            os.setpgid(0, 0)
        for target, source in redirections.items():
            os.dup2(source, target)
        for number in {signal.SIGPIPE, signal.SIGXFSZ} | self._signals - {signal.SIGALRM}:
            signal.signal(number, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_SETMASK, self._mask)
        try:
            os.execvpe(command[0], list(command), variables)
        except OSError as error:
            if error.errno != errno.ENOEXEC:
                raise
            os.execve("/bin/sh", ["sh", "-c", 'exec "$@"', "sh", *command], variables)

    def wait(self, timeout_s: float, grace_s: float, resized: Callable[[], None], must_end: bool = False) -> Exit:
        """Wait for the command. After `timeout_s`, unless that is 0, send SIGTERM, and after `grace_s` more SIGKILL.

        With `must_end`, SIGKILL also follows a SIGTERM that this process has forwarded.
        """
        signal.setitimer(signal.ITIMER_REAL, timeout_s)
        kill_at = 0.0
        has_timed_out = False
        received = set[int]()
        family: set[int] = set()
        while not (ended := os.wait4(self._pid, os.WNOHANG))[0]:
            number, is_from_kernel = self._next_signal()
            received.add(number)
            if number == signal.SIGWINCH:
                resized()
            is_ordered = number == signal.SIGTERM and must_end and not kill_at
            if is_ordered or (number == signal.SIGALRM and (timeout_s or kill_at)):
                has_timed_out |= not (is_ordered or kill_at)
                family = _living(family | {self._pid}, self._pid) | {self._pid}
                self._send(signal.SIGKILL if kill_at else signal.SIGTERM, family)
                self._send(signal.SIGCONT, family)
                kill_at = kill_at or time.monotonic() + grace_s
                signal.setitimer(signal.ITIMER_REAL, max(grace_s, 0.01))
            elif number in ENDING and not self._has_terminal:
                self._send(number, set())
            elif number != signal.SIGCHLD and not (is_from_kernel and number in _FROM_TERMINAL):
                with suppress(OSError):
                    os.kill(self._pid, number)
        signal.setitimer(signal.ITIMER_REAL, 0)
        if kill_at:
            while (family := _living(family, self._pid)) and time.monotonic() < kill_at:
                time.sleep(0.05)
            self._send(signal.SIGKILL, family)
        _, status, used = ended
        peak = used.ru_maxrss * (1 if os.uname().sysname == "Darwin" else 1024)
        cpu = round(used.ru_utime + used.ru_stime, 3)
        code = os.waitstatus_to_exitcode(status)
        was_terminated = signal.SIGTERM in received and not self._has_terminal
        # Other programs may share the cgroup. systemd terminates a whole unit after an OOM kill in it.
        was_killed = was_terminated or code in (-signal.SIGKILL, 128 + signal.SIGKILL)
        was_oom_killed = was_killed and _oom_kills() > self._oom_kills
        return Exit(code, cpu, peak, has_timed_out, bool(received & ENDING), was_terminated, was_oom_killed)

    def _next_signal(self) -> tuple[int, bool]:
        """Wait for a signal. Also return whether the terminal sent it, in which case the command received it too."""
        if hasattr(signal, "sigwaitinfo"):
            found = signal.sigwaitinfo(self._signals)
            return found.si_signo, found.si_code > 0
        return signal.sigwait(self._signals), True

    def _send(self, number: int, family: set[int]) -> None:
        """Signal the command's own group if it has one, and each of these processes that is outside it."""
        if not self._has_terminal:
            with suppress(OSError):
                os.killpg(self._pid, number)
        for pid in family:
            with suppress(OSError):
                if self._has_terminal or os.getpgid(pid) != self._pid:
                    os.kill(pid, number)


def _has_terminal() -> bool:
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NONBLOCK))
    except OSError:
        return False
    return True


def _living(known: set[int], group: int) -> set[int]:
    """Return the running processes among `known`, the process group and their descendants. Without /proc, none."""
    parents = {}
    found = set()
    for name in filter(str.isdigit, os.listdir("/proc") if os.path.isdir("/proc") else ()):
        with suppress(OSError, ValueError), open(f"/proc/{name}/stat", "rb") as file:
            state, parent, its_group = file.read().rpartition(b")")[2].split()[:3]
            if state != b"Z":
                parents[int(name)] = int(parent)
                if int(name) in known or int(its_group) == group:
                    found.add(int(name))
    while more := {pid for pid, parent in parents.items() if parent in found} - found:
        found |= more
    return found


def _oom_kills() -> int:
    """Return the number of OOM kills in this process's cgroup so far, or 0 on a system without a memory cgroup."""
    with suppress(OSError, ValueError, LookupError):
        with open("/proc/self/cgroup") as file:
            paths = dict(line.rstrip("\n").split(":", 2)[1:] for line in file)
        counters = f"/memory{paths['memory']}/memory.oom_control" if "memory" in paths else f"{paths['']}/memory.events"
        with open(f"/sys/fs/cgroup{counters}") as file:
            return int(dict(line.split() for line in file)["oom_kill"])
    return 0
