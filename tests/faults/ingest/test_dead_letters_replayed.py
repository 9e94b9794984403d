"""Records of one source in the topic of another: dead letters, until somebody sends them to where they belong.

One of them is the ending of a job that stays open without it, another one contradicts an outcome that is final.
"""

from __future__ import annotations

import base64
from collections.abc import Callable
from typing import Any

from confluent_kafka.admin import NewTopic  # type: ignore[attr-defined]

from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.connection import open_admin
from finality.lab.expected_outcomes import truth_of_rows
from support.cases.fault_case import Case
from support.cases.workload import Workload, borg_rows
from support.command import CommandResult, faults_of, finality
from support.waiting import until

WRONG = "slurm"  # its rows have other columns
FAILED = b"3"  # of a Borg job, in the column of events


def ask(case: Case, *words: str) -> CommandResult:
    """A command of the product."""
    return finality(*words, folder=case.folder, FINALITY_CONFIG=str(case.config))


def answer(case: Case, schema: str, *words: str) -> Any:
    """Its document, of the shape that it promises."""
    done = ask(case, *words, "--json")
    assert done.code == 0, done
    assert faults_of(schema, done.document) == []
    return done.document


def misplace(case: Case, rows: list[bytes]) -> None:
    """Send rows to the topic of another source."""
    topic = case.site.names.raw(WRONG)
    client = open_admin(case.kafka, "test")
    client.create_topics([NewTopic(topic, 2, 1)])[topic].result(30)
    appender = KafkaAppender(case.kafka, topic, message_timeout_s=90)
    for row in rows:
        appender.append(0, b"key", row, (("producer", b"p1"),))
    until(lambda: appender.flush(1.0) == 0, "acknowledgements")
    appender.close()


def test_a_record_sent_to_the_right_source_changes_its_job(case: Callable[..., Case]) -> None:
    here = case()
    rows = borg_rows(60)
    truth = truth_of_rows(rows)
    done = [job for job in truth if truth[job].phase == "SUCCEEDED"]
    last = {row.split(b",")[2].decode(): row for row in rows}
    ending = last[done[0]]
    time, missing, job, _, *rest = last[done[1]].split(b",")
    late = b",".join([str(int(time) + 1_000_000).encode(), missing, job, FAILED, *rest])
    misplace(here, [ending, late])
    here.launch("reconciler", "--lease-ms", "1000")
    here.launch("ingest")
    here.launch("projector")
    partly = Workload([row for row in rows if row != ending])
    here.await_outcomes(partly, here.raw_load(partly))

    def letters() -> list[dict[str, Any]]:
        found: list[dict[str, Any]] = answer(here, "dead-letters-list", "dead-letters", "list")["letters"]
        return found

    first, second = until(lambda: letters()[1:] and letters(), "two dead letters")
    assert {first["code"], first["source"]["topic"]} == {second["code"], here.site.names.raw(WRONG)}
    shown = answer(here, "dead-letters-show", "dead-letters", "show", first["place"])
    assert base64.b64decode(shown["value"]) == ending
    assert shown["detail"] == first["detail"] != ""
    saved = here.folder / "record.bin"
    assert ask(here, "dead-letters", "show", second["place"], "--save", str(saved)).code == 0
    assert saved.read_bytes() == late

    keys = [next(key for key in partly.outcomes if key.endswith("/" + name)) for name in done[:2]]
    before = [answer(here, "jobs-show", "jobs", "show", key) for key in keys]
    assert [row["outcome"] for row in before] == ["", "SATISFIED"]
    for more in ((first["place"], "--to", "google-borg"), (second["place"], "--source", "google-borg")):
        sent = answer(here, "dead-letters-replay", "dead-letters", "replay", *more)["records"]
        assert [row["sent"] for row in sent] == [True]

    def outcomes() -> list[str]:
        return [answer(here, "jobs-show", "jobs", "show", key)["outcome"] for key in keys]

    until(lambda: outcomes() == ["SATISFIED", "VIOLATED"], lambda: f"other outcomes than {outcomes()}")
    history = answer(here, "jobs-show", "jobs", "show", keys[1])["history"]
    assert [row["kind"] for row in history[-2:]] == ["outcome", "amendment"]

    again = ask(here, "dead-letters", "replay", second["place"], "--source", "google-borg")
    assert again.code == 1, again
    assert "--again" in again.err, again
    repeat = ask(here, "dead-letters", "replay", first["place"])  # to its own topic, where nobody knows it still
    assert repeat.code == 0, repeat
    until(lambda: len(letters()) == 3, lambda: f"one more dead letter, not {letters()}")
