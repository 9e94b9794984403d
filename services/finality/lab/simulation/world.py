"""Virtual time and processes: everything that happens, happens in one order, and the seed decides which.

Each simulated process is a thread, so that the product's loops run as they are and can be stopped in the middle of a
step; but only one thread runs at any time. Who waits hands the *baton* to whoever is next in time. So there are no
races, and the same seed gives the same trace.

Random numbers come from named streams: leaving one fault out does not move the dice of the others, which is what makes
shrinking possible.
"""

from __future__ import annotations

import hashlib
import heapq
import itertools
import os
import threading
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random

__all__ = ["MS", "SECOND", "Killed", "Task", "World", "on_one_core"]

MS = 1_000_000
SECOND = 1_000_000_000
_KEPT_LINES = 400
_CORE_FIELD = 36  # In /proc/PID/stat, the current core is this many fields after the state.


@contextmanager
def on_one_core() -> Iterator[None]:
    """Keep this thread, and the threads that it starts, on its current core. This has an effect only on Linux.

    The threads of a world run one at a time. If they move between cores, a simulation needs 70 % more CPU time.
    """
    allowed = None
    with suppress(OSError, AttributeError):
        core = int(Path("/proc/thread-self/stat").read_bytes().rpartition(b")")[2].split()[_CORE_FIELD])
        allowed = os.sched_getaffinity(0)
        os.sched_setaffinity(0, {core})
    try:
        yield
    finally:
        if allowed is not None:
            with suppress(OSError):
                os.sched_setaffinity(0, allowed)


class Killed(BaseException):
    """The process is dead; nothing of it may run on. No `except Exception` stops it."""


class Task:
    """One simulated process. frozen_until: it gets no time before (SIGSTOP). error: what ended it, if anything did."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.baton = threading.Lock()
        self.baton.acquire()
        self.frozen_until = 0
        self.turn = 0  # rises whenever it runs, so that older alarms find it gone
        self.is_listening = False  # it waits for records, and may be woken by any
        self.is_killed = False
        self.is_done = False
        self.error: Exception | None = None


class World:
    """See the module's head. now: ns since the beginning. steps: how often each named step was
    taken. events: how many things happened."""

    def __init__(self, seed: str) -> None:
        self.seed = seed
        self.now = self.skipped = 0
        self.steps: Counter[str] = Counter()
        self.lines: deque[str] = deque(maxlen=_KEPT_LINES)
        self._hash = hashlib.sha256()
        self._queue: list[tuple[int, int, Callable[[], object] | tuple[Task, int]]] = []
        self._order = itertools.count()
        self.events = 0
        self._main = Task("main")
        self._nature = Task("world")  # whom things happen to that no process does
        self.running = self._main
        self._threads: list[threading.Thread] = []
        self._tasks: list[Task] = []
        self._error: BaseException | None = None

    def dice(self, name: str) -> Random:
        """A stream of random numbers of its own."""
        return Random(f"{self.seed}/{name}")

    def note(self, step: str, detail: object = "") -> None:
        """One line of the trace."""
        self.steps[step] += 1
        line = f"{self.now / SECOND:.6f} {self.running.name} {step} {detail}"
        self.lines.append(line)
        self._hash.update(line.encode())

    @property
    def trace(self) -> str:
        """A fingerprint of everything noted so far."""
        return self._hash.hexdigest()[:16]

    def after(self, delay: int, action: Callable[[], object]) -> None:
        """Run `action` in `delay` ns. It may not wait."""
        heapq.heappush(self._queue, (self.now + max(delay, 0), next(self._order), action))

    def start(self, name: str, body: Callable[[], None]) -> Task:
        """Begin a process that runs `body`."""
        task = Task(name)
        thread = threading.Thread(target=self._live, args=(task, body), name=name, daemon=True)
        self._tasks.append(task)
        self._threads.append(thread)
        thread.start()
        heapq.heappush(self._queue, (self.now, next(self._order), (task, task.turn)))
        return task

    def sleep(self, delay: int) -> None:
        """The running process waits `delay` ns, or less when somebody wakes it."""
        me = self.running
        heapq.heappush(self._queue, (self.now + max(delay, 0), next(self._order), (me, me.turn)))
        self._hand_on(me)
        if me.is_killed:
            raise Killed
        if me is self._main and self._error is not None:
            raise self._error

    def skip(self, delay: int) -> None:
        """As `sleep`, for a time in which no process runs. It does not count as simulated time."""
        self.skipped += delay
        self.sleep(delay)

    def pause(self, delay: int) -> None:
        """The running process stands still for `delay` ns, whoever wants to wake it."""
        self.running.frozen_until = self.now + delay
        self.sleep(delay)

    def wake(self, task: Task, delay: int = 0) -> None:
        """Let a waiting process run in `delay` ns, should it still wait for the same thing then."""
        heapq.heappush(self._queue, (self.now + delay, next(self._order), (task, task.turn)))

    def kill(self, task: Task) -> None:
        """End a process where it stands. Raises `Killed` when it is the running one."""
        if task.is_done or task.is_killed:
            return
        task.is_killed = True
        task.frozen_until = 0
        if task is self.running:
            raise Killed
        self.wake(task)

    def close(self) -> None:
        """End everything."""
        self._queue.clear()
        for task in self._tasks:
            self.kill(task)
        self.sleep(1)
        for thread in self._threads:
            thread.join()

    # -- the baton ----------------------------------------------------------------------------

    def _live(self, task: Task, body: Callable[[], None]) -> None:
        task.baton.acquire()
        try:
            if not task.is_killed:
                body()
        except Killed:
            pass
        except Exception as error:
            task.error = error
        except BaseException as error:  # a mistake of the simulator itself
            self._error = error
        task.is_done = True
        self._hand_on(None)

    def _hand_on(self, me: Task | None) -> None:
        """Let time go on until a process is due; return when it is `me`."""
        self.running = self._nature
        while True:
            at, _, what = heapq.heappop(self._queue)
            self.now = at
            self.events += 1
            if not isinstance(what, tuple):
                try:
                    what()
                except BaseException as error:
                    self._error = error
                    self.wake(self._main)
                continue
            task, turn = what
            if task.turn != turn or task.is_done:
                continue
            if task.frozen_until > at:
                heapq.heappush(self._queue, (task.frozen_until, next(self._order), what))
                continue
            task.turn += 1
            self.running = task
            if task is me:
                return
            task.baton.release()
            break
        if me is not None:
            me.baton.acquire()
