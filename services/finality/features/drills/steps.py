"""Executes the steps of a scenario while the load continues.

The drill acts as the operator and the producers. It injects the scenario's faults, runs the commands that a person
would run, and moves its load after a failover. The services follow the roles of their sites.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import closing, nullcontext, suppress
from functools import partial

from finality.core.errors import DependencyError, Failed
from finality.core.log.control_topic import ControlLog
from finality.features.drills.journal import Journal
from finality.features.drills.load import Load
from finality.features.drills.notification_check import Witness
from finality.features.drills.scenario import FAULTS, MOVES, SITES, WITNESS, Scenario, Step, seconds
from finality.features.drills.servers import DrillServers
from finality.features.drills.service_supervisor import Command, Services
from finality.site.open_site import open_site

_COMMAND_S = 300.0
_READY_S = 120.0
_OUTCOMES_S = 60.0


def _has_ended(tool: Command) -> bool:
    return tool.pid is None


class Operator:
    """The simulated operator. `leads` is the site that it believes to be active.

    `is_flowing` returns whether every partition has published an outcome in an epoch.
    """

    def __init__(
        self,
        ground: DrillServers,
        services: Services,
        load: Load,
        journal: Journal,
        meanwhile: Callable[[], None],
        is_flowing: Callable[[int], bool],
        witness: Witness | None = None,
    ) -> None:
        self.leads = ground.place.first
        self._ground = ground
        self._services = services
        self._load = load
        self._journal = journal
        self._meanwhile = meanwhile
        self._is_flowing = is_flowing
        self._epoch = 1
        self._replaced: dict[str, int] = {}  # the last topic generation of each site that a failover has ended
        self._witness = witness
        self._fault_at = self._moves = 0
        self._has_moves = True
        self._moves_load = False  # whether the takeover that is under way is a failover
        self._trial: tuple[str, int] | None = None  # the site that is about to take over, and when the other was lost

    def run(self, scenario: Scenario) -> None:
        """Wait until the standby is ready, then run all steps. Raises `Failed` if a command fails or times out."""
        self._moves = sum(step.times for step in scenario.steps if step.do in MOVES)
        self._has_moves = self._moves > 0
        if self._witness is not None:
            self._witness.start_jobs()
        self._await_ready(self._other(self.leads))
        self._journal.tell(f"{self._other(self.leads)} is a standby and ready to take over")
        self._await_outcomes()
        for step in scenario.steps:
            for number in range(step.times):
                self.wait(seconds(step.every if number else step.wait))
                self._do(step)
        self._await_outcomes()

    def command(self, *words: str) -> None:
        """Run a command at the active site. Raises `Failed`."""
        self._finish(self._begin(self.leads, list(words)))

    def wait(self, time_s: float, until: Callable[[], bool] = lambda: False) -> bool:
        """Wait up to `time_s` for a condition, and return whether it became true."""
        deadline = time.monotonic() + time_s
        while time.monotonic() < deadline:
            if until():
                return True
            self._meanwhile()
            time.sleep(0.01)
        return until()

    def _await_outcomes(self) -> None:
        """Keep the load running until outcomes flow, because a recovery time ends there. The report shows a timeout."""
        self.wait(_OUTCOMES_S, partial(self._is_flowing, self._epoch))

    def _do(self, step: Step) -> None:
        what = self._named(step.what)
        if step.do == "takeover":
            self._take_over(step, what or self._other(self.leads))
        elif step.do == "failback":
            self._fail_back(what or self._other(self.leads))
        elif step.do == "await-failover":
            self._await_failover(what or self._other(self.leads))
        elif step.do == "await-standby":
            self._await_standby(what or self._other(self.leads))
        else:
            is_fault = step.do in FAULTS
            at = self._journal.note(step.do, what=what, **({"fault": True} if is_fault else {}))
            self._fault_at = at if is_fault else self._fault_at
            self._journal.tell(f"{step.do} {what}".strip())
            self._break(step.do, what)
            if is_fault and not self._has_moves:  # The first fault interrupts the test jobs instead of a takeover.
                self._has_moves = True
                self._trial = (self.leads, at)
                self._end_jobs()

    def _named(self, what: str) -> str:
        """Replace `first` or `second` in a scenario's target with the real name of the site."""
        place = self._ground.place
        site, dot, service = what.partition(".")
        return dict(zip(SITES, (place.first, place.second), strict=True)).get(site, site) + dot + service

    def _other(self, site: str) -> str:
        place = self._ground.place
        return place.second if site == place.first else place.first

    def _break(self, do: str, what: str) -> None:
        is_site = "." not in what
        if what == WITNESS:
            self._ground.kill(what) if do == "kill" else self._ground.start(what)
        elif do == "kill":
            if is_site:
                self._ground.kill(what)
                if what == self.leads:
                    self._load.hold()
            self._services.kill(what)
        elif do == "start":
            if is_site:
                with self._witness.unattended() if self._witness else nullcontext():
                    self._ground.start(what)
            self._services.start(what)
        elif do in ("pause", "resume"):
            for process in self._services.named(what):
                process.pause() if do == "pause" else process.resume()
        elif do == "cut":
            self._ground.cut(what)
        elif do == "heal":
            self._ground.heal()
        elif do == "flush-redis":
            self._ground.empty_redis(what)

    # -- takeovers ----------------------------------------------------------------------------

    def _take_over(self, step: Step, to: str) -> None:
        old = self.leads
        words = ["site", "takeover", f"--{step.kind}", "--to", to, "--wait", "120"]
        if step.kind == "forced":
            words += ["--fenced", "killed by the drill"] if self._services.is_down(old) else ["--accept-fork"]
        else:
            self._await_outcomes()
            self._await_ready(to)
        self._journal.note("takeover", to=to, kind=step.kind)  # The report measures the command from this line.
        self._moves_load = step.kind == "forced"
        self._trial = (to, self._fault_at if step.kind == "forced" else 0)
        self._journal.tell(f"asking {to} to take over from {old}")
        if step.kill_tool_at:
            tool = self._begin(to, words)
            self.wait(_COMMAND_S, lambda: self._has_said(tool, step.kill_tool_at or "") or tool.pid is None)
            tool.kill()
            self._journal.note("kill", what="the command")
        self._finish(self._begin(to, words))
        self._led_by(to, step.kind == "forced")

    def _await_failover(self, to: str) -> None:
        """Wait until the standby has made itself active, and move the load as producers that follow the role do."""
        self._journal.note("await-failover", to=to, epoch=self._epoch + 1)
        self._journal.tell(f"waiting for {to} to take over automatically")
        control = ControlLog()
        with closing(open_site(self._ground.place.context, to).reader("control", {0: 0})) as reader:

            def is_active() -> bool:
                with suppress(DependencyError):  # The next call retries.
                    for record in reader.poll(100, 0):
                        control.read(record)
                return control.last[0] > self._epoch and control.active is not None and control.active.site == to

            if not self.wait(_READY_S, is_active):
                raise Failed(f"{to} did not take over within {_READY_S:.0f} s; its voters' logs in the report say why")
        self._journal.tell(f"{to} is taking over from {self.leads}")
        self._moves_load = True
        self._trial = (to, self._fault_at)
        self._led_by(to, is_forced=True)

    def _await_standby(self, site: str) -> None:
        """Wait until a site is ready to take over. One that a failover has replaced first needs new topics."""
        self._journal.tell(f"waiting for {site} to become the standby automatically")
        deadline = time.monotonic() + _COMMAND_S
        while site in self._replaced and self._generation_of(site) <= self._replaced[site]:
            if time.monotonic() > deadline:
                raise Failed(
                    f"{site} got no new topics within {_COMMAND_S:.0f} s; its voters' logs in the report say why"
                )
            self.wait(1.0)
        self._await_ready(site)
        self._journal.tell(f"{site} is a standby and ready to take over")

    def _generation_of(self, site: str) -> int:
        """Return the generation of a site's topics, or 0 while the site is unreachable."""
        try:
            return open_site(self._ground.place.context, site).home.generation
        except DependencyError:
            return 0

    def _await_ready(self, to: str) -> None:
        """Wait until a switchover would be accepted. Replication may lag for a moment."""
        deadline = time.monotonic() + _READY_S
        while True:
            trial = Command(self._ground.place, to, "site", "takeover", "--planned", "--to", to, "--dry-run")
            if not self.wait(_READY_S, partial(_has_ended, trial)):
                raise Failed(f"the dry run of a switchover to {to} did not end within {_READY_S:.0f} s; check the load")
            if trial.exit_code == 0:
                return
            if time.monotonic() > deadline:
                raise Failed(f"{to} could not take over: {trial.last_words()}")
            self.wait(1.0)

    def _fail_back(self, to: str) -> None:
        self._await_outcomes()
        self._journal.note("failback", to=to, kind="planned")
        self._trial = (to, 0)
        self._journal.tell(f"starting the failback to {to}")
        self._finish(self._begin(to, ["site", "failback", "--to", to, "--wait", "240"]))
        self._led_by(to, is_forced=False)

    def _led_by(self, site: str, is_forced: bool) -> None:
        """Record that a site is now active."""
        self._end_jobs()
        if is_forced:
            self._replaced[self.leads] = self._replaced.get(self.leads, 0) + 1
        self.leads = site
        self._epoch += 1
        self._moves_load = False

    def _end_jobs(self) -> None:
        """End the test jobs of the notification check once for each takeover, and move the load after a failover.

        In a switchover, the old site counts as lost from this moment.
        """
        trial, self._trial, self._fault_at = self._trial, None, 0
        if trial is None:
            return
        site, lost_at = trial
        if site != self.leads and (self._moves_load or self._load.is_held):
            self._load.send_to(open_site(self._ground.place.context, site))
        if self._witness is not None:
            self._witness.end_jobs(site, lost_at or time.time_ns() // 10**6)
            self._moves -= 1
            if self._moves > 0:
                self._witness.start_jobs()

    def _begin(self, site: str, words: list[str]) -> Command:
        return Command(self._ground.place, site, *words)

    def _finish(self, tool: Command) -> None:
        """Wait for a command to finish. Raises `Failed` if it fails or times out."""
        self.wait(_COMMAND_S, lambda: self._has_said(tool, "\n") or tool.pid is None)
        self._has_said(tool, "\n")
        if tool.exit_code != 0:
            tool.kill()
            raise Failed(f"a command ended with {tool.exit_code}: {tool.last_words()}")

    def _has_said(self, tool: Command, word: str) -> bool:
        """Record a command's new output. Return whether a line starts with `word`."""
        found = False
        for line in tool.new_lines():
            self._journal.note("said", line=line)
            self._journal.tell(line.strip())
            found = found or line.startswith(word)
            if " is taking over from " in line:
                self._end_jobs()
        return found
