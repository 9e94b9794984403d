"""Runs the steps of a production drill with the ordinary commands, one after the other.

Operators or their process supervisor start the services that a command lists. Each step gives them the same time for
that.
"""

from __future__ import annotations

import re
import time
from collections.abc import Callable

from finality.core.errors import DependencyError, Failed
from finality.core.log.accept_input import Home
from finality.features.drills.journal import Journal
from finality.features.drills.production.plan import PATIENCE_S, Move, Plan
from finality.features.drills.production.save_source_records import Places, ends_of, unread_before
from finality.site.fork.progress import ProgressLines
from finality.site.open_site import open_site
from finality.site.takeover import TakeoverRequest, take_over
from finality.site.takeover.failback import fail_back
from finality.site.takeover.failback_steps import FailbackSteps

__all__ = ["Steps"]

_LOOK_S = 1.0
_NUMBER = re.compile(r"[0-9.]+")  # Numbers are ignored when messages are compared, because they change while waiting.


class Steps:
    """Runs the switchovers and failbacks of a production drill.

    `leads` is the last known active site. `ends` has the end offsets of each site's source topics, once `settle` has
    run.
    """

    def __init__(self, plan: Plan, journal: Journal) -> None:
        self.leads = plan.first
        self._context = plan.context
        self._plan = plan
        self._journal = journal
        self.ends: dict[str, Places] = {}

    def run(self) -> None:
        """Run all planned switchovers and failbacks. Raises `Failed` if one does not finish in time."""
        for move in self._plan.moves:
            self._ask_for(f"before {move.to} becomes active", f"ingest --from {self.leads} --site {move.to}")
            time.sleep(move.wait_s)
            self._move(move)

    def settle(self) -> None:
        """Wait until ingest has read the source topics to their current ends.

        A timeout is not an error, because the report shows what is missing.
        """
        sites = [open_site(self._context, name) for name in self._context.sites]
        ends = [ends_of(site) for site in sites]

        def unread() -> str:
            try:
                rows = [unread_before(site, places) for site, places in zip(sites, ends, strict=True)]
            except DependencyError as error:
                return str(error)
            topics = [topic for row in rows for topic in row]
            return f"ingest has not read all of {', '.join(sorted(set(topics)))} yet" if topics else ""

        self._wait(unread)
        self.ends = {site.name: places for site, places in zip(sites, ends, strict=True)}

    def _move(self, move: Move) -> None:
        old = self.leads
        self._journal.note("failback" if move.is_return else "takeover", to=move.to, kind="planned")
        self._journal.tell(f"asking {move.to} to take over from {old}")
        if move.is_return:
            progress = ProgressLines(self._journal.tell)
            way = FailbackSteps(self._context, move.to, PATIENCE_S, self._lead, creates=False, progress=progress)
            fail_back(way, self._say)
        else:
            trouble = self._wait(lambda: self._refusal(move.to))
            if trouble:
                raise Failed(f"{move.to} could not take over within {PATIENCE_S / 60:.0f} minutes: {trouble}")
            self._lead(Home(move.to, 0))
        self.leads = move.to
        self._ask_for("from now on", f"ingest --site {move.to}", f"copier --from {move.to} --site {old}")

    def _ask_for(self, when: str, *services: str) -> None:
        """Print the services that the operator must start."""
        self._say(f"required {when}, unless already running ('finality serve' starts these automatically):")
        for words in services:
            self._say(f"  start: finality run {words}")

    def _lead(self, home: Home) -> None:
        take_over(self._context, TakeoverRequest(planned=True, forced=False, to=home.site), PATIENCE_S, self._say)

    def _refusal(self, to: str) -> str:
        """Return why a switchover would be rejected now, or ""."""
        try:
            take_over(
                self._context, TakeoverRequest(planned=True, forced=False, to=to), 0, lambda line: None, dry_run=True
            )
        except (Failed, DependencyError) as error:
            return str(error)
        return ""

    def _wait(self, trouble: Callable[[], str]) -> str:
        """Poll `trouble` until it is empty or the time is up, and return its last result.

        Each new result is printed.
        """
        deadline, known = time.monotonic() + PATIENCE_S, ""
        while (answer := trouble()) and time.monotonic() < deadline:
            if _NUMBER.sub("", answer) != known:
                known = _NUMBER.sub("", answer)
                self._say(f"{answer}; waiting up to {PATIENCE_S / 60:.0f} minutes")
            time.sleep(_LOOK_S)
        return answer

    def _say(self, line: str) -> None:
        self._journal.note("said", line=line)
        self._journal.tell(line)
