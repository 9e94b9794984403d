"""The refold's representation of a job, and its serialization as a state item.

The job's evidence and description do not depend on the order of records. Its other state, such as timers and leases,
does depend on it and is kept in plain fields.

A timer is 0 (stopped), negative (a duration that starts at the next tick) or positive (due at that log time).
"""

from __future__ import annotations

import json
from typing import Any

from finality.verify.refold.attempts.collect_reports import keep_reports, needs_reports, reports_of_event
from finality.verify.refold.attempts.run import AttemptedRun
from finality.verify.refold.hashing import canonical
from finality.verify.refold.job_description import Description
from finality.verify.refold.latest_metric_values import OWN_PREFIX, Table
from finality.verify.refold.merge_events import Evidence, Observation, Order
from finality.verify.refold.requirements.contracts import Contract
from finality.verify.refold.requirements.doubted_endings import as_merged
from finality.verify.refold.requirements.schedules import FINISH, finish_at
from finality.verify.refold.restore_evidence import observations_in

EXPIRED = 1
CASCADED = 2
PASSED_GAP = 4
LEASE_LOST = 8
DELETED = 16
MANY = 32
DISPUTED = 64
CLOSED = 128
STALE = 256
RERUN = 512
AWAITING = 1024
CANARY = 2048
ON_TRIAL = 4096
BEYOND_LIMIT = 8192
IMPORTED = 16384
OPEN_IN_GAP = 32768
JUDGES_ATTEMPTS = 65536  # The job was first seen under fold version 5.
OWN_LIMITS = 131072  # Its attempts have been judged under fold version 6.
SEEN_UNDER_7 = 262144  # The job was first seen under fold version 7.
BY_START = 524288  # Each of its unnumbered starts is an attempt.
INCOMPLETE = 1048576  # Retention may have deleted some of its reports.
WAS_SATISFIED = 2097152  # It was restored after a loss from an entry with that outcome.
OWN_DEADLINE = 4194304  # None of its slots counts.
_TIMERS = {"deadline": 0, "settle": 0, "hold": 0, "lease": 0, "command": 0}


class Job:
    """One job. `final` is its outcome entry's index, or 0. `flags` has only the flags that depend on record order."""

    def __init__(self, key: str, contract: Contract) -> None:
        self.key = key
        self.contract = contract
        self.final = 0
        self.flags: set[int] = set()
        self.signature = ""
        self.timers = _TIMERS.copy()
        self.rare = False  # Its state item has the part for rarely used fields.
        self.labels: dict[str, str] = {}
        self.name = self.parent = self.root = ""
        self.held: list[tuple[int, str]] = []
        self.revisions = (0, -1)
        self.holder = ""
        self.budgets: dict[str, int] = {}
        self.command = ""  # the pending request's ID; "-" during a backoff, and "+" after it
        self.breaker = ""
        self.silent_since = 0
        self.evidence_number = 0  # of the validator's evidence
        self.basis = ""  # of the validator's evidence
        self.findings: dict[str, dict[str, str]] = {}
        self.has_findings = False  # Its state item includes these three fields.
        self.requests: list[list[Any]] = []  # the rows of its item `r`
        self.is_v7 = False  # whether it was first seen under fold version 7
        self.is_v4 = False  # whether it was first seen under fold version 4, which adds the next fields
        self.stored = self.due = self.running = 0
        self.slot: int | None = None
        self.restart: str | None = None
        self.tables: tuple[Table, Table] | None = None  # its metrics and labels
        self.is_v5 = False
        self.run: AttemptedRun | None = None  # its reports, once it keeps them
        self._shown_labels: dict[str, tuple[Order, str, bool]] = {}
        seen = Evidence()
        self._facts: tuple[Evidence, Description] | None = (seen, Description((), seen))  # None while it is packed
        self.latest: int | None = None  # the latest event time when it was packed
        self.date: int | None = None  # the same, or else its end, start or creation
        self._stone = b""  # the state item while it is packed

    @property
    def evidence(self) -> Evidence:
        """The evidence derived from the job's observations."""
        return (self._facts or self._unpack())[0]

    def _apply_values(self, seen: Evidence) -> None:
        """Set the job's scheduled start time, metrics and predicate labels, which have their own merge rules under fold
        version 4.
        """
        seen.slot = self.slot
        if self.tables:
            metrics, labels = self.tables
            seen.metrics = metrics.judged(seen, OWN_PREFIX)
            seen.bounded = seen.bounded or metrics.has_overflowed or labels.has_overflowed
            self.show_labels(labels.judged(seen, ""))

    def show_labels(self, labels: dict[str, tuple[Order, str, bool]]) -> None:
        """Set the values of the labels that the contract's predicates use."""
        self._shown_labels = labels
        self.description.judged = {name: row[1] for name, row in labels.items() if not row[2]}

    @property
    def label_values(self) -> dict[str, str | None]:
        """The values of the labels that the contract's predicates use, with None for a contradictory one."""
        return {name: None if row[2] else row[1] for name, row in self._shown_labels.items()}

    @property
    def is_decided(self) -> bool:
        """Whether the job shows an attempt that is overtaken or has exceeded a limit."""
        return self.run is not None and self.run.ruling.is_decided

    @property
    def is_over(self) -> bool:
        """Whether the job has ended or is decided."""
        return self.evidence.ended or self.is_decided

    @property
    def begun(self) -> int | None:
        """The time from which the deadline counts."""
        seen = self.evidence
        if self.restart is not None:
            return int(self.restart) if self.restart else seen.start
        return seen.earliest if self.is_v4 and seen.slot is None else seen.begun

    @property
    def scheduled_end(self) -> int | None:
        """The time by which the job must end according to `finishBy`, or to its scheduled start plus `deadline`, under
        fold version 4.

        None if it is unknown.
        """
        seen = self.evidence
        limit = self.contract.deadline
        if "finishBy" in self.contract.expected:
            return finish_at(seen.metrics[FINISH][1]) or None if FINISH in seen.metrics else None
        return seen.slot + limit if limit and seen.slot is not None and self.restart is None else None

    @property
    def lacks_schedule(self) -> bool:
        """Whether the job cannot be evaluated yet, because the validator has not sent its `finishBy` time or its
        scheduled start time.
        """
        seen = self.evidence
        contract = self.contract
        if not self.is_v4 or "expect" not in contract.spec or (seen.ended and seen.phase not in contract.targets):
            return False
        if "finishBy" in contract.expected:
            row = seen.metrics.get(FINISH)
            return seen.ended and (row is None or bool(row[2]) or finish_at(row[1]) is None)
        if not contract.deadline or seen.slot is not None or self.restart is not None:
            return False
        if seen.earliest is None and contract.spec["expect"].get("reports") == "end":
            return True
        return not seen.ended or (seen.reason != "NEVER_BEGAN" and self.is_late_at(seen.end))

    def is_late_at(self, time: int | None) -> bool:
        """Whether a time is known to be after `deadline` or `finishBy`."""
        limit = self.contract.deadline
        begun = self.begun
        due = begun + limit if limit and begun is not None else self.scheduled_end
        return time is not None and due is not None and time > due

    @property
    def is_marked_history(self) -> bool:
        """Whether the job was flagged as imported history, and had ended or timed out by the time it was stored."""
        if IMPORTED not in self.flags:
            return False
        if self.evidence.ended:
            return (self.evidence.end or 0) <= self.stored
        return self.is_late_at(self.stored) or 0 < self.due <= self.stored

    @property
    def description(self) -> Description:
        """The job's name, series, labels and other descriptive fields."""
        return (self._facts or self._unpack())[1]

    def slot_counts(self, event: dict[str, Any], version: int) -> bool:
        """Return whether the event has a scheduled start time (`slot`) from which the job's deadline counts."""
        if not event["slot"]:
            return False
        is_scheduled = "expect" in self.contract.spec and event["labels"].get("trigger") not in ("manual", "backfill")
        return version < 3 or (is_scheduled and self.flags.isdisjoint((RERUN, OWN_DEADLINE)))

    def observe(self, event: dict[str, Any], version: int, phase_counts: bool = True) -> bool:
        """Merge an event into the job under a fold version.

        Return True if a newer event now determines the phase, or if the conflicting status reports changed. A
        job that keeps reports returns False, and the caller must judge its attempts.
        """
        seen, description = self._facts or self._unpack()
        before = (seen.order, seen.rivals)
        if self.is_v7:
            event = as_merged(self, event)
        if not self.is_v4:
            version = min(version, 3)
        if self.loses_slot(event, version):
            self.slot = None
            description.slot = None
        one = Observation(event, phase_counts, version, not self.is_v4 and self.slot_counts(event, version))
        if self.is_v5 and (self.run is not None or BY_START in self.flags or needs_reports(self, one)):
            self._take_reports(keep_reports(self), event, one)
            return False
        if self.is_v4:
            self._take_values(event, seen, event["metrics"], self._read_labels(event))
        seen.add(one)
        if one.says:
            description.add(one)
        if self.is_v4:
            self._apply_values(seen)
        return before != (seen.order, seen.rivals)

    def loses_slot(self, event: dict[str, Any], version: int) -> bool:
        """Return whether the validator takes the job's slot back with this event."""
        return self.is_v4 and version >= 6 and not event["conditions"].get("finality.fills_slot", True)

    def _take_reports(self, run: AttemptedRun, event: dict[str, Any], one: Observation) -> None:
        seen = self.evidence
        for report in reports_of_event(event, one, self._read_labels(event)):
            run.reports.add(report)
        own = {name: text for name, text in event["metrics"].items() if name.startswith(OWN_PREFIX)}
        self._take_values(event, seen, own, {})
        one.claim = None
        seen.add(one)
        self.description.add(one)
        seen.slot = self.slot
        assert self.tables is not None
        seen.bounded = seen.bounded or run.reports.has_overflowed or self.tables[0].has_overflowed

    def _read_labels(self, event: dict[str, Any]) -> dict[str, str]:
        if not self.contract.needs_labels:
            return {}
        texts = [one.source for one in self.contract.predicates.values() if one.needs_labels]
        return {name: value for name, value in event["labels"].items() for text in texts if name in text}

    def _take_values(
        self, event: dict[str, Any], before: Evidence, metrics: dict[str, str], labels: dict[str, str]
    ) -> None:
        if event["attempt"] > max(1, before.attempts):
            self.running = 0
        if self.slot_counts(event, 4) and (self.slot is None or int(event["slot"]) > self.slot):
            self.slot = int(event["slot"])
            self.rare = True
        if labels or metrics:
            self.tables = self.tables or (Table([]), Table([]))
            self.rare = True
            self.tables[0].take(event, metrics, are_metrics=True, is_split=self.is_v5)
            self.tables[1].take(event, labels, are_metrics=False)

    def move_to(self, contract: Contract, event: dict[str, Any]) -> None:
        """Switch the job to another contract, and re-evaluate whether its deadline counts from its scheduled start
        time.
        """
        known = self.description
        self.contract = contract
        self.flags.discard(CANARY)
        labels = event["labels"] | {name: row[1] for name, row in known.labels.items()}
        counts = self.slot_counts({"labels": labels, "slot": known.slot is not None}, 4)
        self.evidence.slot = self.slot = known.slot if counts else None
        self.rare = self.rare or counts

    def take_findings(self, record: dict[str, Any]) -> None:
        """Store the validator's results from an evidence record, for the cross-run requirements that the job's contract
        has.
        """
        if self._facts is None:
            self._unpack()
        self.evidence_number, self.basis, self.has_findings, self.rare = record["number"], record["basis"], True, True
        self.findings = {item: row for item, row in record["items"].items() if item in self.contract.terms}

    def pack(self) -> None:
        """Keep the evidence and the description only in the state item, because a finished job is rarely read again."""
        if self._facts is None:
            return
        seen = self._facts[0]
        self.date = next((time for time in (seen.latest, seen.end, seen.start, seen.created) if time is not None), None)
        self.latest, self.rare = seen.latest, self.rare or seen.rare
        if self.run is None:  # The evidence of a job with reports follows from a judgement, so it is kept.
            self._stone = self.item()
            self._facts = None

    def continue_from(self, item: bytes) -> None:
        """Load the job's evidence and description from its state item. The caller has set all other fields."""
        self._stone = item
        self._facts = None
        if not self.final:
            self._unpack()

    def _unpack(self) -> tuple[Evidence, Description]:
        row = json.loads(self._stone.partition(b"\0")[2])
        observed = list(observations_in(row, bool(row[15] & DELETED)))
        seen = Evidence(observed)
        seen.bounded = bool(row[15] & MANY)
        seen.latest = int(row[11]) if row[11] else None  # After a loss, the message can have a later time.
        if row[15] & BY_START:
            seen.count_each_start()
        self._stone, self._facts = b"", (seen, Description(observed, seen))
        if self.is_v4:
            self._apply_values(seen)
        return self._facts

    @property
    def was_closed(self) -> bool:
        """Whether the job became final because it was closed, either by an operator or as stale."""
        return CLOSED in self.flags or STALE in self.flags

    @property
    def reruns(self) -> list[str]:
        """The job keys of the reruns that this job's action requests started."""
        return [row[3] for row in self.requests if row[3]]

    @property
    def lacks_report(self) -> bool:
        """Whether an event of the job may be missing: it has not ended, or it succeeded without a start time that its
        contract needs.
        """
        seen = self.evidence
        contract = self.contract
        is_undated = self.is_v4 and (seen.phase, seen.earliest) == ("SUCCEEDED", None)
        return not seen.ended or (is_undated and any((contract.latency, contract.run_time, contract.terms)))

    @property
    def marks(self) -> list[str]:
        """The flags published with the job's outcome or delta, such as `CONFLICT`, `GAP` or `RERUN`."""
        seen = self.evidence
        if not (self.flags or self.breaker or self.findings or seen.rivals or seen.bounded):
            return []
        names = {
            "BREAKER_OPEN": bool(self.breaker),
            "CASCADED": CASCADED in self.flags,
            "CONFLICT": bool(seen.rivals),
            "GAP": PASSED_GAP in self.flags,
            "LEASE_LOST": LEASE_LOST in self.flags,
            "BOUND_MET": seen.bounded,
            "QUARANTINED": DISPUTED in self.flags,
            "CLOSED": CLOSED in self.flags,
            "STALE": STALE in self.flags,
            "RERUN": RERUN in self.flags,
            "AWAITING_EVIDENCE": AWAITING in self.flags,
            "NO_HISTORY": "NO_HISTORY" in [row["verdict"] for row in self.findings.values()],
            "CANARY": CANARY in self.flags,
            "OVERDUE": BEYOND_LIMIT in self.flags and self.due > 0,
            "HISTORY": self.is_marked_history,
            "GAP_IN_REPORTS": (OPEN_IN_GAP in self.flags and self.lacks_report)
            or (INCOMPLETE in self.flags and not seen.ended)
            or (self.is_v4 and "its report may have been lost" in [row["actual"] for row in self.findings.values()]),
        }
        return [name for name, holds in names.items() if holds]

    def item(self) -> bytes:
        """Serialise the job as its state item, the form in which it is hashed and stored."""
        if self._stone:
            return self._stone
        seen = self.evidence
        description = self.description.row()
        flags = sum(self.flags) + DELETED * seen.deleted + MANY * seen.bounded + JUDGES_ATTEMPTS * self.is_v5
        flags += SEEN_UNDER_7 * self.is_v7
        row = [
            self.final,
            self.contract.name,
            self.contract.version,
            _order(seen.order),
            seen.phase,
            seen.reason,
            seen.word,
            [list(claim) for claim in seen.rivals],
            [str(start) for start in seen.starts],
            _time(seen.end),
            _time(seen.created),
            _time(seen.latest),
            str(self.timers["deadline"]),
            str(self.timers["settle"]),
            self.signature,
            flags,
            self._rare_part(seen) if self.rare or seen.rare else None,
            *([str(self.silent_since)] if self.silent_since or description else []),
            *([description] if description else []),
        ]
        if self.is_v4:
            labels = self.tables[1].rows() if self.tables else []
            rest = [self.restart, labels] if labels or self.restart is not None else []
            if self.run is not None:
                rest = [self.restart, labels, self.run.row()]
            timing = [str(self.due), str(self.running)] if self.due or rest else []
            row[17:] = [str(self.silent_since), description, str(self.stored), *timing, *rest]
        return b"j/" + self.key.encode() + b"\0" + canonical(row)

    def _rare_part(self, seen: Evidence) -> list[Any]:
        found = [[item, row["verdict"], row["actual"], row["job"]] for item, row in sorted(self.findings.items())]
        return [
            [[number, _time(start)] for number, start in sorted(seen.numbered.items())],
            self.tables[0].rows()
            if self.tables
            else [[name, _order(row[0]), row[1], int(row[2])] for name, row in sorted(seen.metrics.items())],
            seen.conditions,
            seen.parts,
            [list(pair) for pair in sorted(self.labels.items())],
            self.name,
            self.parent,
            self.root,
            [[str(revision), event] for revision, event in self.held],
            str(self.timers["hold"]),
            [self.revisions[0], str(self.revisions[1])],
            self.holder,
            str(self.timers["lease"]),
            [list(pair) for pair in sorted(self.budgets.items())],
            self.command,
            str(self.timers["command"]),
            self.breaker,
            *([] if seen.slot is None and not self.has_findings else [_time(seen.slot)]),
            *([[self.evidence_number, self.basis, found]] if self.has_findings else []),
        ]


def _time(value: int | None) -> str:
    return "" if value is None else str(value)


def _order(key: tuple[int, int, int]) -> list[Any]:
    return [key[0], key[1], str(key[2])]
