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

__all__ = ["SIGNER", "DrillFolder"]

SIGNER: Signer = signers_of(["drill"])["drill"]
STATED = {
    "format": 1,
    "id": "2026-01-02-lost-site",
    "scenario": {"name": "lost-site", "title": "A site is lost", "text": "goals: …\n"},
    "version": "1",
    "key": SIGNER.key,
    "ground": {"servers": "stack", "namespace": "drill", "real": False, "killed": "brokers"},
}


def _text(content: bytes | None) -> str | None:
    return None if content is None else content.decode("latin-1")


class DrillFolder:
    """path: of the folder."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def topic(self, site: str, topic: str, records: Iterable[Record]) -> None:
        """Every record of a topic."""
        rows = []
        for record in records:
            headers = [[name, _text(content)] for name, content in record.headers]
            place = [record.partition, record.offset, record.timestamp]
            rows.append([*place, _text(record.key), _text(record.value), headers])
        self.rows(f"{site}/{topic}.ndjson.gz", rows)

    def rows(self, name: str, rows: Iterable[Any]) -> None:
        """Any raw file."""
        path = self.path / "raw" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        packed = "".join([json.dumps(row, ensure_ascii=False, separators=(",", ":")) + "\n" for row in rows]).encode()
        path.write_bytes(gzip.compress(packed, 1, mtime=0) if name.endswith(".gz") else packed)

    def journal(self, lines: Sequence[dict[str, Any]]) -> None:
        """What the drill did."""
        self.rows("journal.ndjson", lines)

    def sign(self, figures: dict[str, Any]) -> dict[str, Any]:
        """Write and sign `report.json` with these figures, over the raw files as they are now; the whole report."""
        raw = [path for path in self.path.glob("raw/**/*") if path.is_file()]
        files = {path.relative_to(self.path).as_posix(): sha256(path.read_bytes()).hexdigest() for path in raw}
        report = {**STATED, "files": files, **figures}
        packed = json.dumps(report, ensure_ascii=False, sort_keys=True, separators=(",", ":")).encode()
        (self.path / "report.json").write_bytes(packed)
        (self.path / "report.json.sig").write_text(SIGNER.sign(b"finality/drill/1" + packed).hex())
        return report

    def sign_again(self) -> None:
        """Sign the same figures over raw files that have changed since."""
        report = json.loads((self.path / "report.json").read_bytes())
        del report["files"]
        self.sign(report)
