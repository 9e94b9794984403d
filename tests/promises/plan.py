"""Draws a company from a seed: its series and contracts, and the fate of each run.

A calm company has independent series that are grouped by series, no overlaps and a success between two failures. Its
runs go wrong only in plain ways and report promptly. It is the control that shows that the judge can be satisfied.
"""

from __future__ import annotations

from math import inf
from random import Random

from promises.model import Attempt, Company, Run, Series, iso
from promises.terms import Terms

SUGGESTED = "billing.invoices"  # The operators take this series' contract from `contracts suggest`.
MARKS_IMPORTS = "beta"  # This tenant sends `?history=true`, so it can import recent failures too.
CHANNELS = ("canonical", "openlineage", "topic", "ping", "exec")
GOOD, BAD, UNREADABLE = {"rows": 500}, {"rows": 50}, {"rows": "NaN"}
_DAY = 86_400
_TROUBLE = 0.2  # the share of runs that are not simply successful
_PLAIN_FATES = ("failed", "never started", "bad metric", "skipped", "retried", "hung")
_FATES = (*_PLAIN_FATES, "failed", "failed", "killed", "slow", "late", "retried without metrics", "unreadable metric")
_NEEDS = {  # the channels that can express a fate
    "bad metric": ("canonical", "topic", "exec"),
    "unreadable metric": ("canonical", "exec"),
    "skipped": ("canonical", "topic"),
    "retried": ("canonical", "topic"),
    "retried without metrics": ("canonical", "topic"),
    "killed": ("canonical", "openlineage", "topic", "exec"),
}


def draw_company(seed, begin, period, rounds, is_calm=False):
    """`begin` is a multiple of `period`, which is a whole number of minutes that divides an hour."""
    planner = _Planner(Company(seed, begin, begin + rounds * period, period, is_calm))
    planner.independent_series()
    if not is_calm:
        planner.dependency_graph()
        planner.shared_contract()
        planner.shared_names()
        planner.endings_only()
        planner.suggested_series()
    planner.one_off_jobs()
    return planner.company


def fail_with_error(company, run, attempt):
    """Give a failed attempt an error of its own. The records in the company's topic have no field for one."""
    if attempt.ending == "failed" and run.series.channel != "topic":
        company.errors += 1
        attempt.error = f"KeyError: 'E{company.errors}'"
        attempt.output = attempt.error


def end_some_hung_runs(company):
    """A third of the hung runs end after all, up to three periods later."""
    dice = Random(f"{company.seed}/hung")
    for run in company.runs:
        if run.attempts and run.attempts[-1].ending == "hung" and dice.random() < 1 / 3:
            hung = run.attempts[-1]
            seconds = dice.uniform(1.2, 3) * company.period
            if hung.start + seconds < company.end:
                late = Attempt(hung.start, seconds, dice.choice(("succeeded", "failed")), GOOD)
                late.reports[0] = hung.reports[0]
                fail_with_error(company, run, late)
                run.attempts[-1] = late


class _Planner:
    def __init__(self, company):
        self.company, self.dice, self.unit = company, Random(f"{company.seed}/plan"), company.unit
        company.quiet = self.dice.choice(("", f"{company.period}s"))

    def independent_series(self):
        """Both tenants use the same names."""
        channels = [*CHANNELS, "exec", "canonical"] * (3 if self.company.is_calm else 1)
        for number, channel in enumerate(channels):
            tenant = {"openlineage": "acme", "topic": "beta"}.get(channel, ("acme", "beta")[number % 2])
            count = sum(series.tenant == tenant for series in self.company.series)
            name, offset = f"ops.job{count}", self.dice.choice((0, 12, 24))
            spec = self.limits(channel) | (self.schedule(offset) if self.dice.random() < 0.8 else {})
            can_rerun = channel in ("canonical", "topic") or (channel == "exec" and not self.company.is_calm)
            if can_rerun and self.dice.random() < 0.6:
                spec |= self.compensation("EXPIRED" if "deadline" in spec else "VIOLATED")
            series = self.series(name, channel, self.terms(tenant, name, spec))
            self.runs(series, offset)
            if channel == "canonical" and not self.company.is_calm:
                self.imports(series, [self.company.begin + offset * self.unit - days * _DAY for days in (1, 2, 3)])
                age = 1_800 if tenant == MARKS_IMPORTS else 4 * _DAY
                self.add(series, self.company.begin + offset * self.unit - age, "failed", trigger="import")
                self.add(series, self.moment(), self.fate(series), trigger="backfill")

    def dependency_graph(self):
        """Another team's jobs depend on one import. When that goes wrong, they fail, are skipped or run anyway."""
        upstream = {}
        graph = {"data.orders": "", "analytics.sales": "data.orders", "analytics.stock": "data.orders"}
        graph["analytics.report"] = self.dice.choice(("analytics.sales", "data.orders"))
        for name, parent in graph.items():
            offset = {"": 0, "data.orders": 24}.get(parent, 48)
            spec = self.schedule(offset) | {"deadline": self.units(40), "objective": {"met": "96%"}}
            if parent:
                spec |= {"after": [{"series": parent, "within": self.units(30)}], "evidenceWait": "1m"}
            series = self.series(name, self.dice.choice(CHANNELS[:2]), self.terms("acme", name, spec))
            upstream[name] = self.runs(series, offset, upstream=upstream.get(parent))

    def shared_contract(self):
        """One contract with a pattern selects three series. In half of the companies, each owes a run in each slot."""
        spec = self.limits("canonical")
        if self.dice.random() < 0.5:
            spec |= self.schedule(0, per="series")
        terms = self.terms("beta", "fleet.*", spec)
        for number in range(3):
            series = self.series(f"fleet.sync{number}", "canonical", terms)
            if "expect" in spec:
                self.runs(series, 0)
            else:
                self.unscheduled(series, 15 * number)

    def endings_only(self):
        """A system that reports no starts runs a job that may be skipped."""
        spec = {"deadline": self.units(40), "targetState": {"phase": ["SUCCEEDED", "SKIPPED"]}}
        terms = self.terms("beta", "lake.compact", spec | self.schedule(0, reports="end"))
        self.runs(self.series("lake.compact", "canonical", terms), 0, usual=25)

    def shared_names(self):
        """One series runs in staging beside production, and one script runs on two hosts at overlapping times."""
        spec = self.limits("canonical")
        if self.dice.random() < 0.5:
            spec |= self.schedule(12) | {"selector": {"series": "web.deploy", "instance": "prod"}}
        deploy = self.series("web.deploy", "canonical", self.terms("acme", "web.deploy", spec))
        if "expect" in spec:
            self.runs(deploy, 12)
            self.runs(self.series("web.deploy", "canonical", Terms("acme")), 14, instance="staging")
        else:
            self.unscheduled(deploy, 5)
            self.runs(deploy, 35, instance="staging")
        by_host = self.terms("beta", "ops.backup", {"splitBy": ["host"]})
        backup = self.series("ops.backup", "exec", self.dice.choice((Terms("beta"), by_host)))
        backup.is_recurring = False
        self.runs(backup, 30, host="db-1", usual=22)
        self.runs(backup, 38, host="db-2")

    def suggested_series(self):
        series = self.series(SUGGESTED, "canonical", Terms("acme"))
        self.imports(series, [self.company.begin - _DAY - number * self.company.period for number in range(8)])
        for run in self.company.runs[-8:]:
            run.predates_contract = True
        self.runs(series, 0)

    def one_off_jobs(self):
        for _ in range(10):
            name, tenant = f"ci.build{self.dice.randrange(10**9)}", self.dice.choice(("acme", "beta"))
            series = self.series(name, self.dice.choice(("canonical", "ping")), Terms(tenant))
            series.is_recurring = False
            self.add(series, self.moment(), self.fate(series))

    def units(self, count):
        return f"{round(count * self.unit)}s"

    def moment(self):
        return self.dice.uniform(self.company.begin, self.company.end - self.company.period)

    def limits(self, channel):
        spec = self.dice.choice(({"deadline": self.units(40)}, {"limits": {"runTime": self.units(20)}}))
        return spec | ({"targetState": {"metrics": {"rows": ">= 100"}}} if channel in _NEEDS["bad metric"] else {})

    def schedule(self, offset, **options):
        company = self.company
        minute, second = divmod(round(offset * self.unit), 60)
        cron = {"cron": f"{minute}-59/{company.period // 60} * * * *"}
        if second:
            cron = {"cron": f"{second} {cron['cron']}", "dialect": "spring"}
        day = {"startAt": iso(company.begin)[:16], "pauses": [{"from": iso(company.end)[:16]}]}
        return {"expect": {**cron, **day, "grace": self.units(20), **options}}

    def compensation(self, outcome):
        is_ticket = outcome == "EXPIRED" and self.dice.random() < 0.3 and not self.company.is_calm
        action = {"action": "ticket" if is_ticket else "rerun", "budget": self.dice.choice((1, 1, 2))}
        return {"compensations": [{"when": outcome, **action, "expires": "1m"}]}

    def terms(self, tenant, pattern, spec):
        """Half of the contracts leave the grouping of alerts, or the settle time, at its default."""
        if self.company.is_calm or self.dice.random() < 0.5:
            spec |= {"alerts": {"groupBy": "series"}}
        if self.dice.random() < 0.5:
            spec |= {"settle": "5s"}
        spec = {"selector": {"series": pattern}, "owner": f"team-{pattern.partition('.')[0]}", **spec}
        period = self.company.period if "expect" in spec else inf
        return Terms(tenant, pattern.removesuffix(".*").replace(".", "-"), spec, period)

    def series(self, name, channel, terms):
        self.company.series.append(Series(terms.tenant, name, channel, terms))
        return self.company.series[-1]

    def unscheduled(self, series, offset):
        """A series without a schedule is recurring once it has run on three days."""
        self.imports(series, [self.company.begin - days * _DAY for days in (1, 2)])
        self.runs(series, offset)

    def imports(self, series, times):
        for time in times:
            self.add(series, time, "healthy", trigger="import")

    def runs(self, series, offset, upstream=None, **details):
        company, found, fate = self.company, [], "healthy"
        for number, begin in enumerate(range(company.begin, company.end, company.period)):
            fate = "healthy" if company.is_calm and fate != "healthy" else self.fate(series)
            if number == 0 and "per" in series.terms.spec.get("expect", ()):
                fate = "healthy"  # Finality cannot expect a series that it has never seen.
            if number == 0 and series.name == SUGGESTED and fate == "never started":
                fate = "healthy"  # An interval only begins with the day, so it cannot expect a run at that moment.
            parent = upstream[number] if upstream else None
            if parent and not (parent.attempts and parent.attempts[-1].ending == "succeeded"):
                fate = self.dice.choice(self.possible(series, ("failed", "skipped", "never started", "healthy")))
            found.append(self.add(series, begin + offset * self.unit, fate, upstream=parent, **details))
        return found

    def possible(self, series, fates):
        if not series.terms.reports_start:
            fates = [fate for fate in fates if not fate.startswith(("hung", "retried"))]
        return [fate for fate in fates if series.channel in _NEEDS.get(fate, CHANNELS)]

    def fate(self, series):
        fates = self.possible(series, _PLAIN_FATES if self.company.is_calm else _FATES)
        fate = self.dice.choice(fates) if self.dice.random() < _TROUBLE else "healthy"
        is_plain = fate != "hung" or ("deadline" in series.terms.spec and series.terms.budget < 2)
        return fate if is_plain or not self.company.is_calm else "failed"

    def add(self, series, due, fate, usual=7, **details):
        run = Run(f"r{len(self.company.runs)}", series, due, self.attempts(due, fate, usual), **details)
        run.rerun_endings = ("failed",) * (self.dice.choice((0, 0, 1, 99)) if fate != "healthy" else 0)
        for attempt in run.attempts:
            fail_with_error(self.company, run, attempt)
        if run.attempts and not series.terms.reports_start:
            del run.attempts[0].reports[0]
        if series.channel != "exec" and run.trigger != "import" and run.attempts:
            self.disturb_reports(run)
        self.company.runs.append(run)
        return run

    def attempts(self, due, fate, usual):
        start, unit = due + self.dice.uniform(0.2, 2), self.unit
        length = {"slow": 30, "late": 52, "killed": self.dice.choice((10, 30))}.get(fate, usual)
        length = (length + self.dice.uniform(-1, 1)) * unit
        if fate == "never started":
            return []
        if fate.startswith("retried"):
            second = Attempt(start + 4 * unit, length, "succeeded", GOOD if fate == "retried" else {})
            return [Attempt(start, 3 * unit, "retrying", GOOD), second]
        if fate in ("failed", "killed", "skipped", "hung"):
            return [Attempt(start, length, fate, {})]
        return [
            Attempt(start, length, "succeeded", {"bad metric": BAD, "unreadable metric": UNREADABLE}.get(fate, GOOD))
        ]

    def disturb_reports(self, run):
        """Repeat some reports. Hold back others until the run has ended, and send them in any order."""
        reports = [report for attempt in run.attempts for report in attempt.reports]
        for report in reports:
            report.copies = 2 if self.dice.random() < 0.1 else 1
        if not self.company.is_calm and run.series.channel != "ping" and self.dice.random() < 0.1:
            sent = reports[-1].at + self.dice.uniform(0, 20) * self.unit
            for report in reports:
                report.delay = sent - report.at + self.dice.uniform(0, 2)
