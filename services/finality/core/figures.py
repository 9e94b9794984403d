"""Numbers by which a running service shows how it does: what a worker says, and what each number means.

A worker has `figures()`, which another thread calls while the loop goes on: it only reads, and what it reads may be a
step old. Names follow Prometheus: base units, `_total` for what only grows. No label holds the name of a job.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple

__all__ = ["FIGURES", "Figure", "Meaning", "Spread", "by_label"]


class Figure(NamedTuple):
    """One number. labels: values in the order of its meaning's labels."""

    name: str
    value: float | Spread
    labels: tuple[str, ...] = ()


class Meaning(NamedTuple):
    """What a number is. gauge: how it stands; counter: since the process began; histogram: how it is spread."""

    kind: Literal["gauge", "counter", "histogram"]
    text: str
    labels: tuple[str, ...] = ()


class Spread:
    """How often a duration lay under each bound. bounds: in seconds. counts: one more than bounds, not summed up."""

    __slots__ = ("bounds", "counts", "sum")

    def __init__(self, bounds: Sequence[float] = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 60)) -> None:
        self.bounds = tuple(bounds)
        self.counts = [0] * (len(self.bounds) + 1)
        self.sum = 0.0

    def add(self, seconds: float) -> None:
        """Count one duration."""
        self.counts[bisect_left(self.bounds, seconds)] += 1
        self.sum += seconds

    def add_since(self, timestamp: int, wall_ns: int) -> None:
        """Count the time since a record was appended (ms, -1 = unknown: not counted)."""
        if timestamp > 0:
            self.add(max(wall_ns / 1e9 - timestamp / 1e3, 0.0))


def by_label(name: str, counts: Mapping[str, int]) -> list[Figure]:
    """A figure for each key. The mapping is copied in one go: its owner may add a key at any time."""
    return [Figure(name, count, (key,)) for key, count in sorted(dict(counts).items())]


_PARTITION = ("partition",)
FIGURES: Mapping[str, Meaning] = {
    # every service
    "finality_ready": Meaning("gauge", "1 while the service does its work, 0 while it starts or waits"),
    "finality_last_step_timestamp_seconds": Meaning("gauge", "When its loop last ended a step"),
    "finality_hindered": Meaning("gauge", "1 for each state that keeps the service from working", ("state",)),
    "finality_client_errors_total": Meaning("counter", "Errors that the Kafka client reported", ("error",)),
    # finality serve
    "finality_site_role": Meaning("gauge", "1 for the current role of the site, 0 for the other roles", ("role",)),
    # reconciler, standby
    "finality_input_position": Meaning("gauge", "Input records accepted", _PARTITION),
    "finality_input_lag_records": Meaning("gauge", "Input records not yet read", _PARTITION),
    "finality_log_lag_records": Meaning("gauge", "Records of the certified log not yet read", _PARTITION),
    "finality_folded_entries": Meaning("gauge", "Entries that this replica computed", _PARTITION),
    "finality_certified_entries": Meaning("gauge", "Entries that a quorum certified and the log holds", _PARTITION),
    "finality_waiting_seconds": Meaning("gauge", "For how long entries wait and none is certified", _PARTITION),
    "finality_fold_seconds": Meaning("histogram", "From the append of an input record to its fold"),
    "finality_quorum_seconds": Meaning("histogram", "From the first proposal of a block to its quorum, at the leader"),
    "finality_leads": Meaning("gauge", "1 where this replica leads", _PARTITION),
    "finality_quarantined": Meaning("gauge", "1 where this replica computed other than the quorum", _PARTITION),
    "finality_voters_alive": Meaning("gauge", "Voters whose clock moves", _PARTITION),
    "finality_voters_needed": Meaning("gauge", "Voters that make a quorum", _PARTITION),
    "finality_jobs_open": Meaning("gauge", "Jobs without an outcome", _PARTITION),
    "finality_jobs_remembered": Meaning("gauge", "Jobs with an outcome that may still be amended", _PARTITION),
    "finality_alerts": Meaning("gauge", "Open alerts that this replica tells", ("alert",)),
    "finality_blocks_written_total": Meaning("counter", "Blocks and elections that this replica wrote", _PARTITION),
    # ingest
    "finality_source_records_total": Meaning("counter", "Records read from the sources"),
    "finality_source_events_total": Meaning("counter", "Events made of them"),
    "finality_source_rejected_total": Meaning("counter", "Records that became dead letters"),
    "finality_source_unknown_words_total": Meaning("counter", "Words of a source that are in no table"),
    "finality_ingest_seconds": Meaning("histogram", "From the append of a source record to that of its events"),
    "finality_source_lag_records": Meaning("gauge", "Records of a source topic not yet read", ("topic", "partition")),
    "finality_unacknowledged_records": Meaning("gauge", "Records sent to the input and not yet acknowledged"),
    # projector
    "finality_outcomes_total": Meaning("counter", "Outcomes published to plain topics", ("outcome",)),
    "finality_amendments_total": Meaning("counter", "Amendments published to plain topics"),
    "finality_dead_letters_total": Meaning("counter", "Dead letters published"),
    "finality_dead_letter_codes_total": Meaning("counter", "The same by their code", ("code",)),
    "finality_publish_seconds": Meaning("histogram", "From the append of a block to its entries in a plain topic"),
    "finality_published_entries": Meaning("gauge", "Greatest index in a plain topic", ("topic", "partition")),
    "finality_publish_lag_records": Meaning("gauge", "Log records that the projector has not read", _PARTITION),
    "finality_table_rows_total": Meaning("counter", "Rows written to the table of jobs"),
    "finality_table_lag_records": Meaning("gauge", "Log records that the table of jobs lacks; -1: not known"),
    # api
    "finality_index_rows_total": Meaning("counter", "Jobs written to the index"),
    "finality_index_lag_records": Meaning("gauge", "Log records that the index of jobs lacks; -1: not known"),
    "finality_streams": Meaning("gauge", "Open streams of changed jobs"),
    "finality_met_ratio": Meaning(
        "gauge",
        "Share of jobs that met their contract, of those that ended in two minutes of log time or should have",
        ("tenant", "source", "contract"),
    ),
    # validator
    "finality_job_alerts": Meaning("gauge", "Open alerts on jobs: one for each contract and cause", ("cause",)),
    "finality_alert_requests_total": Meaning("counter", "What receivers of alerts answered", ("receiver", "result")),
    "finality_waiting_orders": Meaning("gauge", "Orders that the executor has not ended"),
    "finality_orders_total": Meaning("counter", "Orders that ended", ("state",)),
    "finality_drifting_jobs": Meaning("gauge", "Open jobs that owe something due, and that nobody mends"),
    "finality_failing_probes": Meaning("gauge", "Contracts whose liveness probe fails"),
    # scaler
    "finality_fleet_workers": Meaning("gauge", "Workers that a fleet should have", ("fleet",)),
    "finality_fleet_met_ratio": Meaning(
        "gauge", "Share of its jobs that met their contract; absent: too few ended", ("fleet",)
    ),
    "finality_fleet_blind": Meaning("gauge", "1: nobody knows how its jobs stand, so its size stays", ("fleet",)),
    # copier
    "finality_copied_records": Meaning("gauge", "Records read back at the other site", ("topic", "partition")),
    "finality_copy_lag_records": Meaning("gauge", "Records that the other site lacks", ("topic", "partition")),
    "finality_copy_age_seconds": Meaning("gauge", "How old the copy is: what would be lost now, in time", _PARTITION),
    # learner
    "finality_compared_entries_total": Meaning("counter", "Entries held against the quorum's", ("result",)),
}
