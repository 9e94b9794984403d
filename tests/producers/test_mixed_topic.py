"""One raw topic that is no source's own: each record is known by its shape, among all others and in any order."""

from __future__ import annotations

import random

from finality.core.errors import Retry
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.client.read_to_end import describe
from finality.sources.registry import source_by_name
from support.cases.fault_case import Case
from support.records.truth_tables import SETS, await_truth, truth_of
from support.waiting import until


def test_shuffled_duplicated_records_of_six_sources_give_known_outcomes(case: Case) -> None:
    sets = [recorded for recorded in SETS if recorded.source != "google-borg"]
    readings = [row for one in sets for file in one.files for row in source_by_name(one.source).read(file)] * 2
    random.Random(11).shuffle(readings)
    topic = case.site.names.raw("mixed")
    partitions = describe(case.kafka, topic)[1]
    appender = KafkaAppender(case.kafka, topic, message_timeout_s=90)

    def send(number: int) -> bool:
        try:
            appender.append(number % partitions, None, readings[number].value, readings[number].headers)
        except Retry:
            return False
        return True

    for number in range(len(readings)):
        until(lambda number=number: send(number), "room for a record")
    until(lambda: appender.flush(1.0) == 0, "acknowledgements")
    assert all(not report.error for report in appender.poll())
    for recorded in sets:
        await_truth(case, recorded.source, truth_of(recorded))
    case.finality("verify").assert_exits(0)
