"""The folder of a drill's report (docs/internals/DRILL-REPORT.md): raw records of any history, and a signature."""

from __future__ import annotations

import gzip
import json
from collections.abc import Iterable, Sequence
from hashlib import sha256
from pathlib import Path
from typing import Any

from finality.core.records import Record
from finality.lab.simulation.signers import Signer, signers_of

SIGNER: Signer = signers_of(["drill"])["drill"]
REPORT_HEADER = {
    "format": 3,
    "id": "2026-01-02-lost-site",
    "scenario": {"name": "lost-site", "title": "A site is lost", "text": "goals: …\n", "rate": 100},
    "version": "1",
    "key": SIGNER.key,
    "ground": {
        "servers": "stack",
        "namespace": "drill",
        "real": False,
        "killed": "brokers",
        "actor": "ada@laptop",
        "clusters": [{"site": "dr", "kafka": "dr:9092", "cluster_id": None, "redis": []}],
        "witness": [],
    },
}


def _text(content: bytes | None) -> str | None:
    return None if content is None else content.decode("latin-1")


class DrillFolder:
    """Writes the files of a drill's report below `path`."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def topic(self, site: str, topic: str, records: Iterable[Record]) -> None:
        """Write all records of a topic."""
        rows = []
        for record in records:
            headers = [[name, _text(content)] for name, content in record.headers]
            place = [record.partition, record.offset, record.timestamp]
            rows.append([*place, _text(record.key), _text(record.value), headers])
        self.rows(f"{site}/{topic}.ndjson.gz", rows)

    def rows(self, name: str, rows: Iterable[Any]) -> None:
        """Write any file below `raw`."""
        path = self.path / "raw" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        packed = "".join([json.dumps(row, ensure_ascii=False, separators=(",", ":")) + "\n" for row in rows]).encode()
        path.write_bytes(gzip.compress(packed, 1, mtime=0) if name.endswith(".gz") else packed)

    def journal(self, lines: Sequence[dict[str, Any]]) -> None:
        """Write the journal of the drill's steps."""
        self.rows("journal.ndjson", lines)

    def sign(self, figures: dict[str, Any]) -> dict[str, Any]:
        """Write and sign `report.json` with these measurements and the current raw files. Return the whole report."""
        raw = [path for path in self.path.glob("raw/**/*") if path.is_file()]
        files = {path.relative_to(self.path).as_posix(): sha256(path.read_bytes()).hexdigest() for path in raw}
        report = {**REPORT_HEADER, "files": files, **figures}
        packed = json.dumps(report, ensure_ascii=False, sort_keys=True, separators=(",", ":")).encode()
        (self.path / "report.json").write_bytes(packed)
        (self.path / "report.json.sig").write_text(SIGNER.sign(b"finality/drill/1" + packed).hex())
        return report

    def sign_again(self) -> None:
        """Sign the same measurements again after the raw files have changed."""
        report = json.loads((self.path / "report.json").read_bytes())
        del report["files"]
        self.sign(report)
