"""The refold's fold of one partition, which turns accepted records into entries.

All timers are in one heap, and a row is stale if the job's own timer differs. Each digest examines every item
except the finished jobs that no record has used since the last one.
"""

from __future__ import annotations

import heapq
from collections.abc import Iterator
from hashlib import sha256
from typing import Any

from finality.verify.refold.commands import Control
from finality.verify.refold.convert_jobs import CONVERTING_VERSION, converted, store_earlier_requests
from finality.verify.refold.event_packs import Headers, events_of
from finality.verify.refold.evict_old_jobs import AHEAD, Ageing, date_of_event, source_of
from finality.verify.refold.finished_jobs import IN_MEMORY, FinishedJobs, Space
from finality.verify.refold.hashing import ItemSum, canonical
from finality.verify.refold.job_description import fitted
from finality.verify.refold.job_lifecycle import JobLifecycle
from finality.verify.refold.job_state import CLOSED, DISPUTED, STALE, Job
from finality.verify.refold.lost_reports import LostReports
from finality.verify.refold.missing_reports import Silence
from finality.verify.refold.parse_events import Refused, cause_of, read_event
from finality.verify.refold.requirements.contracts import Contract, built_in
from finality.verify.refold.requirements.end_child_jobs import end_children
from finality.verify.refold.requirements.select_contract import Catalog
from finality.verify.refold.reruns import ask_for_rerun, repair
from finality.verify.refold.restore_job import job_of_item
from finality.verify.refold.source_headers import PLACE, senders_of
from finality.verify.refold.time_limits import deduct_pause

HOUR = 3600 * 10**9
KINDS = ("rejected", "control", "delta", "command", "outcome", "amendment", "digest", "beyond-memory")
# Timers with equal times fire in this order.
TIMERS = ("deadline", "settle", "hold", "lease", "command", "cascade", "attempt")


class Folding:
    """The state of a partition and the records that change it.

    `digested` has the items at the last digest by their key, except the finished jobs. `changes` has the items that
    this digest found changed, with None for a removed one.
    """

    def __init__(self, genesis: dict[str, Any], space: Space = IN_MEMORY) -> None:
        parameters = genesis["parameters"]
        self.ticks = parameters["log_time"] == "ticks"
        self.digest_every: int = parameters["digest_every"]
        self.hold_max: int = parameters["hold_max"]
        self.hold_for = int(parameters["hold_for"])
        self.max_finished: int = parameters["max_finished"]
        self.memory = int(parameters["memory"])
        self.settle = int(parameters["settle"])
        self.partitions: int = genesis["partitions"]
        self.position = 1
        self.index = 0
        self.log_time = int(genesis["log_time"])
        self.ahead = 0
        self.open_jobs: dict[str, Job] = {}
        self._total = ItemSum()
        self.finished = FinishedJobs(space.new_mapping(), self._total, self.job_of_item)
        self.marks: dict[tuple[str, int], tuple[int, int]] = {}
        self.source_times: dict[str, int] = {}  # from version 3 on: the last use
        self.horizons: dict[str, int] = {}
        self.breakers: dict[str, tuple[int, int]] = {}
        self.cascades: dict[str, int] = {}
        self.watches: dict[str, tuple[int, int]] = {}  # the rows of the items `w`
        self.requesters: dict[str, str] = {}
        self.control = Control(genesis)
        self.life = JobLifecycle(self)
        self.ageing = Ageing(self)
        self.silence = Silence()
        self.loss = LostReports()
        self._heap: list[tuple[int, str, int]] = []
        self._waiting: set[str] = set()
        self._said: list[tuple[int, dict[str, Any], Job | None]] = []
        self._fresh: list[Job] = []  # finished or amended in this step
        self._defaults: dict[str, Contract] = {}
        self._catalogs: dict[str, Catalog] = {}  # by tenant, since the last command
        self.digested: dict[str, bytes] = {}
        self.changes: dict[str, bytes | None] = {}
        self.repeats = 0  # duplicate source records

    # -- interface for the job rules ----------------------------------------------------------

    @property
    def epoch(self) -> int:
        """The epoch in force."""
        return self.control.epoch

    @property
    def fold_version(self) -> int:
        """The fold version in force."""
        return self.control.fold_version

    def became_final_earlier(self, job: Job) -> bool:
        """Whether a finished job became final before the switch to version 3."""
        return self.ageing.switch is not None and 0 < job.final <= self.ageing.switch[0]

    def is_long_ago(self, time: int) -> bool:
        """Whether a run that settled at this time counts as imported."""
        milestones = self.ageing.milestones
        is_before_gap = len(milestones) < 2 or time < milestones[-2][1]
        return self.fold_version >= 3 and self.ticks and time + HOUR < self.log_time and is_before_gap

    def say(self, kind: str, entry: dict[str, Any], job: Job | None) -> None:
        """Emit one entry in the current step."""
        self._said.append((KINDS.index(kind), entry, job))
        if kind in ("outcome", "amendment") and job is not None:
            self._fresh.append(job)

    def start(self, key: str, what: str, length: int) -> int:
        """Start a timer at the next tick or, in events mode, immediately. Return the timer's value."""
        if self.ticks:
            self._waiting.add(key)
            return -length
        heapq.heappush(self._heap, (self.log_time + length, key, TIMERS.index(what)))
        return self.log_time + length

    def alarm(self, key: str, what: str, due: int) -> int:
        """Set a timer to an absolute time, which may be in the past but is at least 1. Return that time."""
        heapq.heappush(self._heap, (max(1, due), key, TIMERS.index(what)))
        return max(1, due)

    def contract_of(self, tenant: str, name: str) -> Contract | None:
        """Newest version of a contract."""
        return self.control.newest.get((tenant, name))

    def contracts_of(self, tenant: str) -> Catalog:
        """Newest versions of all contracts of a tenant."""
        if tenant not in self._catalogs:
            own = (one for (owner, _), one in self.control.newest.items() if owner == tenant)
            self._catalogs[tenant] = Catalog(own, self.control.names.get(tenant))
        return self._catalogs[tenant]

    def rollout_of(self, contract: Contract) -> tuple[Contract, int] | None:
        """Return (new contract version, percentage) if a rollout of this contract is running, and otherwise None."""
        row = self.control.rollouts.get((contract.tenant, contract.name)) if contract.version else None
        return None if row is None else (self.control.versions[contract.tenant, contract.name, row[0]], row[1])

    def default_of(self, tenant: str) -> Contract:
        """The built-in contract."""
        if tenant not in self._defaults:
            self._defaults[tenant] = built_in(tenant, self.settle)
        return self._defaults[tenant]

    def job_of_item(self, item: bytes) -> Job:
        """Load a job from its state item."""
        return job_of_item(lambda *name: self.control.versions.get(name) or self.default_of(name[0]), item)

    # -- records ------------------------------------------------------------------------------

    def fold(self, position: int, kind: bytes, value: bytes, headers: Headers) -> list[bytes]:
        """Fold the accepted record at `position`, and return its entries."""
        self.position = position
        hour = self.log_time // HOUR
        if kind == b"pack" and self.fold_version > 1:
            return self._pack_of_events(value, headers)
        if kind == b"event":
            if self._is_new(headers):
                self._event(value)
                self._attribute(senders_of(headers, 1)[0])
        elif kind == b"rejected":
            if self._is_new(headers):
                self._reject(value, cause_of(headers))
        elif kind == b"tick":
            self._tick(value)
        elif kind == b"command":
            self._command(value)
        elif kind == b"evidence" and self.fold_version >= 3 and not self.life.evidence(value):
            self._reject(value, "BAD_EVIDENCE")
        struck = kind == b"tick" and self.log_time // HOUR > hour
        struck = struck or (kind == b"checkpoint" and self.fold_version >= 3)
        if struck or position % self.digest_every == 0:
            self.say("digest", {"kind": "digest", "position": position}, None)
        return self._entries()

    def _command(self, value: bytes) -> None:
        before = self.fold_version
        for entry in self.control.fold(value, self.marks):
            found: dict[str, Any] = {}
            if entry["op"] == "quarantine":
                found["error"] = self.life.set_aside(entry.get("job", ""))
            elif entry["op"] == "release":
                found["error"] = self.life.take_back(entry.get("job", ""))
            elif "close" in entry:
                found["closed"] = sum(self._close(key) for key in entry.pop("close"))
            elif "scope" in entry:
                self.loss.begin(entry.pop("scope"), self.open_jobs.values(), self.log_time)
            elif "rerun" in entry:
                found = ask_for_rerun(self.life, *entry.pop("rerun"))
            self.say("control", entry | {name: item for name, item in found.items() if item}, None)
        self._catalogs.clear()
        if before < 3 <= self.fold_version:
            self.ageing.begin()
        if before < CONVERTING_VERSION <= self.fold_version:
            self.convert_jobs()

    def convert_jobs(self) -> None:
        """Give every job the form that it has if it was first seen under fold version 5 or later."""
        fired = set()  # As in a restored state, a deadline in the past counts as having fired.
        for key, job in list(self.open_jobs.items()):
            if not job.is_v5:
                self.open_jobs[key] = self.job_of_item(converted(job.item()))
                self.open_jobs[key].requests = job.requests
                store_earlier_requests(self.open_jobs[key], self.log_time - self.ahead)
                if job.timers["deadline"] <= self.log_time:
                    fired.add((job.timers["deadline"], key, TIMERS.index("deadline")))
        self._heap = sorted(timer for timer in self._heap if timer not in fired)
        self.finished.store()
        for key in self.finished.stored:
            self.finished.replace(key, converted(self.finished.stored_item(key) or b""))

    def _close(self, key: str) -> bool:
        job = self.open_jobs.get(key)
        if job is None or job.evidence.ended or job.held or DISPUTED in job.flags:
            return False
        self.life.close(job, CLOSED)
        return True

    def _pack_of_events(self, value: bytes, headers: Headers) -> list[bytes]:
        """Fold each event of a pack (a multi-event input record) in order, and return their entries, followed by a
        state digest if one is due.
        """
        before = self.index
        made = []
        events = events_of(value, headers)
        if events is None:
            self._reject(value, "BAD_PACK")
        for (line, mark), sender in zip(events or (), senders_of(headers, len(events or ())), strict=True):
            if self._is_new([("fn-src", mark)]):
                self._event(line)
                self._attribute(sender)
            made += self._entries()
        made += self._entries()
        passed = before // self.digest_every != self.index // self.digest_every
        if passed or self.position % self.digest_every == 0:
            self.say("digest", {"kind": "digest", "position": self.position}, None)
        return made + self._entries()

    def _attribute(self, sender: dict[str, str]) -> None:
        for rank, entry, _ in self._said if sender and self.fold_version >= 4 else ():
            entry.update(sender if KINDS[rank] == "amendment" else {})

    def _is_new(self, headers: Headers) -> bool:
        for name, content in headers:
            if name == "fn-src":
                match = PLACE.fullmatch(content or b"")
                if match is None:
                    return False
                place = (match[1].decode(), int(match[2]))
                at = (int(match[3]), int(match[4]))
                known = self.marks.get(place, (-1, -1))
                before = (int(match[5]), int(match[6])) if match[5] else (-1, -1)
                if at <= known:
                    self.repeats += 1
                    return False
                if before > known:
                    return False
                self.marks[place] = at
                return True
        return True

    def _event(self, value: bytes) -> None:
        try:
            event = read_event(value, self.fold_version)
            if event["slot"] and self.fold_version < 2:
                raise Refused("BAD_EVENT")
        except Refused as refusal:
            self._reject(value, str(refusal))
            return
        at = int(event["at"]) if event["at"] else None
        if event["ends_children"]:
            end_children(self, self.life, event)
            return
        if event["repairs"]:
            self._fresh += filter(None, [repair(self.life, event)])
            return
        real = None
        if at is not None and self.fold_version < 3:
            if not self.ticks and at > self.log_time:
                self._advance(at)
            source = source_of(event["job"])
            counted = min(at, self.log_time + AHEAD) if self.ticks else at
            self.source_times[source] = max(counted, self.source_times.get(source, counted))
        elif at is not None and not self.ticks and self._stays_ahead(event["job"], at):
            real = self.log_time
            self._run_ahead(event["job"], at)
        self._to_job(event, at, value)
        if real is not None:
            self.log_time = real
            self.ahead = 0

    def _stays_ahead(self, key: str, at: int) -> bool:
        """Advance log time for an event in events mode (fold version 3).

        Return True if `at` is still far ahead of log time, because no other job has confirmed it.
        """
        lead = self.ageing.lead
        if at - self.log_time > AHEAD and lead is not None and lead[0] != key:
            self._advance(min(lead[1], at))
        if at - self.log_time > AHEAD:
            self.ageing.lead = (key, at)
            return True
        self.ageing.lead = None
        if at > self.log_time:
            self._advance(at)
        return False

    def _run_ahead(self, key: str, at: int) -> None:
        real, self.log_time, self.ahead = self.log_time, at, at - self.log_time
        timers = self.open_jobs[key].timers if key in self.open_jobs else {}
        for due, kind in sorted((due, TIMERS.index(what)) for what, due in timers.items() if max(real, 0) < due <= at):
            if key in self.open_jobs and self.open_jobs[key].timers[TIMERS[kind]] == due:
                self.life.due(self.open_jobs[key], TIMERS[kind])

    def _is_forgotten(self, event: dict[str, Any], at: int | None) -> bool:
        horizon = self.horizons.get(source_of(event["job"]))
        date = at if self.fold_version < 3 else date_of_event(event)
        return horizon is not None and (self.fold_version < 3 if date is None else date <= horizon)

    def _is_at_limit(self, tenant: str) -> bool:
        if tenant not in self.control.limits:
            return False
        count = sum(key.split("/")[0] == tenant for key in self.open_jobs)
        return count * self.partitions >= self.control.limits[tenant]

    def _to_job(self, event: dict[str, Any], at: int | None, value: bytes) -> None:
        key = event["job"]
        code = ""
        if key in self.open_jobs:
            code = self.life.next(self.open_jobs[key], event)
        elif key in self.finished:
            job = self.finished[key]
            self._fresh.append(job)
            self.life.late(job, event)
        elif self._is_forgotten(event, at):
            entry = {"horizon": str(self.horizons[source_of(key)]), "job": key, "kind": "beyond-memory"}
            self.say("beyond-memory", {**entry, **self._what(value)}, None)
        elif self._is_at_limit(key.split("/")[0]):
            code = "TENANT_LIMIT"
        else:
            code = self.life.first(event)
        if code:
            self._reject(value, code, key)

    def _tick(self, value: bytes) -> None:
        if self.ticks and (at := self.silence.tick(value, self.fold_version, self.log_time)) is not None:
            self.loss.tick(at)
            self._advance(at)

    def _advance(self, log_time: int) -> None:
        before, self.log_time = self.log_time, log_time
        waiting, self._waiting = self._waiting, set()
        for key in waiting:
            if self.cascades.get(key, 0) < 0:
                self.cascades[key] = self._arm(key, "cascade", self.cascades[key])
            if key in self.watches and self.watches[key][1] < 0:
                self.watches[key] = (self.watches[key][0], self._arm(key, "attempt", self.watches[key][1]))
            if key in self.open_jobs:
                deduct_pause(self.open_jobs[key], before, log_time)
                timers = self.open_jobs[key].timers
                for what, value in timers.items():
                    if value < 0:
                        timers[what] = self._arm(key, what, value)
        while self._heap and self._heap[0][0] <= log_time:
            due, key, kind = heapq.heappop(self._heap)
            what = TIMERS[kind]
            if not self._is_running(due, key, what):
                continue
            if what == "cascade":
                self.life.cascade(key)
            elif what == "attempt":
                self._attempt_due(key)
            else:
                self.life.due(self.open_jobs[key], what)
        if self.fold_version >= 3:
            for job in self.ageing.advanced():
                self.life.close(job, STALE)

    def _is_running(self, due: int, key: str, what: str) -> bool:
        """Whether a timer in the heap has been neither stopped nor set to another time."""
        if what == "cascade":
            return self.cascades.get(key) == due
        if what == "attempt":
            return key in self.watches and self.watches[key][1] == due
        return key in self.open_jobs and self.open_jobs[key].timers[what] == due

    def _drop_stopped_timers(self) -> None:
        """Keep the heap small. Otherwise every finished job would stay in it until its deadline."""
        self._heap = [(due, key, kind) for due, key, kind in self._heap if self._is_running(due, key, TIMERS[kind])]
        heapq.heapify(self._heap)

    def _attempt_due(self, key: str) -> None:
        if key in self.open_jobs:
            self.life.attempt_due(self.open_jobs[key])
        else:
            self._fresh.append(self.finished[key])
            self.life.attempt_due(self.finished[key])

    def _arm(self, key: str, what: str, value: int) -> int:
        heapq.heappush(self._heap, (self.log_time - value, key, TIMERS.index(what)))
        return self.log_time - value

    def _reject(self, value: bytes, code: str, job: str = "") -> None:
        entry = {"code": code, "kind": "rejected", **self._what(value)}
        self.say("rejected", {**entry, "job": job} if job else entry, None)

    def _what(self, value: bytes) -> dict[str, Any]:
        return {"length": len(value), "position": self.position, "sha256": sha256(value).hexdigest()}

    # -- entries ------------------------------------------------------------------------------

    def _entries(self) -> list[bytes]:
        said, self._said = self._said, []
        if len(said) > 1:
            said.sort(key=lambda row: row[0])
        made: list[bytes] = []
        for place, (rank, entry, job) in enumerate(said):
            if KINDS[rank] == "outcome" and job is not None:
                job.final = self.index + place + 1
            elif KINDS[rank] == "amendment" and job is not None:
                entry = {**entry, "amends": job.final}
            elif KINDS[rank] == "digest":
                self._pack()
                digest, count = self.digest(evicts=True)
                entry = {**entry, "digest": digest, "items": count}
            if self.control.names and KINDS[rank] in ("delta", "outcome", "amendment"):
                names = self.control.names.get(entry["job"].partition("/")[0])
                entry = names.in_entry(entry) if names else entry
            made.append(fitted(entry) if job is not None and self.fold_version >= 3 else canonical(entry))
        self._pack()
        self.index += len(made)
        return made

    def _pack(self) -> None:
        for job in self._fresh:
            job.pack()
        self._fresh = []

    # -- state --------------------------------------------------------------------------------

    def digest(self, evicts: bool = False) -> tuple[str, int]:
        """Return the digest over the state's items, and their number. With `evicts`, old jobs are removed first."""
        changes: dict[str, bytes | None] = dict(self.finished.store())
        for key in self.ageing.forget() if evicts else ():
            changes["j/" + key] = None
            self.watches.pop(key, None)
            for request in self.finished.remove(key):
                self.requesters.pop(request[0], None)
        before = self.digested
        self.digested = {item.partition(b"\0")[0].decode(): item for item in self._items_except_finished_jobs()}
        for key in before | self.digested:
            if before.get(key) != self.digested.get(key):
                self._total.change(before.get(key), self.digested.get(key))
                changes.setdefault(key, self.digested.get(key))  # A job that has finished is there already.
        self.changes = changes
        self._drop_stopped_timers()
        return self._total.digest()

    def items(self) -> Iterator[bytes]:
        """Yield every item of the state."""
        yield from self._items_except_finished_jobs()
        yield from self.finished.items()

    def _items_except_finished_jobs(self) -> list[bytes]:
        cascades = [[root, str(timer)] for root, timer in sorted(self.cascades.items())]
        found = [b"h\0" + canonical([self.position, str(self.log_time), *self.control.header(), cascades])]
        found += self.control.items()
        if self.silence.row():
            found.append(_item("g", self.silence.row()))
        if self.silence.polled:
            found.append(_item("p", sorted(map(list, self.silence.polled.items()))))
        if self.loss.row():
            found.append(_item("x", self.loss.row()))
        if any(self.ageing.row()):
            found.append(_item("t", self.ageing.row()))
        found += [_item(f"m/{topic}/{partition}", [str(at[0]), at[1]]) for (topic, partition), at in self.marks.items()]
        for source in {*self.source_times, *self.horizons}:
            times = [self.source_times.get(source), self.horizons.get(source)]
            found.append(_item("s/" + source, ["" if time is None else str(time) for time in times]))
        found += [_item(key, [failures, str(until)]) for key, (failures, until) in self.breakers.items()]
        found += [_item("w/" + key, [str(due), str(timer)]) for key, (due, timer) in self.watches.items()]
        found += [_item("r/" + key, rows) for key, rows in self.finished.requests().items()]
        found += [_item("r/" + job.key, job.requests) for job in self.open_jobs.values() if job.requests]
        return found + [job.item() for job in self.open_jobs.values()]


def _item(key: str, value: list[Any]) -> bytes:
    return key.encode() + b"\0" + canonical(value)
