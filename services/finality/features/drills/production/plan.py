"""Plans a production drill and checks it before anything is changed.

Only switchovers between running sites are allowed. A step that injects a fault or loses records is rejected, with its
number.
"""

from __future__ import annotations

from typing import NamedTuple

from finality.core.errors import UsageError
from finality.core.plurals import counted
from finality.features.drills.production.saved_records import Extent, extent_of
from finality.features.drills.scenario import SITES, ScenarioFile, Step, seconds
from finality.kafka.send_command import read_control
from finality.settings import Context
from finality.site.active_site import leading_site
from finality.site.takeover import TakeoverRequest, take_over
from finality.site.takeover.failback import fail_back
from finality.site.takeover.failback_steps import FailbackSteps

TIMEOUT_S = 600.0  # how long the drill waits for operators to start a service


class Move(NamedTuple):
    """One switchover or failback, after a delay of `wait_s`."""

    wait_s: float
    is_return: bool
    to: str


class Plan(NamedTuple):
    """The plan of a production drill. `first` is the active site in `epoch`, and `extent` the records to save."""

    told: ScenarioFile
    context: Context
    first: str
    epoch: int
    moves: list[Move]
    extent: Extent

    @property
    def last(self) -> str:
        """The site that will be active at the end."""
        return self.moves[-1].to

    @property
    def lines(self) -> list[str]:
        """The lines to show before the user confirms the drill."""
        way = " to ".join([self.first, *(move.to for move in self.moves)])
        return [
            f"this drill runs in the production namespace {self.context.namespace!r}: {self.told.scenario.title}",
            f"{self.first} is active now; the active role will move from {way}. {self.moves[0].to} is ready to take "
            "over",
            "your services and jobs keep running; the drill lists any service that you must start, and waits up to "
            f"{TIMEOUT_S / 60:.0f} minutes each time",
            f"the report will contain {self.extent}, including keys and payloads of real jobs",
        ]


def require_harmless(told: ScenarioFile) -> None:
    """Raise `UsageError` for a step that is not allowed on production sites."""
    if told.scenario.automatic_failover:
        raise UsageError(
            f"{told.name}: tests the automatic failover, but a production drill allows only switchovers; use --stack "
            "instead of --for-real"
        )
    for number, step in enumerate(told.scenario.steps):
        fault = _fault_of(step)
        if fault:
            raise UsageError(f"{told.name}: steps[{number}] {fault}; omit --for-real, or use the scenario 'planned'")


def _fault_of(step: Step) -> str:
    if step.do not in ("takeover", "failback"):
        return f"is {step.do!r}, but a production drill allows only switchovers"
    if step.kind == "forced":
        return "is a forced failover, which leaves unreplicated data behind"
    return "kills the command halfway" if step.kill_tool_at else ""


def moves_of(told: ScenarioFile, first: str, second: str) -> list[Move]:
    """Resolve the steps to moves between real sites. Raises `UsageError` for one that would change nothing."""
    names = dict(zip(SITES, (first, second), strict=True))
    leads = first
    found = []
    for number, step in enumerate(told.scenario.steps):
        for time in range(step.times):
            to = names[step.what] if step.what else second if leads == first else first
            if to == leads:
                raise UsageError(f"{told.name}: steps[{number}]: {to} is already active at that step")
            found.append(Move(seconds(step.every if time else step.wait), step.do == "failback", to))
            leads = to
    return found


def plan_of(told: ScenarioFile, context: Context, first: str) -> Plan:
    """Plan a drill. `first` is the site that must be active now, or "" for either.

    Raises the errors of an ordinary takeover, and `UsageError` if the drill is not possible.
    """
    require_harmless(told)
    if len(context.sites) != 2:
        raise UsageError(f"{context.path} defines {counted(len(context.sites), 'site')}, but a drill needs two")
    if first:
        context.site(first)  # Raises an error for an unknown site.
    leads = leading_site(context)
    if first not in ("", leads.name):
        raise UsageError(f"{leads.name} is active, not {first}; omit --first")
    second = next(site for site in context.sites if site != leads.name)
    moves = moves_of(told, leads.name, second)
    if moves[0].is_return:
        fail_back(FailbackSteps(context, second, 0, lambda home: None, creates=False), lambda line: None, dry_run=True)
    take_over(context, TakeoverRequest(planned=True, forced=False, to=second), 0, lambda line: None, dry_run=True)
    newest = read_control(leads.kafka, leads.names).leads
    return Plan(told, context, leads.name, newest.epoch if newest is not None else 1, moves, extent_of(context))
