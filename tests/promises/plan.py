"""Generates a random company from a seed: its series and contracts, and a scenario for each run.

A calm company has independent series with alerts grouped by series, no overlapping runs, and a success between any two
failures. Its runs fail only in simple ways and report promptly. It is the control, which shows that the product can
satisfy the judge.
"""

from __future__ import annotations

from math import inf
from random import Random

from promises.model import Attempt, Company, Series, SimulatedRun, iso
from promises.terms import ContractTerms

SUGGESTED_SERIES = "billing.invoices"  # The operators take this series' contract from `contracts suggest`.
HISTORY_FLAG_TENANT = "beta"  # This tenant sends `?history=true`, so it can import recent failures too.
CHANNELS = ("canonical", "openlineage", "topic", "ping", "exec")
GOOD_METRICS = {"rows": 500}
BAD_METRICS = {"rows": 50}
UNREADABLE_METRICS = {"rows": "NaN"}
_DAY = 86_400
_FAILURE_SHARE = 0.2  # the share of runs that are not simply successful
_SIMPLE_SCENARIOS = ("failed", "never started", "bad metric", "skipped", "retried", "hung")
_SCENARIOS = (
    *_SIMPLE_SCENARIOS,
    "failed",
    "failed",
    "killed",
    "slow",
    "late",
    "retried without metrics",
    "unreadable metric",
)
_SUPPORTING_CHANNELS = {  # the channels that can express a scenario
    "bad metric": ("canonical", "topic", "exec"),
    "unreadable metric": ("canonical", "exec"),
    "skipped": ("canonical", "topic"),
    "retried": ("canonical", "topic"),
    "retried without metrics": ("canonical", "topic"),
    "killed": ("canonical", "openlineage", "topic", "exec"),
}


def draw_company(seed, begin, period, rounds, is_calm=False, uses_defaults=False):
    """Generate a company. `period` is a whole number of minutes that divides an hour. `begin` is a multiple of it.

    With `uses_defaults`, the tenant beta has only a Slack channel, and states no `per`, `reports` or limit for the jobs
    that would need them.
    """
    generator = _CompanyGenerator(Company(seed, begin, begin + rounds * period, period, is_calm))
    if uses_defaults:
        generator.company.channel_tenant = "beta"
        generator.company.receivers = [one for one in generator.company.receivers if one.tenant != "beta"]
    generator.add_independent_series()
    if not is_calm:
        generator.add_dependency_graph()
        generator.add_shared_contract()
        generator.add_multi_instance_series()
        generator.add_end_only_series()
        generator.add_suggested_series()
    generator.add_one_off_jobs()
    return generator.company


def fail_with_error(company, run, attempt):
    """Give a failed attempt a unique error, unless it reports through the topic, whose records have no such field."""
    if attempt.ending == "failed" and run.series.channel != "topic":
        company.error_count += 1
        attempt.error = f"KeyError: 'E{company.error_count}'"
        attempt.output = attempt.error


def end_some_hung_runs(company):
    """Make a third of the hung runs finish after all, up to three periods later."""
    rng = Random(f"{company.seed}/hung")
    for run in company.runs:
        if run.attempts and run.attempts[-1].ending == "hung" and rng.random() < 1 / 3:
            hung = run.attempts[-1]
            seconds = rng.uniform(1.2, 3) * company.period
            if hung.start + seconds < company.end:
                late = Attempt(hung.start, seconds, rng.choice(("succeeded", "failed")), GOOD_METRICS)
                late.reports[0] = hung.reports[0]
                fail_with_error(company, run, late)
                run.attempts[-1] = late


class _CompanyGenerator:
    def __init__(self, company):
        self.company = company
        self.rng = Random(f"{company.seed}/plan")
        self.unit = company.unit
        company.quiet = self.rng.choice(("", f"{company.period}s"))

    def add_independent_series(self):
        """Add a series for each channel. Both tenants use the same names."""
        channels = [*CHANNELS, "exec", "canonical"] * (3 if self.company.is_calm else 1)
        for number, channel in enumerate(channels):
            tenant = {"openlineage": "acme", "topic": "beta"}.get(channel, ("acme", "beta")[number % 2])
            count = sum(series.tenant == tenant for series in self.company.series)
            name = f"ops.job{count}"
            offset = self.rng.choice((0, 12, 24))
            spec = self.limits(channel) | (self.schedule(offset) if self.rng.random() < 0.8 else {})
            can_rerun = channel in ("canonical", "topic") or (channel == "exec" and not self.company.is_calm)
            if can_rerun and self.rng.random() < 0.6:
                spec |= self.compensation("EXPIRED" if "deadline" in spec else "VIOLATED")
            series = self.add_series(name, channel, self.terms(tenant, name, spec))
            self.add_runs(series, offset)
            if channel == "canonical" and not self.company.is_calm:
                self.add_imports(series, [self.company.begin + offset * self.unit - days * _DAY for days in (1, 2, 3)])
                age = 1_800 if tenant == HISTORY_FLAG_TENANT else 4 * _DAY
                self.add_run(series, self.company.begin + offset * self.unit - age, "failed", trigger="import")
                self.add_run(series, self.random_time(), self.draw_scenario(series), trigger="backfill")

    def add_dependency_graph(self):
        """Add jobs that depend on another team's import. If it misses, they fail, are skipped or run anyway."""
        upstream = {}
        graph = {"data.orders": "", "analytics.sales": "data.orders", "analytics.stock": "data.orders"}
        graph["analytics.report"] = self.rng.choice(("analytics.sales", "data.orders"))
        for name, parent in graph.items():
            offset = {"": 0, "data.orders": 24}.get(parent, 48)
            spec = self.schedule(offset) | {"deadline": self.duration_text(40), "objective": {"met": "96%"}}
            if parent:
                spec |= {"after": [{"series": parent, "within": self.duration_text(30)}], "evidenceWait": "1m"}
            series = self.add_series(name, self.rng.choice(CHANNELS[:2]), self.terms("acme", name, spec))
            upstream[name] = self.add_runs(series, offset, upstream=upstream.get(parent))

    def add_shared_contract(self):
        """Add a contract that selects three series. In half of the companies, each must run in every slot."""
        spec = self.limits("canonical")
        if self.rng.random() < 0.5:
            spec |= self.schedule(0, per="series")
        if self.company.channel_tenant:
            spec = self.schedule(0) | {"targetState": spec["targetState"]}
        terms = self.terms("beta", "fleet.*", spec)
        for number in range(3):
            series = self.add_series(f"fleet.sync{number}", "canonical", terms)
            if "expect" in spec:
                self.add_runs(series, 0)
            else:
                self.add_unscheduled_runs(series, 15 * number)

    def add_end_only_series(self):
        """Add a job that reports no starts and may be skipped."""
        spec = {"deadline": self.duration_text(40), "targetState": {"phase": ["SUCCEEDED", "SKIPPED"]}}
        if self.company.channel_tenant:
            spec = self.schedule(0) | {"targetState": spec["targetState"]}
            terms = self.terms("beta", "lake.compact", spec, implies_end=True)
        else:
            terms = self.terms("beta", "lake.compact", spec | self.schedule(0, reports="end"))
        self.add_runs(self.add_series("lake.compact", "canonical", terms), 0, usual_units=25)

    def add_multi_instance_series(self):
        """Add a series that runs in staging and production, and a script whose runs overlap on two hosts."""
        spec = self.limits("canonical")
        if self.rng.random() < 0.5:
            spec |= self.schedule(12) | {"selector": {"series": "web.deploy", "instance": "prod"}}
        deploy = self.add_series("web.deploy", "canonical", self.terms("acme", "web.deploy", spec))
        if "expect" in spec:
            self.add_runs(deploy, 12)
            self.add_runs(self.add_series("web.deploy", "canonical", ContractTerms("acme")), 14, instance="staging")
        else:
            self.add_unscheduled_runs(deploy, 5)
            self.add_runs(deploy, 35, instance="staging")
        by_host = self.terms("beta", "ops.backup", {"splitBy": ["host"]})
        backup = self.add_series("ops.backup", "exec", self.rng.choice((ContractTerms("beta"), by_host)))
        backup.is_recurring = False
        self.add_runs(backup, 30, host="db-1", usual_units=22)
        self.add_runs(backup, 38, host="db-2")

    def add_suggested_series(self):
        series = self.add_series(SUGGESTED_SERIES, "canonical", ContractTerms("acme"))
        self.add_imports(series, [self.company.begin - _DAY - number * self.company.period for number in range(8)])
        for run in self.company.runs[-8:]:
            run.predates_contract = True
        self.add_runs(series, 0)

    def add_one_off_jobs(self):
        for _ in range(10):
            name = f"ci.build{self.rng.randrange(10**9)}"
            tenant = self.rng.choice(("acme", "beta"))
            series = self.add_series(name, self.rng.choice(("canonical", "ping")), ContractTerms(tenant))
            series.is_recurring = False
            self.add_run(series, self.random_time(), self.draw_scenario(series))

    def duration_text(self, count):
        return f"{round(count * self.unit)}s"

    def random_time(self):
        return self.rng.uniform(self.company.begin, self.company.end - self.company.period)

    def limits(self, channel):
        spec = self.rng.choice(({"deadline": self.duration_text(40)}, {"limits": {"runTime": self.duration_text(20)}}))
        return spec | (
            {"targetState": {"metrics": {"rows": ">= 100"}}} if channel in _SUPPORTING_CHANNELS["bad metric"] else {}
        )

    def schedule(self, offset, **options):
        company = self.company
        minute, second = divmod(round(offset * self.unit), 60)
        cron = {"cron": f"{minute}-59/{company.period // 60} * * * *"}
        if second:
            cron = {"cron": f"{second} {cron['cron']}", "dialect": "spring"}
        day = {"startAt": iso(company.begin)[:16], "pauses": [{"from": iso(company.end)[:16]}]}
        return {"expect": {**cron, **day, "grace": self.duration_text(20), **options}}

    def compensation(self, outcome):
        is_ticket = outcome == "EXPIRED" and self.rng.random() < 0.3 and not self.company.is_calm
        action = {"action": "ticket" if is_ticket else "rerun", "budget": self.rng.choice((1, 1, 2))}
        return {"compensations": [{"when": outcome, **action, "expires": "1m"}]}

    def terms(self, tenant, pattern, spec, implies_end=False):
        """Build a contract. Half of the contracts use the default alert grouping, and half the default settle time."""
        if self.company.is_calm or self.rng.random() < 0.5:
            spec |= {"alerts": {"groupBy": "series"}}
        if self.rng.random() < 0.5:
            spec |= {"settle": "5s"}
        spec = {"selector": {"series": pattern}, "owner": f"team-{pattern.partition('.')[0]}", **spec}
        period = self.company.period if "expect" in spec else inf
        return ContractTerms(tenant, pattern.removesuffix(".*").replace(".", "-"), spec, period, implies_end)

    def add_series(self, name, channel, terms):
        self.company.series.append(Series(terms.tenant, name, channel, terms))
        return self.company.series[-1]

    def add_unscheduled_runs(self, series, offset):
        """Add runs with two days of history, because an unscheduled series is recurring after runs on three days."""
        self.add_imports(series, [self.company.begin - days * _DAY for days in (1, 2)])
        self.add_runs(series, offset)

    def add_imports(self, series, times):
        for time in times:
            self.add_run(series, time, "healthy", trigger="import")

    def add_runs(self, series, offset, upstream=None, **details):
        company = self.company
        found = []
        scenario = "healthy"
        for number, begin in enumerate(range(company.begin, company.end, company.period)):
            scenario = "healthy" if company.is_calm and scenario != "healthy" else self.draw_scenario(series)
            if number == 0 and "per" in series.terms.spec.get("expect", ()):
                scenario = "healthy"  # Finality cannot expect a series that it has never seen.
            if number == 0 and series.name == SUGGESTED_SERIES and scenario == "never started":
                scenario = "healthy"  # The first interval starts with the day, so no run is due yet.
            if number < 2 and company.channel_tenant and series.name.startswith(("fleet.", "lake.")):
                # From these runs, Finality learns what the schedule does not state.
                found.append(self.add_run(series, begin, "healthy", usual_units=3, is_prompt=True))
                continue
            parent = upstream[number] if upstream else None
            if parent and not (parent.attempts and parent.attempts[-1].ending == "succeeded"):
                scenario = self.rng.choice(
                    self.supported_scenarios(series, ("failed", "skipped", "never started", "healthy"))
                )
            found.append(self.add_run(series, begin + offset * self.unit, scenario, upstream=parent, **details))
        return found

    def supported_scenarios(self, series, scenarios):
        if not series.terms.reports_start:
            scenarios = [scenario for scenario in scenarios if not scenario.startswith(("hung", "retried"))]
        return [scenario for scenario in scenarios if series.channel in _SUPPORTING_CHANNELS.get(scenario, CHANNELS)]

    def draw_scenario(self, series):
        scenarios = self.supported_scenarios(series, _SIMPLE_SCENARIOS if self.company.is_calm else _SCENARIOS)
        scenario = self.rng.choice(scenarios) if self.rng.random() < _FAILURE_SHARE else "healthy"
        is_plain = scenario != "hung" or ("deadline" in series.terms.spec and series.terms.budget < 2)
        return scenario if is_plain or not self.company.is_calm else "failed"

    def add_run(self, series, due, scenario, usual_units=7, is_prompt=False, **details):
        run = SimulatedRun(
            f"r{len(self.company.runs)}", series, due, self.attempts(due, scenario, usual_units), **details
        )
        run.rerun_endings = ("failed",) * (self.rng.choice((0, 0, 1, 99)) if scenario != "healthy" else 0)
        for attempt in run.attempts:
            fail_with_error(self.company, run, attempt)
        if run.attempts and not series.terms.reports_start:
            del run.attempts[0].reports[0]
        if series.channel != "exec" and run.trigger != "import" and run.attempts and not is_prompt:
            self.disturb_reports(run)
        self.company.runs.append(run)
        return run

    def attempts(self, due, scenario, usual_units):
        start = due + self.rng.uniform(0.2, 2)
        unit = self.unit
        length = {"slow": 30, "late": 52, "killed": self.rng.choice((10, 30))}.get(scenario, usual_units)
        length = (length + self.rng.uniform(-1, 1)) * unit
        if scenario == "never started":
            return []
        if scenario.startswith("retried"):
            second = Attempt(start + 4 * unit, length, "succeeded", GOOD_METRICS if scenario == "retried" else {})
            return [Attempt(start, 3 * unit, "retrying", GOOD_METRICS), second]
        if scenario in ("failed", "killed", "skipped", "hung"):
            return [Attempt(start, length, scenario, {})]
        return [
            Attempt(
                start,
                length,
                "succeeded",
                {"bad metric": BAD_METRICS, "unreadable metric": UNREADABLE_METRICS}.get(scenario, GOOD_METRICS),
            )
        ]

    def disturb_reports(self, run):
        """Duplicate some reports. Delay others until the run has finished, and send those in random order."""
        reports = [report for attempt in run.attempts for report in attempt.reports]
        for report in reports:
            report.copies = 2 if self.rng.random() < 0.1 else 1
        if not self.company.is_calm and run.series.channel != "ping" and self.rng.random() < 0.1:
            sent = reports[-1].at + self.rng.uniform(0, 20) * self.unit
            for report in reports:
                report.delay = sent - report.at + self.rng.uniform(0, 2)
