"""A real fold and index with the validator's schedules, terms and alerts, and a webhook that records notifications."""

from __future__ import annotations

import json
from bisect import bisect_left
from functools import partial
from types import SimpleNamespace

from finality.api.http.series_responses import series_page
from finality.calendar.days_off import NEVER
from finality.core.contracts.contract_set import ContractSet
from finality.core.log.genesis import FOLD_VERSION, Parameters
from finality.core.names import Names
from finality.core.records import KIND, Record
from finality.features.alerts.rules.budgets import Budgets
from finality.features.alerts.rules.misses_from_entries import Problems
from finality.features.schedules import checker, input_runs
from finality.features.schedules.hung_runs import HungRuns
from finality.features.schedules.slot_pauses_and_labels import SeriesSlots
from finality.features.series.overview import Overview, Selection
from finality.features.series.retirement_and_excuse_expiry import end_retirements
from finality.features.series.settings_lookup import Registry
from finality.index.find_series import SeriesQuery
from finality.site.contract_changes import ContractChange, ContractHistory
from support.across_runs.dependent_runs import MINUTE, SECOND, run
from support.across_runs.indexed_site import IndexedSite
from support.api.alert_case import AlertCase

HOUR = 60 * MINUTE
DAY = 24 * 60 * MINUTE
MIDNIGHT = 20_000 * DAY


class WatchedSite(IndexedSite):
    """Its clock starts at `MIDNIGHT`."""

    def __init__(self, folder, monkeypatch, contracts, fold=FOLD_VERSION):
        super().__init__(folder / "index", contracts, 1, fold=fold)
        self.kafka, self.names, self.genesis = None, Names(), SimpleNamespace(partitions=1, parameters=Parameters())
        self.case = AlertCase("webhook")
        self._count = 0
        self._version_7_since = 0 if fold >= 7 else NEVER
        self.removed_at = 0  # the time at which alerting considers all contracts removed
        self._stored = []  # the time of each input record
        self.tick(MIDNIGHT)
        sender = SimpleNamespace(send=self.send_events, close=list)
        monkeypatch.setattr(input_runs, "offsets_at", self._offsets_at)
        monkeypatch.setattr(input_runs, "start_offsets", lambda *_: {0: -1 if self._rereads else 0})
        monkeypatch.setattr(checker, "OwnEvents", lambda _: sender)
        self.start_validator()
        self.use_receivers()
        self.restart_schedules()

    def use_receivers(self, **receivers):
        """Kill alerting, and start it again with these further receivers."""
        self.case.receivers |= receivers
        self.case.restart()
        named = {one.name: one for one in self._contracts}
        alerting = self.case.alerting
        self.problems = Problems(
            self.jobs,
            alerting,
            lambda _, name, __: named[name],
            lambda end, at: at - end > 3_600_000,
            clock=self,
            applied=lambda: self._contracts,
            removed_at=lambda tenant, name: self.removed_at,
        )
        self.problems.begin(1)
        self.budgets = Budgets(self.jobs, alerting, self, self.problems.problem, self.wall_ns, self.problems.is_history)

    def restart_schedules(self, rereads=False):
        """The new validator reads no earlier input, unless it `rereads` as much as a real one does."""
        self._rereads = rereads
        series = SeriesSlots(self.jobs, self.registry)
        self.schedules = checker.ScheduleChecker(self, self.case.kept, self, jobs=self.jobs, series=series)
        self._watch()
        self._hung_runs = HungRuns(self.jobs, self, self.schedules, lambda version: None)

    def apply(self, contract):
        """Apply a further contract."""
        self._contracts.append(contract)
        self.parts[0].command(op="contract", document=json.loads(contract.document))
        self._watch()

    def _watch(self):
        changes = {(one.tenant, one.name): [ContractChange(0, one.document)] for one in self._contracts}
        self.schedules.watch(self._contracts, ContractHistory(changes, version_7_since=self._version_7_since))

    def start(self, name, instance="prod", **fields):
        self._count += 1
        (event,) = run(name, 0, self.time, None, **fields)
        event["job"] = f"default/canonical/{instance}/run/{self._count}"
        self.event(event)
        return event

    def end(self, started, phase="SUCCEEDED", **fields):
        self.event(started | {"phase": phase, "at": str(self.time), "end": str(self.time)} | fields)
        self.wait(10 * SECOND)
        return self.jobs.job(started["job"]).run

    def run(self, name, phase="SUCCEEDED", instance="prod", **fields):
        started = self.start(name, instance, **fields)
        self.wait(10 * SECOND)
        return self.end(started, phase, **fields)

    def wait(self, duration):
        self.until(self.time + duration)

    def until(self, time):
        for at in (time - 6 * SECOND, time):
            self.tick(at)
            self.case.now = max(self.case.now, at // 10**6)
            end_retirements(self.jobs, self.registry)
            list(self._hung_runs.check(self._contracts))
            self.schedules.step()
            self.validate(3)
            self.problems.step()

    def sent(self):
        """The cause of each opened alert and the reason for each closed one since the last call."""
        self.budgets.watch(self._contracts)
        self.budgets.step()
        self.case.run(5_000, 1_000)
        self.bodies, self.case.servers["webhook"].bodies = self.case.servers["webhook"].bodies, []
        return [body["data"].get("why", body["data"]["cause"]) for body in self.bodies]

    def series(self, name):
        return series_page(self.overview(), SeriesQuery(name=name), Selection(), 1).series[0]

    @property
    def registry(self):
        return Registry(self.case.kept.notes, self.wall_ns)

    def overview(self):
        return Overview(self.jobs, self.registry, ContractSet.of(self._contracts))

    def missed(self):
        """The series, host and day of each missed slot."""
        rows = [
            self.jobs.job(job).run for job, row in self.latest_entries.items() if row.get("reason") == "NEVER_BEGAN"
        ]
        return [(row.group, *row.labels.values(), (int(row.slot) - MIDNIGHT) // DAY) for row in rows]

    def tick(self, time):
        self.case.now = self.case.now if self.time else time // 10**6
        super().tick(time)

    def reader(self, kind, starts):
        return SimpleNamespace(poll=partial(self._poll, starts), close=list)

    def send_events(self, events):
        for event in events:
            self.event(event)

    def fold(self, partition, kind, value):
        super().fold(partition, kind, value)
        self._stored.append(self.time)

    def _offsets_at(self, settings, topic, partitions, time_ms):
        return {0: bisect_left(self._stored, time_ms * 10**6) if self._rereads else len(self.log)}

    def _poll(self, positions, limit, timeout_s):
        rows = list(enumerate(self.log[positions[0] :], positions[0]))
        positions[0] += len(rows)
        return [Record(0, at, None, value, ((KIND, kind),), self._stored[at] // 10**6) for at, (_, kind, value) in rows]

    def wall_ns(self):
        return self.time

    def close(self):
        super().close()
        self.case.close()
