"""Code that searches the bytes of an entry must not take a job's label for a member of the entry itself."""

from __future__ import annotations

import json
from hashlib import sha256
from types import SimpleNamespace

import pytest

from finality.core.event import Event
from finality.core.log.accept_blocks import first_tip
from finality.core.log.genesis import decode_genesis
from finality.core.log.read_entries import LogView
from finality.core.quorum.check_saved_state import find_block
from finality.index.job_history import entries_about
from finality.site.fork.diverged_outcomes import SharedLog, outcomes_behind
from finality.verify.drill_report.read_site_logs import Partition, Site
from finality.verify.refold import Refold
from support.histories.borg_history import HOME, encoded_event, event_records, initial_records
from support.histories.log_history import certified_log

JOB = "acme/canonical/prod/run/a"
OTHER = "acme/canonical/prod/run/b"


class History:
    """One running job with some labels, and then a job that ends. A digest follows every input record."""

    def __init__(self, **labels: str) -> None:
        self.events = [
            encoded_event(Event(job=JOB, phase="RUNNING", at="5", labels=labels)),
            encoded_event(Event(job=OTHER, phase="SUCCEEDED", at="6")),
        ]
        self.genesis, self.log = certified_log(self.events, 1, digest_every=1, settle="0")
        self.tip = first_tip(self.genesis, decode_genesis(self.genesis), 0)
        view = LogView(self.genesis, 0, HOME)
        self.entries = [entry for record in self.log for entry in view.read(record)]
        (self.labelled,) = (entry for entry in self.entries if entry.decoded().get("job") == JOB)
        assert all(f'"{name}":"{value}"'.encode() in self.labelled.entry for name, value in labels.items())


def test_a_saved_state_is_found_beside_a_job_with_the_label_kind_digest():
    history = History(kind="digest")
    position = history.labelled.position
    *_, digest = (entry for entry in history.entries if entry.position == position)
    marker = SimpleNamespace(
        position=position, index=digest.number, chain=digest.chain, digest=digest.decoded()["digest"]
    )
    assert not isinstance(find_block(history.log, history.tip, 0, HOME, marker), str)
    marker.digest = sha256().hexdigest()
    assert find_block(history.log, history.tip, 0, HOME, marker) == "LOG_SHRUNK"


@pytest.mark.parametrize("kind", ["outcome", "amendment"])
def test_a_fork_report_does_not_list_an_open_job_as_an_outcome(kind):
    history = History(kind=kind)
    log = history.log
    partition = SimpleNamespace(start=0, end=len(log), at=log.__getitem__, read=lambda first, upto: log[first:upto])
    shared = SharedLog(0, b"", history.entries[-1].number, history.entries[-1].number)
    told, total = outcomes_behind((partition, partition), history.tip.stream, shared, 0, lambda job: "", 10)
    assert [(row.job, row.verdict) for row in told] == [(OTHER, "same")]
    assert total == 1


@pytest.mark.parametrize("labels", [{"job": OTHER}, {"error": "NO_SUCH_JOB"}])
def test_an_entry_belongs_to_the_history_of_its_own_job_only(labels):
    entry = History(**labels).labelled
    assert [entries_about(job, [entry]) for job in (JOB, OTHER)] == [[entry], []]


def test_a_drill_report_counts_only_real_digests(monkeypatch):
    history = History(kind="digest")
    counted = []
    monkeypatch.setattr(Site, "count_digest", lambda site, entry: counted.append(json.loads(entry)["kind"]))
    site = Site(history.genesis, HOME, 0, True, True)
    partition = Partition(site, 0, Refold(history.genesis, 0, *HOME), lambda entry: None)
    partition.read(iter([*initial_records(history.genesis, None), *event_records(history.events)]), iter(history.log))
    assert partition.is_equal
    assert set(counted) == {"digest"}
