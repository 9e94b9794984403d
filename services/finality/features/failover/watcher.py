"""Fails over automatically when the active site is down, for `finality site watch`.

| state of the active site | action |
| --- | --- |
| It responds, and has running voters. | Wait. |
| It is unreachable or has no voters, for less than `after_s`. | Wait. |
| That has lasted longer, but the last known replication lag is too large. | Wait. |
| That has lasted longer. | Run every witness, which is a user's program that confirms the outage. |
| All witnesses have confirmed it. | Run the fence, which must make sure that the old site is stopped. |
| The fence has succeeded. | Start a failover. |

Any uncertain result prevents the failover. `Watcher` does I/O only through the functions that are passed in.
"""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Callable, Sequence
from typing import NamedTuple

from finality.core.errors import FinalityError, UsageError
from finality.features.failover.obstacles import excess_lag

_PROGRAM_S = 60.0


class Policy(NamedTuple):
    """The conditions for an automatic failover.

    `after_s` is how long the active site must be down. `witnesses` and `fence` are programs with their arguments.
    Without a fence, both sites may be active for a while. `max_lag_s` limits the replication lag.
    """

    after_s: float
    witnesses: Sequence[Sequence[str]] = ()
    fence: Sequence[str] = ()
    max_lag_s: float = 30.0


class Sight(NamedTuple):
    """One observation. `leads` is the active site, and `gone` explains why it counts as down, or is "".

    `lag_s` is the standby's replication lag, or None if it could not be measured.
    """

    leads: str
    gone: str
    lag_s: float | None = None


class Watcher:
    """Applies the table in the module's docstring at the standby `site`.

    `look` queries the sites. `run` runs a program, and returns "" or the reason for its failure. `take_over` starts the
    failover, and receives a description of how the old site was fenced.
    """

    def __init__(
        self,
        site: str,
        policy: Policy,
        look: Callable[[], Sight],
        run: Callable[[Sequence[str]], str],
        take_over: Callable[[str], None],
        tell: Callable[[str], None],
    ) -> None:
        self._site = site
        self._policy = policy
        self._look = look
        self._run = run
        self._take_over = take_over
        self._tell = tell
        self._gone_since: float | None = None
        self._lag_s: float | None = None
        self._told = ""

    def step(self, now: float) -> bool:
        """Check the sites once, and return True if this site is active. `now` is monotonic time in seconds."""
        try:
            sight = self._look()
        except FinalityError as error:
            self._say(f"cannot determine the active site: {error}")
            self._gone_since = None
            return False
        if sight.leads == self._site:
            self._say(f"{self._site} is active")
            return True
        if sight.lag_s is not None or not sight.gone:
            self._lag_s = sight.lag_s
        if not sight.gone:
            self._gone_since = None
            self._say(f"{sight.leads} is active and reachable")
            return False
        if self._gone_since is None:
            self._gone_since = now
            self._say(f"{sight.leads} is down: {sight.gone}")
        if now - self._gone_since >= self._policy.after_s:
            self._act(sight.leads)
        return False

    def _act(self, old: str) -> None:
        if lagging := excess_lag(self._lag_s, self._policy.max_lag_s):
            self._say(f"no failover to {self._site}, because {lagging}; repair {old}, or run 'finality site failover'")
            return
        for witness in self._policy.witnesses:
            doubt = self._run(witness)
            if doubt:
                self._say(f"no failover: the witness {shlex.join(witness)} did not confirm the outage ({doubt})")
                return
        if self._policy.fence:
            failed = self._run(self._policy.fence)
            if failed:
                self._say(f"no failover: fencing {old} failed ({failed})")
                return
        try:
            self._take_over(shlex.join(self._policy.fence) or "by policy, without a fence")
        except FinalityError as error:
            self._say(f"the failover did not succeed: {error}")

    def _say(self, text: str) -> None:
        if text != self._told:
            self._told = text
            self._tell(text)


def words_of(line: str) -> list[str]:
    """Split a command line into a program and its arguments, without a shell. Raises `UsageError`."""
    try:
        words = shlex.split(line)
    except ValueError as error:
        raise UsageError(f"{line!r} is not a valid command ({error}); quote it as you would in a shell") from None
    if not words:
        raise UsageError("the command is empty; specify a program")
    return words


def run_program(words: Sequence[str]) -> str:
    """Run a program, and return "" if it exits with 0, or else the reason for the failure."""
    try:
        done = subprocess.run(words, check=False, stdin=subprocess.DEVNULL, capture_output=True, timeout=_PROGRAM_S)
    except subprocess.TimeoutExpired:
        return f"no response within {_PROGRAM_S:g} s"
    except OSError as error:
        return str(error.strerror)
    return f"exit {done.returncode}" if done.returncode else ""
