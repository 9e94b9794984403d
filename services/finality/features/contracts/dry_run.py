"""A dry run: evaluates contracts on recorded data with the real fold, without a broker.

Time comes from the events. At the end of the recording, all settle times expire, so that every ended run has an
outcome. Open jobs stay open, because the recording may have ended before they did. A contract with `expect` also gets a
job for each run that the recording shows to be missed.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import msgspec

from finality.core.contracts.contract import Contract
from finality.core.event import MAX_TIME, Event, encode_event
from finality.core.hashing import encode
from finality.core.job_key import parse_job_key
from finality.core.jobs.describing.entry_fields import NAMING, names_of
from finality.core.jobs.fold import EmittedEntry, Fold
from finality.core.log.genesis import FOLD_VERSION, Genesis, Parameters, Voters
from finality.core.plurals import counted
from finality.core.records import COMMAND, EVENT, EVIDENCE
from finality.features.across_runs.dry_run_terms import RecordedTerms
from finality.features.contracts.near_misses import near_misses
from finality.features.contracts.recorded_successors import RecordedSuccessors
from finality.features.contracts.shortcuts import Shortcuts
from finality.features.schedules.dry_run_schedules import RecordedSchedules
from finality.index.runs import StoredRun
from finality.sources.files import FileRecords, lacks_times
from finality.sources.unordered_endings import UnorderedEndings

OPEN = "OPEN"
_SAYS = ("delta", "outcome", "amendment")
_CLOCK_SKEW_NS = 60 * 10**9
_NAMES = 100
_SHOW_EVERY = 1_000


class Rehearsal:
    """A dry run of some contracts.

    `said` has the latest entry of every job. `rejected` counts the events that the fold rejected. A run with
    a time that its source left out cannot satisfy a contract that depends on times, so its result is UNPROVEN.
    """

    def __init__(self, contracts: Sequence[Contract], shortcuts: Shortcuts | None = None) -> None:
        self._shortcuts = shortcuts
        parameters = Parameters(log_time="events", memory=str(2**62))
        voters = (Voters(1, "here", ("r1",)),)
        self._fold = Fold(Genesis(1, "0", "rehearsal", parameters, 1, "here", voters, FOLD_VERSION))
        self._position = 1
        self._last_date = 0
        self._now = time.time_ns()
        self._recorded_until = 0
        self._contracts = contracts
        self.schedules = RecordedSchedules(contracts)
        self.terms = RecordedTerms(contracts)
        self._successors = RecordedSuccessors(contracts)
        self._of_runs: dict[str, dict[str, Any]] = {}  # what their runs decide for the jobs that have successors
        self._not_due: list[Event] = []  # Their jobs wait for a later time, so their deadlines must not start yet.
        self._endings = UnorderedEndings()
        self._lacking_times: set[str] = set()
        self._timed = {
            (one.tenant, one.name)
            for one in contracts
            if one.deadline or one.expect or one.run_time or one.latency or one.terms
        }
        self.said: dict[str, dict[str, Any]] = {}
        self.rejected = 0
        for number, contract in enumerate(contracts, 1):
            command = {"document": msgspec.Raw(contract.document), "epoch": 1, "number": number, "op": "contract"}
            self._step(COMMAND, msgspec.json.encode(command))

    def read(self, records: FileRecords, shown: Callable[[int, str], None]) -> None:
        """Process all records, then give the ended runs their outcomes.

        `shown` is called periodically with the progress.
        """
        records.map_for(self._contracts)
        for _, mapped in records:
            if mapped.unknown and lacks_times(mapped):
                self._lacking_times.update(event.job for event in mapped.events)
            for event in mapped.events:
                self.fold(event)
                self._endings.take(event)
            if records.total % _SHOW_EVERY == 0:
                shown(records.total, f"{counted(records.total, 'record')}, {counted(len(self.said), 'job')}")
        for event in self._endings.ties():
            self._step(EVENT, encode_event(event))
        self.finish()

    def warnings(self) -> list[str]:
        """Return warnings about results that may surprise the contracts' author. Call this after `read`."""
        tenants = sorted({job.partition("/")[0] for job in self.said})
        elsewhere = [
            f"{contract.name} is for tenant {contract.tenant}, but these jobs belong to {', '.join(tenants)}"
            for contract in self._contracts
            if tenants and contract.tenant not in tenants
        ]
        unselected = (said for said in self.said.values() if not said["contract"][1])
        untimed = [
            f"{name}: its time limits and schedule could not be checked for {counted(count, 'run')} with unknown "
            "times; name the zone with --zone, or export the times in UTC"
            for name, count in self.untimed().items()
        ]
        return [*elsewhere, *untimed, *near_misses(self._contracts, unselected), *self._endings.warnings()]

    def untimed(self) -> Counter[str]:
        """Count, by contract, the runs that lack a time although their contract depends on times."""
        return Counter(self.said[job]["contract"][0] for job in self.said if self._is_untimed(job))

    def _is_untimed(self, job: str) -> bool:
        return job in self._lacking_times and (job.partition("/")[0], self.said[job]["contract"][0]) in self._timed

    def fold(self, event: Event) -> None:
        """Fold one event. `finish` adds what the validator would send."""
        if date := event.at or event.end or event.start:
            self._last_date = int(date)
            if self._recorded_until < self._last_date <= self._now:  # A date in the future comes from a wrong clock.
                self._recorded_until = self._last_date
        if not (event.at or event.end) and (event.metrics or event.labels):  # Ingest orders such values by arrival.
            arrival = max(self._last_date, self._fold.state.log_time) + self._position
            event = msgspec.structs.replace(event, stored=str(min(arrival, MAX_TIME)))
        value = encode_event(event)
        self.schedules.take(event, value)
        if event.phase == "PENDING" and event.at and int(event.created or 0) > int(event.at) + _CLOCK_SKEW_NS:
            self._not_due.append(event)
        else:
            self._fold_event(event, value)

    def _fold_event(self, event: Event, value: bytes) -> None:
        self._step(EVENT, value)
        if event.job in self.said:
            self._successors.take(event)

    def finish(self, working: Callable[[], None] = lambda: None) -> None:
        """Decide the remaining outcomes after the last event. `working` is called often, and may raise to cancel."""
        for added in self.schedules.events():
            working()
            if not (self._shortcuts and self._shortcuts.is_needless(added, self.said.get(added["job"], {}))):
                self._step(EVENT, msgspec.json.encode(added))
        self._take(self._fold.let_end(self._recorded_until))
        for event in self._not_due:
            self._fold_event(event, encode_event(event))
        for record in self.terms.evidence():
            working()
            self._step(EVIDENCE, encode(record))
        self._of_runs = self._successors.results(self.said)

    def _step(self, kind: bytes, value: bytes) -> None:
        self._position += 1
        self._take(self._fold.step(self._position, kind, None, value, ()))

    def _take(self, entries: Iterable[EmittedEntry]) -> None:
        for entry in entries:
            if entry.kind in _SAYS:
                document = msgspec.json.decode(entry.entry)
                self.said[document["job"]] = document
                self.terms.take(document)
            elif entry.kind == "rejected":
                self.rejected += 1

    def results(self) -> list[dict[str, Any]]:
        """Return every job that a contract selects, sorted by key, with its expected and actual values and
        its outcome.
        """
        # The built-in contract has no version.
        return [self.result_of(job) for job, said in sorted(self.said.items()) if said["contract"][1]]

    def result_of(self, job: str) -> dict[str, Any]:
        """One row of `results`, for any job in `said`. Each job of a run has that run's outcome."""
        said = self.said[job] | self._of_runs.get(job, {})
        if said.get("outcome") == "SATISFIED" and self._is_untimed(job):
            said = said | {"outcome": "UNPROVEN", "reason": "TIME_UNKNOWN"}
        return {
            "job": job,
            "contract": said["contract"][0],
            "tenant": job.partition("/")[0],
            "outcome": self._outcome_of(said),
            "phase": said.get("phase", ""),
            "reason": said.get("reason", ""),
            "expected": said["expected"],
            "actual": said["actual"],
            "delta": said["delta"],
            "marks": list(said.get("marks", ())),
            **self._names_of(job),
            **({"counted_as": said["counted_as"]} if "counted_as" in said else {}),
        }

    def runs(self) -> list[StoredRun]:
        """Return each run once, as the job index would list it."""
        joined = self._successors.joined
        runs = (joined.get(job) or msgspec.convert(entry, StoredRun) for job, entry in self.said.items())
        return [run for run in runs if not run.counted_as]

    def names(self) -> list[dict[str, Any]]:
        """The source, kind, series and name of the recorded jobs, with their numbers, the most frequent first."""
        found: Counter[tuple[str, ...]] = Counter()
        for job, said in self.said.items():
            key = parse_job_key(job)
            found[key.source, key.kind, said.get("series", ""), said.get("name", "")] += 1
        fields = ("source", "kind", "series", "name")
        return [{**dict(zip(fields, row, strict=True)), "jobs": count} for row, count in found.most_common(_NAMES)]

    def _outcome_of(self, said: dict[str, Any]) -> str:
        """Return a job's outcome. As on a live site, it is open if its follow-up run could still come."""
        outcome = str(said.get("outcome") or OPEN)
        return OPEN if outcome == "UNPROVEN" and said["job"] in self.terms.pending else outcome

    def _names_of(self, key: str) -> dict[str, str]:
        state = self._fold.state
        job = state.jobs.get(key) or state.revive(key)
        return names_of(job) if job is not None else {name: self.said[key].get(name, "") for name in NAMING}

    @staticmethod
    def count(results: Sequence[dict[str, Any]]) -> dict[str, int]:
        """Count the runs by outcome."""
        return dict(sorted(Counter(str(row["outcome"]) for row in results if "counted_as" not in row).items()))
