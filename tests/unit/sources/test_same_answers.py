"""A source's answers do not depend on the machine: its zone, its locale, or the seed of Python's hashes."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from support.records.mapped_files import DATA, SHIPPED
from support.records.source_records import RECORD_TEMPLATES

DIGEST = """
import sys
from hashlib import sha256
from itertools import islice
from pathlib import Path
from finality.core.errors import Rejected
from finality.core.event import encode_event
from finality.sources.registry import source_by_name
total = sha256()
for name, file in zip(sys.argv[1::2], sys.argv[2::2]):
    source = source_by_name(name)
    for reading in islice(source.read(Path(file)), 4000):
        try:
            mapped = source.map(reading.value, reading.headers)
            total.update(b"".join(map(encode_event, mapped.events)) + repr(mapped.unknown).encode())
        except Rejected as refusal:
            total.update(repr((refusal.code, refusal.detail)).encode())
print(total.hexdigest())
"""
FILES = [
    *("openlineage", DATA / "openlineage" / "events.ndjson.gz"),
    *("openlineage", DATA / "producers" / "airflow.ndjson.gz"),
    *("openlineage", DATA / "producers" / "dbt.ndjson.gz"),
    *("dbt", DATA / "dbt" / "structured-logs.jsonl.gz"),
    *("google-borg", DATA / "google-borg-2011" / "job-events-rare.csv"),
    *("google-borg", SHIPPED / "borg-jobs.csv.gz"),
]


MADE = ("canonical", "cdevents", "cloudevents")  # no recorded set has these


def digest(made: Path, **surroundings: str) -> str:
    """Hash of everything the sources say, in a process of its own. made: the folder of made records."""
    files = [*FILES, *(word for name in MADE for word in (name, made / name))]
    command = [sys.executable, "-c", DIGEST, *map(str, files)]
    done = subprocess.run(
        command, env=os.environ | surroundings, capture_output=True, text=True, timeout=300, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.fixture(scope="module")
def made(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("made")
    for name in MADE:
        shape = RECORD_TEMPLATES[name]
        records = [shape.record(number, word) for number, word in enumerate((shape.good, shape.bad, "levitating"))]
        (folder / name).write_bytes(b"\n".join(records))
    return folder


@pytest.fixture(scope="module")
def here(made: Path) -> str:
    return digest(made, TZ="UTC", LC_ALL="C.UTF-8", PYTHONHASHSEED="0")


@pytest.mark.parametrize(
    "surroundings",
    [
        {"TZ": "Pacific/Kiritimati", "LC_ALL": "tr_TR.UTF-8", "PYTHONHASHSEED": "1"},
        {"TZ": "America/St_Johns", "LC_ALL": "C", "LANG": "C", "PYTHONUTF8": "0", "PYTHONHASHSEED": "4294967295"},
    ],
    ids=["east", "west"],
)
def test_output_is_independent_of_zone_locale_and_hash_seed(
    made: Path, here: str, surroundings: dict[str, str]
) -> None:
    assert digest(made, **surroundings) == here
