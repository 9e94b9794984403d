"""The way back to a site that another one took over from: what has to be done next, and who does it.

Nothing is stored about it. Each time both sites are asked, and the next step follows from what they say; so a return
that was stopped anywhere goes on when it is started again, and whoever started it does not matter.

| the site that is to lead again | next |
| --- | --- |
| leads | nothing |
| is to lead, and a takeover was stopped half way | that takeover |
| has a fork behind it, and voters run on its old topics | they must be stopped: a person does |
| has a fork behind it, and no newer topics | topics of the next generation are made |
| lacks its copy, or voters that check it | copier and standbys: a person starts them |
| took records that nobody offered again | an ingest reads them: a person starts it |
| follows | a planned takeover |

After a planned takeover it has no fork behind it: then it follows in its old topics. Pure but for what is handed in.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import StrEnum
from typing import NamedTuple, Protocol

from finality.core.errors import Failed, UsageError
from finality.core.log.accept_input import Home
from finality.core.log.control_topic import Numbered
from finality.core.plurals import counted
from finality.site.fork.report import Takeover, takeover_of

__all__ = ["MOST_AGE_MS", "MOST_BEHIND", "Return", "Step", "View", "fail_back", "left_by", "missing", "step_of", "told"]

MOST_BEHIND = 10_000  # records that a copy may lack when a planned takeover begins
MOST_AGE_MS = 30_000


class Step(StrEnum):
    """What comes next."""

    DONE = "done"
    STOP = "stop"
    CREATE = "create"
    FOLLOW = "follow"
    OFFER = "offer"
    MOVE = "move"


class View(NamedTuple):
    """What both sites say now.

    leads: who leads. target: who is to lead, with the generation of topics that it needs for that; has: the one that it
    has. running: voters that run on its old topics, where newer ones are needed. behind, age_ms: what the copy lacks,
    None where there is none. silent: those of its `voters` that do not run; quorum: how many it takes. owed: records
    that nobody offered again, None where the old topics no longer tell. is_led: a takeover that named `leads` is over.
    """

    leads: Home
    target: Home
    has: int
    running: tuple[str, ...] = ()
    behind: int | None = None
    age_ms: int = 0
    voters: tuple[str, ...] = ()
    silent: tuple[str, ...] = ()
    quorum: int = 1
    owed: int | None = 0
    is_led: bool = True

    @property
    def copy_is_near(self) -> bool:
        """A planned takeover would not wait long for the rest."""
        return self.behind is not None and self.behind <= MOST_BEHIND and self.age_ms <= MOST_AGE_MS

    @property
    def has_quorum(self) -> bool:
        """Enough voters of the target run."""
        return len(self.voters) - len(self.silent) >= self.quorum


class Return(Protocol):
    """What a return asks and does."""

    def look(self) -> View:
        """Ask both sites."""

    def create(self, target: Home) -> list[str]:
        """Make the topics of a generation; the names of those that were missing."""

    def take_over(self, target: Home) -> None:
        """Let the target lead, planned. Returns when it does."""

    def wait(self) -> bool:
        """Let a moment pass; False when there is no more time."""


def left_by(genesis: bytes, commands: list[Numbered], site: str) -> Takeover:
    """The last takeover from a site. Raises `UsageError` where there was none."""
    epoch = 0
    while True:
        found = takeover_of(genesis, commands, epoch)
        if found.sides.old.site == site:
            return found
        epoch = found.sides.before
        if epoch < 2:
            raise UsageError(f"no site has taken over from {site}, so there is nothing to fail back")


def step_of(view: View) -> Step:
    """The next step, see the table."""
    if view.leads.site == view.target.site:
        return Step.DONE if view.is_led else Step.MOVE
    if view.has < view.target.generation:
        return Step.STOP if view.running else Step.CREATE
    if not (view.copy_is_near and view.has_quorum):
        return Step.FOLLOW
    return Step.OFFER if view.owed else Step.MOVE


def missing(view: View) -> list[str]:
    """Commands for a person to start what is missing. Standbys come after the copy: it may begin with a saved state."""
    old, new = view.leads.site, view.target.site
    step = step_of(view)
    found = []
    if step is Step.FOLLOW and not view.copy_is_near:
        found.append(f"finality run copier --from {old} --site {new}")
    if step is Step.FOLLOW and view.behind is not None and not view.has_quorum:
        found += [f"finality run standby --site {new} --replica {voter}" for voter in view.silent]
    if step is Step.OFFER:
        found.append(f"finality run ingest --from {new} --site {old}")
    return found


def told(view: View) -> str:
    """The next step for people, in one line."""
    old, new = view.leads.site, view.target.site
    step = step_of(view)
    if step is Step.STOP:
        return f"the old topics of {new} are still used by {', '.join(view.running)}; stop all services there first"
    if step is Step.CREATE:
        generation = view.target.generation
        return f"{new} was replaced by a failover, so it continues with new topics of generation {generation}"
    if step is Step.FOLLOW:
        copy = (
            "has no replicated data yet"
            if view.behind is None
            else f"is {counted(view.behind, 'record')} ({view.age_ms / 1000:.0f} s) behind"
        )
        return f"{new} {copy}; voters not running: {len(view.silent)} of {len(view.voters)}"
    if step is Step.OFFER:
        records = counted(view.owed or 0, "record")
        return f"{old} is missing {records} that {new} had ingested; 'finality site fork' lists them"
    if step is Step.DONE:
        return f"{new} is active"
    if old == new:
        return f"{new} is about to become active"
    gone = "; its unreplicated records are no longer in its old topics" if view.owed is None else ""
    return f"{new} is a standby of {old}{gone}"


def fail_back(
    way: Return, tell: Callable[[str], None], *, prepare: bool = False, dry_run: bool = False
) -> tuple[View, list[str]]:
    """Take one step after the other until the target leads, or with `prepare` until it could; the last view, and the
    topics that were made. tell: gets a line for each step, and what to start. dry_run: only look.

    Raises `Failed` for what a person must do first, and when time is over.
    """
    created: list[str] = []
    known: tuple[Step, list[str]] | None = None
    moved = False
    while True:
        view = way.look()
        step, line = step_of(view), told(view)
        if step is Step.STOP:
            raise Failed(line)
        if known != (step, missing(view)):
            known = step, missing(view)
            tell(line)
            for command in known[1]:
                tell(f"  start: {command}")
            if known[1]:
                tell("  If the sites run 'finality serve', it starts these services automatically.")
        if step is Step.DONE or dry_run or (prepare and step is Step.MOVE):
            return view, created
        if step is Step.CREATE:
            created += way.create(view.target)
        elif step is Step.MOVE and not moved:
            way.take_over(view.target)
            moved = True
        elif not way.wait():
            raise Failed(f"{line}; when that is resolved, run the command again to continue")
