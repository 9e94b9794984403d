"""Finds the source topics whose reports have recently become dead letters."""

from __future__ import annotations

from finality.clock import NS_PER_MS
from finality.core.results.dead_letter import Letter, letter_of, ways_out
from finality.features.alerts.notification import moment
from finality.features.self_monitoring.problem_grouping import MonitorProblem
from finality.kafka.client.read_to_end import end_offsets, offsets_at, read_to_end
from finality.kafka.replay_dead_letters import source_topics
from finality.site.contract_commands import contract_history
from finality.site.open_site import OpenSite

_LOOK_BACK_MS = 60_000  # Ingest can start before the monitor.
_OPEN_MS = 3_600_000  # An alert ends when its topic has had no dead letter for this long.
_MAX_RECORDS = 1_000  # One check reads at most the newest of these in each partition.


class NewDeadLetters:
    """Follows the dead-letter topic, and ignores the dead letters that need no repair.

    It begins an hour back, so that a restart neither misses an alert nor ends one. An upgraded site goes back only to
    its switch to fold version 7, so that it announces nothing from before the upgrade.
    """

    def __init__(self, now_ms: int) -> None:
        self._started_ms = now_ms - _LOOK_BACK_MS
        self._topic = ""
        self._next: dict[int, int] = {}  # by partition
        self._latest: dict[str, tuple[int, MonitorProblem]] = {}  # by the ID of the source topic, with the time in ms

    def check(self, site: OpenSite, now_ms: int) -> list[MonitorProblem]:
        """Return one problem for each such source topic. Raises `DependencyError`."""
        topic = site.names.topic("dead-letters")
        ends = end_offsets(site.kafka, topic, range(site.genesis.partitions), "read_committed")
        if topic != self._topic:
            since_ms = min(self._started_ms, contract_history(site).version_7_since // NS_PER_MS)
            self._next = offsets_at(site.kafka, topic, ends, max(since_ms, now_ms - _OPEN_MS))
            self._topic = topic
        found: dict[str, Letter] = {}
        for partition, end in ends.items():
            start = max(self._next[partition], end - _MAX_RECORDS)
            for record in read_to_end(site.kafka, topic, partition, start, "read_committed", upto=end):
                if (letter := letter_of(record)) is not None and ways_out(letter):
                    found[letter.origin.topic_id if letter.origin else ""] = letter
        names = source_topics(site.kafka, site.names.raw("")) if found.keys() - self._latest.keys() else {}
        for ident, letter in found.items():
            problem = self._latest[ident][1] if ident in self._latest else _problem(names.get(ident), ident, letter)
            self._latest[ident] = (now_ms, problem)
        self._next = ends
        self._latest = {ident: row for ident, row in self._latest.items() if now_ms - row[0] < _OPEN_MS}
        return [problem for _, problem in self._latest.values()]


def _problem(topic: str | None, ident: str, first: Letter) -> MonitorProblem:
    """The text has nothing from the record itself, which may belong to any tenant."""
    text = (
        f"reports from {topic or 'the topic of a Source'} were rejected, so their runs may go unnoticed; the first at "
        f"{moment(first.at)} had the code {first.code}; see 'finality dead-letters show {first.place}'"
    )
    return MonitorProblem("DEAD_LETTERS", topic or ident, text)
