"""The choices from which a story builds a contract and the jobs under it."""

from __future__ import annotations

from dataclasses import dataclass, replace

ZONE = "Europe/Zurich"
WITHIN_S = 25  # of the terms `after` and `followedBy`
MAX_RETRIES = 2
STAGES = ("Extracted", "Loaded")
TEAM_LABEL = {"team": "data"}
FIXED_SCHEDULES = ("cron", "calendar", "anchored", "daily")
ROLLING_SCHEDULES = ("every", "successEvery")
MAX_SHORT_GRACE_S = 25
_TERMS_OF_CHANNEL = {"exec": ("metrics", "predicate"), "ping": ()}
_TERMS = {
    "metrics": {"targetState": {"metrics": {"quality": ">= 0.9"}}},
    "skipped": {"targetState": {"phase": ["SUCCEEDED", "SKIPPED"]}},
    "predicate": {"predicates": [{"name": "few_errors", "cel": "errors < 5"}]},
    "stages": {"stages": list(STAGES)},
    "retries": {"limits": {"retries": MAX_RETRIES}},
    "strict": {"reconcilePolicy": "strict"},
    "relative": {
        "relative": {"metrics.rows": {"atMost": "2x", "atLeast": "0.5x", "of": "median", "last": 9, "minRuns": 1}},
        "evidenceWait": "1m",
    },
}
TERMS = tuple(_TERMS)


def job_name(series):
    return f"run-{series}"


@dataclass(frozen=True)
class ContractDesign:
    """The choices for one contract. Any combination is valid, because `normalized` drops incompatible choices."""

    tenant: str = "acme"
    channel: str = "canonical"  # or exec, or ping
    # It is series, job, narrow (also a source, an instance, a kind and a label), or label for runs without a name.
    selector: str = "series"
    has_twins: bool = False  # It selects two series. Under a schedule, each must fill every slot.
    is_new: bool = False  # Its series has no runs from earlier days.
    is_split: bool = False  # by the label `host`
    has_many_labels: bool = False

    schedule: str = ""
    period_minutes: int = 1  # A daily job runs within this time after its schedule was chosen.
    grace_s: int = 20  # It may exceed the period if the slots are fixed and frequent.
    fails_at_first: bool = False  # Under `successEvery`, its first series starts without any success.
    dialect: str = ""
    is_local: bool = False  # The schedule has a time zone and a holiday.
    has_pause: bool = False
    reports_end: bool = False
    names_slot: bool = False
    uses_defaults: bool = False  # Its schedule states neither `per` nor `reports`.

    limit: str = ""  # runTime, latency, deadline or finishBy
    limit_s: int = 40  # Under `finishBy`, it becomes one or two whole minutes.
    terms: tuple[str, ...] = ()
    settle_s: int = 5
    action: str = ""  # rerun, approved or ticket
    budget: int = 1

    owner: str = ""
    revision: int = 0  # It appears only in the description.
    objective: str = ""  # the length of its window
    is_grouped_by_series: bool = False
    threshold: int = 1
    reminds: bool = False
    forecasts: bool = False
    is_routed: bool = False

    @property
    def is_repeatable(self):
        """Whether a further attempt is judged like the first, and changes nothing for other runs."""
        is_cumulative = self.limit in ("latency", "finishBy") or {"retries", "relative", "strict"} & set(self.terms)
        return not is_cumulative and self.schedule != "successEvery" and not self.reports_end

    @property
    def implies_end(self):
        return self.uses_defaults and self.reports_end

    @property
    def has_long_grace(self):
        return self.grace_s > MAX_SHORT_GRACE_S

    @property
    def allowed_s(self):
        """The length of its time limit."""
        if self.limit == "finishBy":
            return 60 if self.limit_s < 60 else 120
        return self.limit_s

    def normalized(self, role, is_at_clock_change):
        """Return a copy without incompatible choices. `role` is empty, upstream, dependant, leader or follower."""
        design = self
        if role:
            schedule = design.schedule if role == "leader" and design.schedule in FIXED_SCHEDULES else ""
            terms = tuple(term for term in design.terms if term != "relative")
            design = replace(design, channel="canonical", has_twins=False, is_split=False, reports_end=False)
            design = replace(design, selector="series" if design.selector == "label" else design.selector)
            design = replace(design, schedule=schedule, terms=terms, action=design.action and "ticket")
        design = design._normalized_for_channel()._normalized_for_schedule(is_at_clock_change)
        is_rerun_refused = not design.is_repeatable or (design.channel == "ping" and design.limit == "deadline")
        return replace(design, action="ticket") if design.action and is_rerun_refused else design

    def spec(self, series, expect):
        """Return the contract's spec. `series` is the name or pattern to select, and `expect` is the schedule."""
        parts = [_TERMS[term] for term in self.terms]
        parts.append({"selector": self._selector(series), "settle": f"{self.settle_s}s" if self.settle_s else "none"})
        parts.append({"description": f"Revision {self.revision}.", "runbook": "https://wiki.example.com/jobs"})
        parts.append({"alerts": self._alerts(), "expect": expect, "splitBy": ["host"] if self.is_split else []})
        parts.append({"owner": self.owner, "severity": "critical"} if self.owner else {})
        parts.append({"objective": {"met": "95%", "over": self.objective}} if self.objective else {})
        if self.limit in ("runTime", "latency"):
            parts.append({"limits": {self.limit: f"{self.limit_s}s"}})
        elif self.limit == "deadline":
            parts.append({"deadline": f"{self.limit_s}s"})
        if self.action:
            rule = {"on": "EXPIRED" if self.limit in ("deadline", "finishBy") else "VIOLATED", "action": self.action}
            rule |= {"budget": self.budget, "expires": "1m", "backoff": "5s", "breaker": 3}
            parts.append({"compensations": [rule]})
        spec = {}
        for name, value in (item for part in parts for item in part.items() if item[1]):
            spec[name] = spec.get(name, {}) | value if isinstance(value, dict) else value
        return spec

    def _selector(self, series):
        if self.selector == "narrow":
            return {"series": series, "source": "canonical", "instance": "prod", "kind": "run", "labels": TEAM_LABEL}
        selectors = {"label": {"labels": {"job": series}}, "job": {"job": job_name(series)}}
        return selectors.get(self.selector, {"series": series})

    def _alerts(self):
        alerts = {
            "groupBy": "series" if self.is_grouped_by_series else "",
            "failureThreshold": self.threshold if self.threshold > 1 else 0,
            "remindEvery": "1m" if self.reminds else "",
            "atRisk": self.forecasts,
            "routes": [{"labels": TEAM_LABEL, "receivers": ["team"]}] if self.is_routed else [],
        }
        return {name: value for name, value in alerts.items() if value}

    def _normalized_for_channel(self):
        if (self.channel, self.selector) == ("canonical", "label"):
            terms = tuple(term for term in self.terms if term != "relative")
            design = replace(self, schedule="", terms=terms, has_twins=False, is_split=False, has_many_labels=False)
            return replace(design, is_new=True, is_grouped_by_series=False, threshold=1)
        if self.channel == "canonical":
            return replace(self, has_many_labels=self.has_many_labels and self.is_split)
        terms = tuple(term for term in self.terms if term in _TERMS_OF_CHANNEL[self.channel])
        limit = "runTime" if self.limit == "latency" else self.limit
        design = replace(self, selector="series", is_split=False, has_many_labels=False, is_routed=False)
        return replace(design, terms=terms, limit=limit, reports_end=False, names_slot=False)

    def _normalized_for_schedule(self, is_at_clock_change):
        design = self
        if design.has_twins:
            kept = ("", "daily", "successEvery") if design.fails_at_first else ("", "daily")
            schedule = design.schedule if design.schedule in kept else "cron"
            design = replace(design, schedule=schedule, selector="series", is_split=False)
        if design.schedule not in ("cron", "calendar", "anchored") or design.reports_end:
            design = replace(design, grace_s=min(design.grace_s, MAX_SHORT_GRACE_S))
        if design.fails_at_first:
            design = replace(design, is_new=True)
        if design.limit == "finishBy" and design.schedule != "daily":
            design = replace(design, limit="deadline")
        if design.has_long_grace and design.limit == "deadline":  # The grace period may not exceed the deadline.
            design = replace(design, limit="runTime")
        if design.schedule != "cron":
            design = replace(design, dialect="")
        if design.schedule not in ("cron", "calendar"):
            design = replace(design, has_pause=False, names_slot=design.names_slot and design.schedule == "daily")
        has_local_times = design.has_pause or design.schedule in ("anchored", "daily")
        if design.schedule not in FIXED_SCHEDULES or (is_at_clock_change and has_local_times):
            design = replace(design, is_local=False)
        limit = "" if design.uses_defaults else "deadline"
        if design.reports_end and (design.schedule, design.limit, design.has_twins) == ("cron", limit, False):
            terms = tuple(term for term in design.terms if term in ("metrics", "skipped", "predicate"))
            return replace(design, terms=terms, names_slot=False, limit_s=40)
        return replace(design, reports_end=False)
