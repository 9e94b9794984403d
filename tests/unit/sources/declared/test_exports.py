"""CSV exports are read the same however they were saved, or are rejected with the cause. Hostile files are rejected."""

from __future__ import annotations

import gzip
from pathlib import Path

import pytest

from finality.core.errors import UsageError
from finality.core.event import Event
from finality.sources.files import FileRecords
from support.command import finality
from support.records.declared_sources import document_text, source_of

SPEC = "id: job_id\nphase: status\nat: ts\nmessage: error\nmetrics: {score: score}\n"
TABLE = (
    "job_id,status,ts,score,error\n"
    "7,succeeded,2026-05-04T02:07:00Z,0.5,\n"
    '8,failed,2026-05-04T02:08:00Z,12,"Größe ""x""\nzu klein"\n'
)


def read(folder: Path, content: bytes, more: str = "") -> tuple[list[Event], FileRecords]:
    (folder / "export").write_bytes(content)
    records = FileRecords([folder / "export"], shows=True, mapping=source_of(SPEC + more))
    return [event for _, mapped in records for event in mapped.events], records


SAME = {
    "plain": (TABLE.encode(), ""),
    **{name: (TABLE.encode(name), "") for name in ("utf-8-sig", "utf-16", "utf-16-le")},
    **{repr(end): (TABLE.replace("\n", end).encode(), "") for end in ("\r\n", "\r")},
    **{repr(sign): (TABLE.replace(",", sign).encode(), "") for sign in (";", "\t", "|", ", ")},
    "cp1252": (TABLE.encode("cp1252"), "csv: {encoding: cp1252}"),
    "decimal comma": (TABLE.replace(",", ";").replace("0.5", "0,5").encode(), "csv: {decimal: ','}"),
    "heading": (f"sep=,\nJobs of May,,,,\n\n{TABLE},,,,\n".encode(), ""),
    "titles": (TABLE.replace("job_id,status", "Job ID ,STATUS ").encode(), ""),
    "pandas": (TABLE.replace("\n7,", "\n7.0,").encode(), ""),
    "no titles": (TABLE.partition("\n")[2].encode(), "csv: {columns: [job_id, status, ts, score, error]}"),
    "gzip": (gzip.compress(TABLE.encode()), ""),
}


@pytest.mark.parametrize(("content", "more"), SAME.values(), ids=SAME)
def test_an_export_is_read_however_it_was_saved(tmp_path: Path, content: bytes, more: str) -> None:
    events, records = read(tmp_path, content, more)
    assert [(event.job[-2:], event.phase, event.at, event.metrics, event.message) for event in events] == [
        ("/7", "SUCCEEDED", "1777860420000000000", {"score": "0.5"}, ""),
        ("/8", "FAILED", "1777860480000000000", {"score": "12"}, 'Größe "x"\nzu klein'),
    ]
    assert (records.first, records.unknown, records.unmatched_paths()) == ({}, {}, [])


UNCLEAR = {
    "cp1252": (TABLE.encode("cp1252"), "export:3: the text is not utf-8"),
    "date": (TABLE.replace("2026-05-04T02:07:00Z", "04/05/2026 02:07").encode(), "set its format"),
    "thousands": (TABLE.replace(",", ";").replace("0.5", "1.200").encode(), "set csv.decimal"),
    "shifted": (TABLE.replace("0.5,", "0,5,x").encode(), "6 cells, expected 5"),
    "cut off": (TABLE[:-4].encode(), "check its quotes"),
    "same title": (TABLE.replace("score", "status").encode(), "two columns are titled 'status'"),
}


@pytest.mark.parametrize(("content", "said"), UNCLEAR.values(), ids=UNCLEAR)
def test_a_row_that_could_be_misread_is_rejected_with_the_cause(tmp_path: Path, content: bytes, said: str) -> None:
    assert said in " ".join(read(tmp_path, content)[1].first.values())


def test_csv_on_a_topic_uses_the_columns_or_its_own_titles() -> None:
    listed = source_of("format: csv\nid: b\ncsv: {columns: [a, b], delimiter: ';'}").map(b"1;2\n3;4", ())
    titled = source_of("format: csv\nid: b").map(b"a;b\r\n1;2\r\n3;4\r\n", ())
    assert [event.job[-1] for event in listed.events] == ["2", "4"]
    assert titled == listed


@pytest.mark.parametrize("schema_id", [1, 10, 13, 123, 2561, 100_001])
def test_json_behind_a_schema_registry_header_is_detected(tmp_path: Path, schema_id: int) -> None:
    lines = [b"\0" + schema_id.to_bytes(4) + b'{"job": "a/b/c/d/%d"}\n' % number for number in (1, 2)]
    (tmp_path / "dump").write_bytes(b"".join(lines))
    records = FileRecords([tmp_path / "dump"])
    assert [mapped.events[0].job for _, mapped in records] == ["a/b/c/d/1", "a/b/c/d/2"]
    assert not records.refused


def test_a_zstd_file_is_read_and_a_zstd_bomb_is_not(tmp_path: Path) -> None:
    from compression import zstd

    assert len(read(tmp_path, zstd.compress(TABLE.encode()))[0]) == 2
    with pytest.raises(UsageError, match="compression bomb"):
        read(tmp_path, zstd.compress(b"\n" * (8 << 20)) * 1000)


HOSTILE = {
    "TOO_DEEP": lambda: b'{"job_id": ' + b"[" * 100_000 + b"]" * 100_000 + b"}",
    "exceeds the limit of 16 MiB": lambda: b'{"job_id": "' + b"x" * (17 << 20) + b'"}',
    "longer than 1 MiB": lambda: b"job_id,status\n" + b"," * (2 << 20),
    "compression bomb": lambda: gzip.compress(b"\n" * (8 << 20)) * 1000,
}


@pytest.mark.slow
@pytest.mark.parametrize("said", HOSTILE)
def test_a_hostile_file_is_rejected_under_a_memory_cap(tmp_path: Path, said: str) -> None:
    (tmp_path / "s.yaml").write_text(document_text(SPEC))
    (tmp_path / "file").write_bytes(HOSTILE[said]())
    capped = ("sh", "-c", 'ulimit -d 400000 && exec "$@"', "sh")
    done = finality("sources", "check", "--mapping", "s.yaml", "file", folder=tmp_path, through=capped, fresh=True)
    assert done.code == 2
    assert said in done.err
