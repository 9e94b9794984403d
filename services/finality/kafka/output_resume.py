"""Finds the index at which a projector resumes in an output topic.

That is normally the index of the partition's last committed record (its *tail*). If retention has deleted all of its
records, starting from nothing would publish everything twice, so the projector's own progress report is used
(`retention/`). Without a report, an operator must specify how far the topic's consumers have read, and `resume_plain`
writes that as a mark. A running projector writes digest marks to every partition at least hourly, so no partition
becomes empty.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import closing
from time import monotonic, sleep
from typing import NamedTuple

from finality.core.errors import DependencyError, IntegrityFault, UsageError
from finality.core.names import PLAIN_TOPICS, Names
from finality.core.records import Out
from finality.core.results.output_record import index_of
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.read_to_end import end_offsets, last_records, start_offsets
from finality.kafka.client.transaction import KafkaTransactionSink
from finality.kafka.retention.dead_letter_lookup import InputRecords
from finality.kafka.retention.output_progress import Published, read_progress

__all__ = ["Emptied", "InputRecords", "emptied_outputs", "plain_tail", "resume_plain"]


class Emptied(NamedTuple):
    """An output partition that retention has emptied, with its end offset and the projector's last progress report."""

    kind: str
    topic: str
    partition: int
    end: int
    report: Published | None

    @property
    def is_exact(self) -> bool:
        """Whether nothing was written to the partition after the projector's last progress report."""
        return self.report is not None and self.report.end == self.end

    def resume_after(self) -> int:
        """The last index that was published. Raises `IntegrityFault` (TAIL_GONE) if it is not known."""
        where = f"topic {self.topic}, partition {self.partition} was emptied by retention"
        if self.report is None:
            raise IntegrityFault(
                "TAIL_GONE",
                f"{where}. Specify the last index that its consumers read: finality setup resume {self.kind} "
                f"--partition {self.partition} --after INDEX",
            )
        if not self.is_exact:
            raise IntegrityFault(
                "TAIL_GONE",
                f"{where}, and some entries after index {self.report.index} may have been published already; to "
                "publish them again, run: finality site accept-loss",
            )
        return self.report.index


def emptied_outputs(
    settings: KafkaSettings, names: Names, partitions: Collection[int], kinds: Collection[str] = PLAIN_TOPICS
) -> list[Emptied]:
    """The output partitions that once held records and hold none now."""
    found = []
    for kind in kinds:
        topic = names.topic(kind)
        cut = [partition for partition, first in start_offsets(settings, topic, partitions).items() if first]
        empty = [partition for partition in cut if not last_records(settings, topic, partition, 1, "read_committed")]
        found += [(kind, topic, *row) for row in end_offsets(settings, topic, empty).items()] if empty else []
    reports = read_progress(settings, names) if found else {}
    return [Emptied(kind, topic, one, end, reports.get((topic, one))) for kind, topic, one, end in found]


def plain_tail(settings: KafkaSettings, topic: str, partition: int, names: Names | None = None) -> int:
    """Return the highest index in an output partition, or 0 if nothing was ever written.

    With `names`, an emptied partition continues from the projector's last report. Raises `IntegrityFault` (TAIL_GONE or
    FOREIGN_RECORD).
    """
    found = last_records(settings, topic, partition, 1, "read_committed")
    if not found:
        if start_offsets(settings, topic, (partition,))[partition] == 0:
            return 0
        kind = next((kind for kind in PLAIN_TOPICS if f".{kind}" in topic), "TOPIC")
        report = read_progress(settings, names).get((topic, partition)) if names is not None else None
        end = end_offsets(settings, topic, (partition,))[partition]
        return Emptied(kind, topic, partition, end, report).resume_after()
    index = index_of(found[-1].headers)
    if index is None:
        raise IntegrityFault(
            "FOREIGN_RECORD",
            f"topic {topic} at {settings.servers}, partition {partition}, offset {found[-1].offset} was not written "
            "by a projector; revoke the other client's write permission, and project into a new generation",
        )
    return index


def resume_plain(
    settings: KafkaSettings, topic: str, partition: int, transactional_id: str, mark: Out, timeout_s: float = 60.0
) -> None:
    """Write a resume marker to an empty output partition, so that the projector continues after the marker's index.

    This fences any current writer. Raises `UsageError` if the partition is not empty, and `DependencyError` if the
    marker was not written in time, in which case it can be run again.
    """

    def emptied() -> int:
        try:
            held = plain_tail(settings, topic, partition)
        except IntegrityFault as fault:
            if fault.name == "TAIL_GONE":
                return 0
            raise
        if not held:
            return 0  # Nothing was ever written, so its consumers come from another site.
        raise UsageError(
            f"topic {topic}, partition {partition} is not empty (it contains index {held}); the projector resumes "
            "automatically"
        )

    deadline = monotonic() + timeout_s
    with closing(KafkaTransactionSink(settings, topic, partition, transactional_id, emptied)) as sink:
        while monotonic() < deadline:
            if any(report.place == mark.place and not report.afresh for report in sink.poll()):
                return
            if sink.ready:
                sink.submit((mark,))
            sleep(0.02)
    raise DependencyError(
        f"topic {topic} at {settings.servers} did not accept the resume marker within {timeout_s:g} s; run the "
        "command again"
    )
