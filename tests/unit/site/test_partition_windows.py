"""A partition on a cluster returns the right records, and needs few reads for a search."""

import pytest

from finality.core.records import Record
from finality.site.fork import partition_reader


@pytest.fixture
def opened(monkeypatch):
    def open_partition(start, end, size):
        reads = []

        def read(settings, topic, number, first, upto):
            assert start <= first < upto <= end
            reads.append(upto - first)
            return (Record(0, offset, None, bytes(size), ()) for offset in range(first, upto))

        monkeypatch.setattr(partition_reader, "read_to_end", read)
        monkeypatch.setattr(partition_reader, "start_offsets", lambda *_: {0: start})
        monkeypatch.setattr(partition_reader, "end_offsets", lambda *_: {0: end})
        return partition_reader.KafkaPartition(None, "log", 0), reads

    return open_partition


@pytest.mark.parametrize("size", [0, 300, 1_000_000])
@pytest.mark.parametrize(("first", "upto"), [(5, 6), (5, 90), (40, 40), (80, 500), (95, 99)])
def test_reads_and_single_records_agree(opened, size, first, upto):
    log, _ = opened(5, 90, size)
    assert [log.at(offset).offset for offset in (47, 5, 89, 47)] == [47, 5, 89, 47]
    assert [record.offset for record in log.read(first, upto)] == list(range(first, min(upto, 90)))


def test_small_records_come_in_few_reads_and_large_ones_alone(opened):
    log, reads = opened(0, 1_000, 300)
    for offset in (500, 250, 375, 312, 343, 327, 335):
        log.at(offset)
    assert len(list(log.read(270, 400))) == 130
    assert len(reads) == 2
    log, reads = opened(0, 1_000, 1_000_000)
    for offset in (500, 250, 375):
        log.at(offset)
    assert reads[1:] == [1, 1]
