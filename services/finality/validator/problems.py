"""From what the index says to what people are told: which outcomes are alerts, and which end them.

It reads the index from where the notes say that all sites' services have told the log. So nothing is told twice or left
out when this one was away, begins anew, or goes on for another site. A place in the log is its epoch, then its index:
after a forced takeover an index may come again, with another entry.
"""

from __future__ import annotations

import msgspec

from finality.alerting.problem import ENDINGS, Problem
from finality.alerting.service import Alerting
from finality.core.job_key import parse_job_key
from finality.index.read_index import IndexReader, Row
from finality.index.write_index import Said

__all__ = ["Problems", "problem_of", "said_of"]

_INDEX_BITS = 40
_AT_ONCE = 2_000
_said = msgspec.json.Decoder(Said)


class _More(msgspec.Struct):
    """What only people want to know."""

    attempts: int | None = None


_more = msgspec.json.Decoder(_More)


def said_of(row: Row) -> Said:
    """The latest word on a job."""
    return _said.decode(row.entry)


def problem_of(cause: str, row: Row, text: str = "") -> Problem:
    """What is wrong with a job, by its latest entry."""
    said = said_of(row)
    chain = f", chain {row.chain.hex()[:16]}…" if row.chain is not None else ""
    return Problem(
        cause=cause,
        tenant=parse_job_key(said.job).tenant,
        contract=said.contract[0],
        job=said.job,
        owed={name: said.expected.get(name, "") for name in said.delta},
        got={name: said.actual.get(name, "unknown") for name in said.delta},
        since=said.ended or int(said.time or 0),
        attempts=_more.decode(row.entry).attempts,
        proof=f"partition {row.partition}, entry {row.number}{chain}",
        text=text,
    )


class Problems:
    """See the module's head."""

    def __init__(self, jobs: IndexReader, alerting: Alerting) -> None:
        self._jobs = jobs
        self._alerting = alerting
        self._marks: dict[int, int] = {}

    def begin(self, partitions: int) -> None:
        """Take up where the log was told. What it said before anybody was to be told is no news."""
        self._marks = self._alerting.marks()
        newest = self._jobs.newest()
        for partition in range(partitions):
            number, epoch = newest.get(partition, (0, 0))
            if partition not in self._marks:
                self._mark(partition, epoch, number)
            elif self._marks[partition] >> _INDEX_BITS < epoch:
                told = {partition: self._marks[partition] % (1 << _INDEX_BITS)}
                rewound = self._jobs.rewind(self._marks[partition] >> _INDEX_BITS, told)
                self._marks[partition] = epoch << _INDEX_BITS | rewound[partition]

    def step(self) -> int:
        """Tell what is new; how many jobs that were."""
        numbers = {partition: mark % (1 << _INDEX_BITS) for partition, mark in self._marks.items()}
        rows = self._jobs.since(numbers, _AT_ONCE)
        for row in rows:
            self._tell(row)
            known = self._marks[row.partition] >> _INDEX_BITS
            self._mark(row.partition, max(row.epoch or 0, known), row.number)
        return len(rows)

    def _tell(self, row: Row) -> None:
        said = said_of(row)
        if not said.outcome:
            return
        if said.kind == "amendment":
            for cause in ENDINGS:
                if cause != said.outcome:
                    self._alerting.mended(cause, said.job)
        if said.outcome in ENDINGS:
            self._alerting.broken(problem_of(said.outcome, row))
        elif said.outcome == "SATISFIED":
            self._alerting.met(parse_job_key(said.job).tenant, said.contract[0], said.ended or 0)

    def _mark(self, partition: int, epoch: int, number: int) -> None:
        self._marks[partition] = epoch << _INDEX_BITS | number
        self._alerting.mark(partition, self._marks[partition])
