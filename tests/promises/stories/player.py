"""Plays a story against an installation. It is a `Day` whose runs and operators come from the story's steps."""

from __future__ import annotations

import json
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from math import floor, inf
from zoneinfo import ZoneInfo

from promises.configuration import Setup
from promises.day import Day
from promises.model import TENANTS, Attempt, Company, Intent, SimulatedRun
from promises.receivers import Receiver, system_receiver, usual_receivers
from promises.reporters import import_history
from promises.stories import alert_steps, contract_steps, rename_steps, run_steps, series_steps, site_steps, slot_steps
from promises.stories.contract_steps import NoSafeMomentError
from promises.stories.design import TEAM_LABEL, WITHIN_S, ZONE
from promises.stories.jobs import PROPAGATION_S, StoryContract
from promises.stories.quiet_minutes import QuietMinutes
from promises.stories.run_scenarios import EDGE_S, USUAL_DURATION_S, USUAL_METRICS, RunScenario, build_further_attempt
from promises.summaries import SummaryPlan, read_reports

STEPS = {
    step.__name__: step
    for module in (alert_steps, contract_steps, rename_steps, run_steps, series_steps, site_steps, slot_steps)
    for step in module.STEPS
}
_DAY = 86_400
_TAIL_S = 220  # The last run can miss a minute after its step, and its notification may take two more minutes.
_SUMMARY_S = 360  # The first summary is due this long after the start.
_ROLES = {"": ("", ""), "followedBy": ("leader", "follower")}


def prepare(story):
    """Return the company's state before the story starts, and the settings of its installation."""
    receivers = [*usual_receivers(), system_receiver()]
    tenant = story.designs[0].tenant
    if story.mirror:
        receivers.append(Receiver("mirror", tenant, kind=story.mirror, mirrors=tenant))
    if any(design.is_routed for design in story.designs):
        receivers.append(Receiver("team"))
    company = Company(story.seed, story.begin, inf, 0, False, story.quiet, receivers=receivers)
    setup = Setup(receivers, ("rerun", "ticket", "approved"), skips_idle_time=True)
    company.summary = SummaryPlan(tenant, story.begin + _SUMMARY_S)
    if story.has_channel_only:
        receivers.clear()
        company.summary = None
        company.channel_tenant = tenant
        setup.channel_tenant = tenant
    setup.summary = company.summary
    if any(step.name in ("jump", "reuse_key") for step in story.steps):
        setup.digest_every = 5
    if any(step.name == "switch_fold" for step in story.steps):
        setup.fold = 4
        company.fold_switched_at = inf
    if story.forgets_soon:
        setup.memory_days = 1
        setup.retention_days = 7
    company.retention = setup.retention_days * _DAY
    return company, setup


def _with_first_names(content):
    suffix = rename_steps.SUFFIX if isinstance(content, str) else rename_steps.SUFFIX.encode()
    return content.replace(suffix, suffix[:0])


class StoryPlayer(Day):
    """Plays a story. `designs` has the design that each run started under, and `played` the steps that applied."""

    def __init__(self, story, company, finality):
        super().__init__(company, finality, finality.folder)
        self.story = story
        self.designs = {}
        self.played = set()
        self.jumped_at = -inf
        self.is_shared = False
        self.silence_ids = []
        self.renamed = {}  # whether the job of each renamed series reports its new name
        self._follow_ups_due = 0.0
        self._quiet_minutes = QuietMinutes(self)
        designs = list(story.designs)
        link = story.link if len(designs) > 1 else ""
        if link:
            other = next(tenant for tenant in TENANTS if tenant != designs[0].tenant)
            designs[1] = replace(designs[1], tenant=other if link == "after-shared" else designs[0].tenant)
        roles = [*_ROLES.get(link, ("upstream", "dependant")), ""]
        self.contracts = [StoryContract(self, number, design, roles[number]) for number, design in enumerate(designs)]
        self.jobs = [job for contract in self.contracts for job in contract.jobs]
        company.series = [job.series for job in self.jobs]

    @property
    def now(self):
        return self.finality.now()

    def play(self):
        yield from self._set_up()
        for step in self.story.steps:
            with suppress(NoSafeMomentError):  # The step is left out, like any other that does not fit.
                if (yield from STEPS[step.name](self, self.contracts[step.contract], **step.options)) is not False:
                    self.played.add(step.name)
        yield from self.wait_for(
            lambda: not any(job.scenarios and job.next_slot < self.now + 300 for job in self.jobs), 300
        )
        for job in self.jobs:
            job.scenarios.clear()
        yield from self.wait_for_site()
        yield self.now + _TAIL_S
        yield from self.observer.finish()
        self._quiet_minutes.read()
        self._assign_implied_limits()
        self._assign_exemptions()

    def request(self, method, path, tenant, document=None):
        if path == "events/canonical" and isinstance(document, dict):
            is_followed = self.renamed.get((tenant, document.get("series")))
            document = document | {"series": document["series"] + rename_steps.SUFFIX} if is_followed else document
        response = super().request(method, path, tenant, document)
        return response and _with_first_names(response)

    def serve(self, url, headers, body):
        return super().serve(url, headers, body and _with_first_names(body))

    def plan_rerun(self, run, started_by, ending):
        return build_further_attempt(
            self.company, run, self.designs[run], RunScenario(ending), self.now + 1, started_by
        )

    def follow_up(self, run, scenario):
        """Start a run of the second series, just inside or outside the limit if the scenario targets that term."""
        run.labels["request"] = run.id
        attempt = run.attempts[-1]
        delay = WITHIN_S + (EDGE_S if scenario.is_outside else -EDGE_S) if scenario.term == "follow-up" else 3
        if attempt.ending == "succeeded":
            self._follow_ups_due = max(self._follow_ups_due, attempt.end + delay)
            self.finality.spawn(self._follow(run, attempt.end + delay))

    def get(self, path, tenant="*"):
        return json.loads((yield from self.call("GET", path, tenant)))

    def post(self, path, document, tenant="*"):
        return json.loads((yield from self.call("POST", path, tenant, document)) or "null")

    def try_request(self, method, path, document=None):
        """Return whether Finality accepted a request that it may reject, for example because an alert has ended."""
        body = b"" if document is None else json.dumps(document).encode()
        status, response = self.finality.request(method, f"/api/v1/{path}", self.tokens["*"], body)
        assert status < 500 or status == 503, f"{method} {path} returned {status}: {response}"
        if 200 <= status < 300:
            self.record_write(method, path)
        return 200 <= status < 300

    def wait_for(self, is_ready, timeout_s, every_s=1):
        """Wait until `is_ready` returns true, and return whether it did so before the timeout."""
        until = self.now + timeout_s
        while not is_ready():
            if self.now >= until:
                return False
            yield self.now + every_s
        return True

    def is_site_up(self):
        """Whether every outage of the site is over, and the site has had time to catch up."""
        return not any(fault.end + 15 > self.now for fault in self.company.faults if not fault.kind.startswith("rec"))

    def wait_for_site(self):
        yield from self.wait_for(self.is_site_up, inf)

    def is_idle(self, jobs=()):
        """Whether every report of these jobs, or of all, has been sent. A run that hangs for ever does not count."""
        attempts = [attempt for job in jobs or self.jobs for run in job.runs for attempt in run.attempts]
        last = max((report.at + report.delay for attempt in attempts for report in attempt.reports), default=0)
        return max(last, self._follow_ups_due) + PROPAGATION_S < self.now

    def key_of(self, run):
        """Return the key of the run's own job, or of its missed slot once that has been observed.

        If the run has several IDs, it is that of the job whose change the list has shown last.
        """
        if any(attempt.continues for attempt in run.attempts):
            keys = [attempt.key for attempt in reversed(run.started_by("scheduler", "person"))]
            return max(keys, key=lambda key: self.seen.jobs[key][-1].at if key in self.seen.jobs else -inf)
        if own := run.started_by("scheduler"):
            return own[0].key
        slots = (key for key in self.seen.jobs if "@" in key and "expected" in key)
        return next((key for key in slots if self.company.run_of(key, self.seen.series[key]) is run), "")

    def latest_snapshot(self, run):
        """Return the run's state in the job list at the last poll, or None."""
        history = self.seen.jobs.get(self.key_of(run))
        is_current = (
            history and history[-1].at >= run.due and self.company.run_of(self.key_of(run), run.series.name) is run
        )
        return history[-1] if is_current else None

    def is_shown_as_miss(self, run):
        shown = self.latest_snapshot(run)
        return shown is not None and shown.is_miss

    def wait_until_shown(self, run, is_wanted, timeout_s=150):
        """Wait until the site is up and the run's snapshot satisfies `is_wanted`. Return False on a timeout."""

        def is_ready():
            self.observer.poll()
            return self.is_site_up() and (shown := self.latest_snapshot(run)) is not None and is_wanted(shown)

        return (yield from self.wait_for(is_ready, timeout_s, every_s=6))

    def _set_up(self):
        arguments = ("api", "token", "add", "--name", "admin", "--role", "admin", "--tenant", "*", "--expires", "300d")
        self.tokens["*"] = json.loads((yield from self.command(*arguments, "--json")))["token"]
        yield self.now + 3
        for tenant in TENANTS:
            request_body = {"name": tenant, "role": "admin", "tenants": [tenant], "expires": "200d"}
            self.tokens[tenant] = (yield from self.post("tokens", request_body))["token"]
        yield from self._import_history()
        yield self.now + PROPAGATION_S
        yield from self.wait_for(lambda: self.seen.heartbeats, 60)
        for activity in (self.observer.watch(), self._quiet_minutes.watch(), self._run_scheduler()):
            self.finality.spawn(activity)
        if self.company.summary:
            self.finality.spawn(read_reports(self))
        if self.story.link == "after-shared" and len(self.contracts) > 1:
            yield from series_steps.share(self, self.contracts[0])
        for contract in self.contracts:
            yield from contract_steps.apply(self, contract)

    def _import_history(self):
        """Import two days of runs, because an unscheduled series is recurring after runs on three days."""
        for job in self.jobs:
            series = replace(job.series, channel="canonical")
            for days in (3, 2) if series.is_recurring else ():
                start = self.story.begin - days * _DAY
                attempt = Attempt(start, USUAL_DURATION_S, "succeeded", USUAL_METRICS, intent=Intent())
                run = SimulatedRun(f"r{len(self.company.runs)}", series, start, [attempt], trigger="import")
                run.labels = TEAM_LABEL | {"host": run.host}
                run.predates_contract = True
                self.company.runs.append(run)
        for tenant in TENANTS:
            yield from import_history(self, [run for run in self.company.runs if run.series.tenant == tenant])

    def _run_scheduler(self):
        while True:
            yield floor(self.now) + 1
            for job in self.jobs:
                job.tick()

    def _follow(self, run, at):
        yield at
        self.contracts[1].jobs[0].start_now(RunScenario(), labels={"request": run.id})

    def _has_certainly_failed(self, run):
        """Whether a run's failure has arrived before anything else of its series started, so its time cannot matter."""
        first = run.attempts[0]
        arrived = max(report.arrived for report in first.reports)
        attempts = (one for other in self.company.runs if other.series is run.series for one in other.attempts)
        overlaps = any(
            one is not first and one.start <= arrived and first.start <= one.arrival("end") for one in attempts
        )
        return first.ending == "failed" and arrived < inf and not overlaps

    def _assign_implied_limits(self):
        """Give a limit to each scheduled run that has hung for longer than a schedule without a limit allows."""
        for run in self.company.runs:
            own = run.started_by("scheduler")
            is_scheduled = run.has_slot or (run.terms.is_rolling and run.trigger == "unscheduled")
            if not own or own[-1].ending != "hung" or not is_scheduled or self.company.predates_fold_switch(run):
                continue
            limit = own[0].start + run.terms.implied_limit
            if limit < min(self.seen.until, run.closed_at) and own == run.attempts:
                own[-1].intent = own[-1].intent._replace(limit=limit)

    def _assign_exemptions(self):
        """Exempt the runs for which circumstances that are known only afterwards allow several results."""
        zone = ZoneInfo(ZONE)
        for run in (run for run in self.company.runs if run.attempts and run.trigger != "import"):
            reports = [report for attempt in run.attempts for report in attempt.reports]
            last = run.attempts[-1]
            since = run.due - (WITHIN_S if last.intent.breaks == "upstream" else 0)
            gaps = [fault for fault in self.company.faults if fault.stops_intake and fault.end > since]
            is_delayed = run.series.channel == "ping" and any(report.arrived > report.at + 0.5 for report in reports)
            if is_delayed and not self._has_certainly_failed(run):
                run.exemption = "delayed-ping"
            if last.intent.breaks in ("follow-up", "upstream") and any(gap.begin < last.end + 60 for gap in gaps):
                run.exemption = "other-run-in-gap"
            if last.ending == "hung" and last.start < self.seen.until - 30 * _DAY and len(run.attempts) > 1:
                run.exemption = "silent-run"
            midnight = datetime.fromtimestamp(last.start, zone).replace(hour=0, minute=0, second=0, microsecond=0)
            before = run.upstream.attempts[-1] if run.upstream and self.story.link == "after-today" else None
            if before and before.ending != "hung" and before.end < midnight.timestamp():
                run.upstream = None  # That run belongs to the day on which it ended.
                last.intent = last.intent._replace(breaks="upstream")
