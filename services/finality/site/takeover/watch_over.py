"""Takes over by itself when the site that leads is gone, where people want that.

| the site that leads | the watcher |
| --- | --- |
| answers, and voters run there | waits |
| does not answer, or no voter runs, for less than `after_s` | waits |
| for longer | asks every witness: programs of the users', which may know more |
| and all agree | runs the fence, which must make sure that the old site is off |
| and that succeeded | gives the command of a forced takeover |

Anything that is not sure counts as a no. Pure but for what is handed in.
"""

from __future__ import annotations

import shlex
import subprocess
from collections.abc import Callable, Sequence
from typing import NamedTuple

from finality.core.errors import FinalityError, UsageError

__all__ = ["Policy", "Sight", "Watcher", "run_program", "words_of"]

_PROGRAM_S = 60.0


class Policy(NamedTuple):
    """after_s: for how long the site must be gone. witnesses, fence: programs with their arguments; without a fence
    both sites may lead for a while."""

    after_s: float
    witnesses: Sequence[Sequence[str]] = ()
    fence: Sequence[str] = ()


class Sight(NamedTuple):
    """Who leads, and what is wrong with it, "" nothing."""

    leads: str
    gone: str


class Watcher:
    """See the module's head. site: where it runs. look: asks the sites. run: a program, "" when it succeeded, else why
    not. take_over: told how the old site was fenced."""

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
        self._told = ""

    def step(self, now: float) -> bool:
        """Look once; True when this site leads, and nothing is left to watch. now: seconds, of a clock that never goes
        back."""
        try:
            sight = self._look()
        except FinalityError as error:
            self._say(f"cannot determine the active site: {error}")
            self._gone_since = None
            return False
        if sight.leads == self._site:
            self._say(f"{self._site} is active")
            return True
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
    """A program and its arguments. No shell sees them. Raises `UsageError`."""
    try:
        words = shlex.split(line)
    except ValueError as error:
        raise UsageError(f"{line!r} is not a valid command ({error}); quote it as you would in a shell") from None
    if not words:
        raise UsageError("the command is empty; specify a program")
    return words


def run_program(words: Sequence[str]) -> str:
    """Run it to its end: "" after exit 0, else why that is no yes."""
    try:
        done = subprocess.run(words, check=False, stdin=subprocess.DEVNULL, capture_output=True, timeout=_PROGRAM_S)
    except subprocess.TimeoutExpired:
        return f"no response within {_PROGRAM_S:g} s"
    except OSError as error:
        return str(error.strerror)
    return f"exit {done.returncode}" if done.returncode else ""
