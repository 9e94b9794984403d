"""Small Source documents for tests, and the jobs that they produce from records."""

from __future__ import annotations

import json
import textwrap
from pathlib import Path
from typing import Any

from finality.cli.sources import _check
from finality.core.event import Event, check_event
from finality.sources.declared.document import load_source_documents
from finality.sources.declared.mapping import Declared, compile_source
from finality.sources.files import FileRecords

HEAD = "apiVersion: finality.dev/v1alpha1\nkind: Source\nmetadata: {name: pay, tenant: acme}\nspec:\n"


def document_text(spec: str) -> str:
    """A document whose spec starts on line 5."""
    return HEAD + textwrap.indent(textwrap.dedent(spec).strip("\n"), "  ") + "\n"


def source_in(text: str) -> Declared:
    """The source of a whole document."""
    return compile_source(load_source_documents(text, "s.yaml")[0])


def source_of(spec: str) -> Declared:
    """The source `pay` of the tenant `acme` with this spec."""
    return source_in(document_text(spec))


def event_of(spec: str, record: object) -> Event:
    """The one event of a record, which must be valid and have nothing unknown."""
    mapped = source_of(spec).map(json.dumps(record).encode(), ())
    (event,) = mapped.events
    check_event(event)
    assert mapped.unknown == ()
    return event


def check_file(source: Declared, path: Path) -> dict[str, Any]:
    """What `sources check --json` prints for a file."""
    return _check(FileRecords([path], mapping=source))


def jobs_of(source: Declared, records: list[Any], folder: Path) -> dict[str, dict[str, Any]]:
    """The folded jobs by id. No record may be rejected or unknown, and the reverse order must give the same jobs."""
    results = []
    for ordered in (records, records[::-1]):
        path = folder / "records.ndjson"
        path.write_text("".join(json.dumps(record) + "\n" for record in ordered))
        found = check_file(source, path)
        assert found["first_rejections"] == {}
        assert found["unknown_words"] == {}
        results.append({job["id"]: job for job in found["jobs"]})
    assert results[0] == results[1]
    return results[0]
