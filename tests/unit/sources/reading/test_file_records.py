"""Any file is read in the same way: saved by whatever, packed, piped, or in a form that nobody reads."""

import bz2
import gzip
import io
import json
import lzma
import os
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

from finality.core.errors import DependencyError, UsageError
from finality.sources.base import Reading
from finality.sources.files import FileRecords
from finality.sources.reading.input_file import InputFile
from finality.sources.reading.split_records import read_json

OWN = [{"job": f"default/ours/i/run/{n}", "phase": "SUCCEEDED"} for n in range(3)]
LINES = b"\n".join(json.dumps(one).encode() for one in OWN)
CDEVENT = {
    "context": {"id": "a1", "source": "/ci", "type": "dev.cdevents.pipelinerun.finished.0.3.0", "version": "0.5.0"},
    "subject": {"id": "run-77", "source": "/ci", "content": {"outcome": "success"}},
}


def jobs_of(path, source=""):
    records = FileRecords([Path(path)], source)
    return [event.job for _, mapped in records for event in mapped.events]


@pytest.fixture
def pipe(tmp_path):
    """A named pipe that somebody writes into while it is read."""
    writers = []

    def fill(content):
        path = tmp_path / "pipe"
        told = tmp_path / "content"
        told.write_bytes(content)
        os.mkfifo(path)
        writers.append(subprocess.Popen(["sh", "-c", 'exec cat "$0" > "$1"', told, path]))
        return path

    yield fill
    for writer in writers:
        writer.wait(20)


@pytest.mark.slow
@pytest.mark.parametrize("source", ["", "canonical"])
@pytest.mark.parametrize("times", [1, 20_000])
def test_a_pipe_gives_every_record(pipe, source, times):
    assert len(jobs_of(pipe((LINES + b"\n") * times), source)) == 3 * times


def test_gzipped_pipe_gives_every_record(pipe):
    assert len(jobs_of(pipe(gzip.compress(LINES)))) == 3


def test_standard_input_gives_every_record():
    code = (
        "from pathlib import Path; from finality.sources.files import FileRecords;"
        "print(sum(len(mapped.events) for _, mapped in FileRecords([Path('-')])))"
    )
    done = subprocess.run([sys.executable, "-c", code], input=LINES, capture_output=True, check=True)
    assert done.stdout == b"3\n"


def test_reading_a_pipe_twice_is_a_usage_error(pipe):
    file = InputFile(pipe(LINES))
    file.settle()
    assert len(list(read_json(file))) == 3
    with pytest.raises(UsageError, match="only once"):
        list(read_json(file))


def packed_as_zip(content):
    target = io.BytesIO()
    with zipfile.ZipFile(target, "w") as archive:
        archive.writestr("events.ndjson", content)
    return target.getvalue()


@pytest.mark.parametrize(
    ("pack", "command"),
    [(packed_as_zip, "unzip -p"), (bz2.compress, "bzip2 -dc"), (lzma.compress, "xz -dc")],
)
def test_unsupported_compression_error_suggests_unpack_command(tmp_path, pack, command):
    path = tmp_path / "events"
    path.write_bytes(pack(LINES))
    for source in ("", "canonical"):
        with pytest.raises(UsageError, match=command):
            jobs_of(path, source)


@pytest.mark.parametrize(
    ("content", "said"),
    [
        (b"", "the file is empty"),
        (b"\n \n", "the file is empty"),
        (b"<!DOCTYPE html><html>sign in</html>", "the address of the API"),
        (b"NAME   COMPLETIONS   AGE\nnightly 1/1 3h\n", "kubectl get … -o json"),
        (b'{"job": "a/b/c/d/e",}', "not valid JSON: Illegal trailing comma"),
        (b"hello\n", "sources list"),
    ],
)
def test_unrecognized_input_is_rejected_with_remedy(tmp_path, content, said):
    path = tmp_path / ("long-name-" * 20)
    path.write_bytes(content)
    with pytest.raises(UsageError) as error:
        jobs_of(path)
    assert said in str(error.value)
    assert len(str(error.value)) <= 300


def test_file_is_an_error_only_if_no_record_is_readable(tmp_path):
    bad = tmp_path / "bad"
    good = tmp_path / "good"
    bad.write_bytes(b'{"job":"a/b/c/d/1","phase":"SUCCESS"}\n' * 2)
    good.write_bytes(b'{"job":"a/b/c/d/1","phase":"SUCCESS"}\n{"job":"a/b/c/d/1","phase":"SUCCEEDED"}')
    assert jobs_of(good) == ["a/b/c/d/1"]
    with pytest.raises(UsageError, match=r"no record could be read \(2 tried\); BAD_EVENT bad:1: phase is"):
        jobs_of(bad)


def test_missing_file_is_reported():
    with pytest.raises(DependencyError, match="No such file"):
        jobs_of("/nowhere/at/all")


@pytest.mark.parametrize(
    ("record", "job"),
    [
        (CDEVENT, "default/cdevents/default/pipelinerun/%2Fci%23run-77"),
        (
            {"specversion": "1.0", "id": "a1", "source": "/ci", "type": CDEVENT["context"]["type"], "data": CDEVENT},
            "default/cdevents/default/pipelinerun/%2Fci%23run-77",
        ),
        ({"job": "a/b/c/d/e", "labels": {"specversion": "1.0", "context": "dev.cdevents."}}, "a/b/c/d/e"),
    ],
    ids=["cdevent", "cdevent in a cloudevent", "own event that quotes others"],
)
@pytest.mark.parametrize("slash", ["/", "\\/"])
def test_source_is_detected_from_top_level_fields(tmp_path, record, job, slash):
    path = tmp_path / "events"
    path.write_text(json.dumps(record).replace("/", slash))
    assert jobs_of(path) == [job]


def test_the_entries_of_a_page_and_of_a_list_are_given_one_by_one(tmp_path):
    path = tmp_path / "page.json"
    path.write_text(json.dumps({"total": 3, "runs": OWN}))
    assert [json.loads(reading.value) for reading in read_json(path, ("runs",))] == OWN
    first = next(read_json(path, (), ("runs",)))
    assert first == Reading(b'{"total":3,"runs":[' + json.dumps(OWN[0]).encode() + b"]}", (), "page.json:1#0")


def test_large_page_envelope_fields_are_dropped_for_long_lists(tmp_path):
    path = tmp_path / "page.json"
    for entries, is_kept in ((100, True), (10_000, False)):
        path.write_text(json.dumps({"repository": {"id": 7, "about": "x" * 5_000}, "runs": [1] * entries}))
        repository = json.loads(next(read_json(path, (), ("runs",))).value)["repository"]
        assert repository["id"] == 7
        assert ("about" in repository) == is_kept


@pytest.mark.parametrize("text", ['{"total":0,"runs":[]}', '{"runs":{}}', '{"a":{"runs":[1,2]}}'])
def test_a_document_without_entries_is_a_record_itself(tmp_path, text):
    path = tmp_path / "page.json"
    path.write_text(text)
    for pages, lists in ((("runs",), ()), ((), ("runs",))):
        assert [reading.value.decode() for reading in read_json(path, pages, lists)] == [text]


def test_source_detectors_share_one_read_of_a_file(tmp_path):
    path = tmp_path / "jobs.json"
    path.write_text("\n".join(map(json.dumps, OWN)))
    file = InputFile(path)
    opened = []

    def read(_file):
        opened.append(1)
        yield from "abc"

    assert [next(file.shared(read)), list(file.shared(read)), list(file.shared(read))] == ["a", [*"abc"], [*"abc"]]
    assert len(opened) == 1
    file.settle()
    assert list(file.shared(read)) == [*"abc"]
    assert len(opened) == 2
