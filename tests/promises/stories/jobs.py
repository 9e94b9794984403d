"""The state of a story's contracts and jobs, and the scheduler that starts a run for each slot."""

from __future__ import annotations

from collections import deque
from dataclasses import replace
from math import floor, inf

from promises import reporters
from promises.model import Series, SimulatedRun
from promises.stories.design import TEAM_LABEL, WITHIN_S, ZONE, ContractDesign
from promises.stories.run_scenarios import BEHIND_S, EDGE_S, START_TERMS, USUAL_METRICS, RunScenario, build_attempts
from promises.stories.schedule import Schedule
from promises.terms import ContractTerms

NAMES = ("data.orders", "analytics.sales", "ops.backup")
PROPAGATION_S = 6  # A change takes effect within this time.
_ROLLING_LEAD_S = 25  # A job without fixed times starts this long before its interval is over.
_TEACHING_RUNS = 2  # From these healthy runs, Finality learns what a schedule does not state.
_BEYOND_GRACE_S = 10
_MANY_LABELS = {f"attribute{number:02}": "x" for number in range(32)}


class StoryContract:
    """A contract and the one or two jobs that it selects. `terms` is None while it is not applied."""

    def __init__(self, player, number, design, role):
        self.player = player
        self.role = role
        self.series_name = NAMES[number]
        self.name = self.series_name.replace(".", "-")
        self.design = self.normalize(design)
        self.tenant = design.tenant
        self.terms = None
        self.schedule = None
        self.schedule_chosen_at = 0.0
        self.removed_at = -inf
        suffixes = ("-eu", "-us") if self.design.has_twins else ("",)
        self.jobs = [StoryJob(self, self.series_name + suffix) for suffix in suffixes]

    def normalize(self, design):
        return design.normalized(self.role, self.player.story.start.startswith("as "))

    def version(self, design, schedule_chosen_at):
        """Return the terms and the schedule for a design."""
        schedule = Schedule(design, schedule_chosen_at) if design.schedule else None
        pattern = self.series_name + ("-*" if design.has_twins else "")
        spec = design.spec(pattern, schedule.expect() if schedule else {}) | self._link()
        period = schedule.period if schedule else inf
        return ContractTerms(self.tenant, self.name, spec, period, design.implies_end), schedule

    def _link(self):
        link = self.player.story.link
        within = f"{WITHIN_S}s"
        if self.role == "leader":
            term = {"series": NAMES[1], "within": within, "when": 'phase == "SUCCEEDED"', "sameLabels": ["request"]}
            return {"followedBy": [term], "evidenceWait": "1m"}
        if self.role != "dependant":
            return {}
        term = {"period": "day", "zone": ZONE} if link == "after-today" else {"within": within}
        if link == "after-shared":
            term["tenant"] = self.player.contracts[0].tenant
        return {"after": [{"series": NAMES[0], **term}], "evidenceWait": "1m"}


class StoryJob:
    """A series and its scheduler. Scheduled runs are healthy, unless a step has queued `scenarios` for them."""

    def __init__(self, contract, name):
        design = contract.design
        self.contract = contract
        self.player = contract.player
        self.series = Series(contract.tenant, name, design.channel, ContractTerms(contract.tenant), not design.is_new)
        self.series.is_named = design.selector != "label"
        self.runs = []
        self.scenarios = deque()
        self.next_slot = inf
        self.owner = ""  # from `series set`
        self.paused_until = -inf
        self.is_retired = False
        self._healthy_until = -inf  # A slot before this time may or may not be expected, so a run fills it.
        self._has_run_under_contract = False

    @property
    def is_inactive(self):
        return self.is_retired or self.player.now < self.paused_until

    def record_owner(self):
        terms = self.contract.terms
        self.series.owners.append((self.player.now, self.owner or (terms.owner if terms else "")))

    def reschedule(self):
        """Find the next slot after a schedule change, or after a period in which no run was expected."""
        schedule = self.contract.schedule
        now = self.player.now
        self._healthy_until = now + PROPAGATION_S
        self._has_run_under_contract = False
        if schedule is None:
            self.next_slot = inf
        elif self._fails_at_first():
            self._healthy_until = -inf
            self.next_slot = floor(now) + schedule.period
            self.scenarios.append(RunScenario("failed"))
        elif schedule.is_rolling:  # An immediate run makes the interval's start certain.
            self.next_slot = self._healthy_until = now + PROPAGATION_S + _ROLLING_LEAD_S
        else:
            self.next_slot = schedule.next_slot(now)

    def tick(self):
        """Start the next scheduled run, if its time has come."""
        slot = self.next_slot
        if slot - self.player.now > 60:
            return
        uses_scenario = self.scenarios and slot > max(self._healthy_until, self.paused_until + PROPAGATION_S)
        scenario = self._normalized(self.scenarios[0]) if uses_scenario else RunScenario()
        is_inferred = self.contract.design.has_twins or self.contract.design.selector == "job"
        is_empty = scenario.ending == "absent" or (scenario.term == "grace" and scenario.is_outside)
        if is_inferred and is_empty and not self._has_run_under_contract:
            uses_scenario = False  # Finality cannot know a series that has not run under this contract.
            scenario = RunScenario()
        design = self.contract.design
        if (design.has_twins or design.reports_end) and design.uses_defaults and len(self.runs) < _TEACHING_RUNS:
            uses_scenario = False
            scenario = RunScenario()
        elif design.implies_end:
            scenario = replace(scenario, seconds=design.grace_s + _BEYOND_GRACE_S)
        created = slot + self._offset(scenario)
        if self.player.now < min(slot, created):
            return
        if self.is_retired or slot < self.paused_until - PROPAGATION_S:
            self._skip(slot)
            return
        if uses_scenario:
            self.scenarios.popleft()
        self._fill(slot, scenario, max(created, self.player.now))

    def start_now(self, scenario, **details):
        """Start a run that fills no slot. This reactivates a retired series."""
        if self.is_retired:
            self.is_retired = False
            self.reschedule()
        scenario = self._normalized(scenario, is_scheduled=False, **details)
        trigger = "manual" if self.series.channel == "canonical" else "unscheduled"
        return self.start(scenario, self.player.now, self.player.now, **({"trigger": trigger} | details))

    def start(self, scenario, due, created, slot=None, **details):
        player = self.player
        design = self.contract.design
        is_selected = self.contract.terms and not (design.selector == "narrow" and "instance" in details)
        terms = self.contract.terms if is_selected else ContractTerms(self.series.tenant)
        details = {
            "id": f"r{1 + max((int(run.id[1:]) for run in player.company.runs), default=-1)}",
            "names_slot": design.names_slot,
        } | details
        run = SimulatedRun(
            series=self.series, due=due, attempts=[], version=terms, rerun_endings=scenario.reruns, **details
        )
        run.labels = TEAM_LABEL | {"host": run.host} | (_MANY_LABELS if design.has_many_labels else {}) | run.labels
        run.labels |= {} if self.series.is_named else {"job": self.series.name}
        design = design if is_selected else ContractDesign(channel=design.channel)
        player.designs[run] = design
        build_attempts(
            player.company, run, replace(design, reports_end=design.reports_end and bool(slot)), scenario, created, slot
        )
        self.runs.append(run)
        player.company.runs.append(run)
        if "followedBy" in terms.spec and run.attempts:
            player.follow_up(run, scenario)
        for attempt in run.attempts:
            reporters.start(player, run, attempt)
        return run

    def _fails_at_first(self):
        """Whether its first interval starts now, with the first application of its contract."""
        design = self.contract.design
        is_first = self is self.contract.jobs[0] and not self.runs and not design.revision
        return design.fails_at_first and design.schedule == "successEvery" and is_first

    def _normalized(self, scenario, is_scheduled=True, **details):
        design = self.contract.design
        terms = self.contract.terms
        if terms is None or (design.selector == "narrow" and "instance" in details):
            return replace(scenario.normalized(ContractDesign(channel=design.channel)), term="")
        scenario = scenario.normalized(design)
        is_impossible = (
            (scenario.term in START_TERMS and not is_scheduled)
            or (scenario.term == "follow-up" and "followedBy" not in terms.spec)
            or (scenario.term.startswith("relative") and (details or not self._has_baseline()))
        )
        return replace(scenario, term="") if is_impossible else scenario

    def _has_baseline(self):
        """Whether the median of the last runs is the usual value, whichever of them Finality has counted."""
        recent = [run for run in self.runs if run.due > self.player.jumped_at and run.member == self.runs[-1].member]
        last = [
            run.attempts[-1] for run in recent[-9:] if run.attempts and (run.instance, run.host) == ("prod", "worker-1")
        ]
        rows = [attempt.metrics.get("rows") for attempt in last if attempt.ending in ("succeeded", "skipped")]
        usual = [one for one in last if one.ending == "succeeded" and one.arrival("end") + 40 < self.player.now]
        return len(usual) >= 2 and set(rows) == {USUAL_METRICS["rows"]}

    def _offset(self, scenario):
        """Return how long after its slot a run is created."""
        design = self.contract.design
        if scenario.term == "grace":
            return design.grace_s + (EDGE_S if scenario.is_outside else -EDGE_S)
        if self.contract.schedule.is_rolling:
            return 0 if scenario.ending == "absent" else -_ROLLING_LEAD_S
        is_early = scenario.term == "early" and not design.names_slot and self._has_run_under_contract
        return EDGE_S - design.grace_s if is_early else 1

    def _fill_former_slots(self, run):
        """A run within the grace period of a slot that was due at an edit fills it, so that slot lacks no run."""
        for absent in [one for one in self.runs[-4:] if not one.attempts and one.terms is not run.terms]:
            if not run.attempts or not (absent.terms.is_rolling or run.terms.is_rolling):
                continue
            if "successEvery" in absent.terms.spec["expect"]:
                time = min((one.end for one in run.attempts if one.ending == "succeeded"), default=inf)
            else:
                time = run.attempts[0].start
            if time <= absent.due + absent.terms.grace:
                self.runs.remove(absent)
                self.player.company.runs.remove(absent)

    def _skip(self, slot):
        schedule = self.contract.schedule
        if not schedule.is_rolling:
            self.next_slot = schedule.next_slot(slot)
        elif self.is_retired:
            self.next_slot = inf
        else:
            self.next_slot = self._healthy_until = self.paused_until + _ROLLING_LEAD_S

    def _fill(self, slot, scenario, created):
        schedule = self.contract.schedule
        design = self.contract.design
        is_late = scenario.term == "grace" and scenario.is_outside
        fixed_slot = None if schedule.is_rolling else slot
        if is_late:
            self.start(RunScenario("absent", reruns=scenario.reruns), slot, slot)
            own_slot = fixed_slot if design.names_slot else None
            run = self.start(RunScenario(), own_slot or created, created, own_slot, trigger="late")
        elif scenario.term == "behind":  # The next slot must be taken, or this run would fill that one.
            self._healthy_until = slot + schedule.period
            run = self.start(scenario, slot, slot + schedule.period + BEHIND_S, slot)
        else:
            due = slot if fixed_slot or scenario.ending == "absent" else created
            run = self.start(scenario, due, created, fixed_slot, interval_end=inf if fixed_slot else slot)
        self._fill_former_slots(run)
        self._has_run_under_contract = True
        if not schedule.is_rolling:
            self.next_slot = schedule.next_slot(slot)
        elif not run.attempts:
            self.next_slot = slot + schedule.period
        elif design.schedule == "every":
            self.next_slot = floor(run.attempts[0].start) + schedule.period
        elif scenario.ending == "succeeded":
            self.next_slot = floor(run.attempts[-1].end) + schedule.period
        else:  # The interval passes without a success.
            self.scenarios.appendleft(RunScenario("absent"))
            is_first_run = design.has_twins and len(self.runs) == 1  # Its own interval counts from its first run.
            self.next_slot = floor(run.attempts[0].start) + schedule.period if is_first_run else slot
