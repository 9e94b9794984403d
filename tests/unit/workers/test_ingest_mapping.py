"""What ingest makes of source records, whatever they are; its ports are lists, since no broker matters for that."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

from finality.core.interfaces import Delivery, NoStepHook, RawRecord, SourcePartition
from finality.core.log.packs import TRACES
from finality.core.records import CAUSE, KIND, PART, TRACE, Headers, Record
from finality.sources.base import Mapped, Reading, SourceSettings
from finality.sources.canonical import Canonical
from finality.workers.ingest import Ingest, IngestOptions

PLACE = SourcePartition("ns.raw.a", "A" * 22, 0)
GOOD = b'{"job":"t/s/i/k/1","at":"5","phase":"SUCCEEDED"}'


class _Lists:
    """Group reader, appender and clock in one. sent: (value, headers) of every input record."""

    def __init__(self, records: Sequence[RawRecord]) -> None:
        self._records = list(records)
        self._new = [(PLACE, 0)]
        self._tickets = 0
        self.sent: list[tuple[bytes | None, dict[str, bytes | None]]] = []
        self.committed: list[tuple[SourcePartition, int]] = []

    def poll(self, limit: int = 0, timeout_s: float = 0) -> list:  # type: ignore[type-arg]  # both ports have a poll
        if not limit:
            tickets, self._tickets = self._tickets, 0
            return [Delivery(ticket, 0, ticket, "") for ticket in range(tickets)]
        records, self._records = self._records, []
        return records

    def opened(self) -> list[tuple[SourcePartition, int]]:
        opened, self._new = self._new, []
        return opened

    def closed(self) -> list[SourcePartition]:
        return []

    def commit(self, offsets: Sequence[tuple[SourcePartition, int]]) -> None:
        self.committed += offsets

    def append(self, partition: int, key: bytes | None, value: bytes | None, headers: Headers) -> int:
        self.sent.append((value, dict(headers)))
        self._tickets += 1
        return self._tickets - 1

    def flush(self, timeout_s: float) -> int:
        return 0

    def reset(self) -> None: ...

    def close(self) -> None: ...

    def wall_ns(self) -> int:
        return 0

    def monotonic_ns(self) -> int:
        return 0


class _Broken:
    """A source with a mistake in it."""

    name = "broken"
    takes = ""
    order = ""
    identity = ""

    def __init__(self, settings: SourceSettings) -> None: ...

    def looks_like(self, value: bytes, headers: Headers) -> bool:
        return True

    def map(self, value: bytes, headers: Headers) -> Mapped:
        raise KeyError("a mistake")

    def read(self, path: Path) -> Iterator[Reading]:
        yield from ()


def _ingested(*records: tuple[bytes | None, Headers]) -> _Lists:
    """What becomes of these records; those that begin with `broken` go to a source that fails."""
    ports = _Lists([RawRecord(PLACE, Record(0, at, None, *record)) for at, record in enumerate(records)])
    sound = Canonical(SourceSettings())
    broken = _Broken(SourceSettings())
    ingest = Ingest(
        ports,
        ports,
        1,
        lambda topic, value, headers: broken if value.startswith(b"broken") else sound,
        ports,
        NoStepHook(),
        options=IngestOptions(part=10),
    )
    ingest.step()
    assert ports.committed == [(PLACE, len(records))]
    return ports


def test_source_exception_rejects_the_record_and_ingest_continues() -> None:
    sent = _ingested((b"broken", ()), (GOOD, ())).sent
    assert [(value, headers[KIND]) for value, headers in sent] == [(b"broken", b"rejected"), (GOOD_EVENT, b"event")]
    assert sent[0][1][CAUSE] == b"SOURCE_FAILED"


def test_rejected_record_keeps_its_headers_under_a_prefix() -> None:
    """A foreign record must not be able to say `fn-copy` or `fn-kind` in the input."""
    [(value, headers)] = _ingested((None, [("ce_type", b"t"), ("fn-kind", b"tick"), ("fn-copy", b"9 9")])).sent
    assert value is None
    assert headers[KIND] == b"rejected"
    assert "fn-copy" not in headers
    assert headers["fn-raw-ce_type"] == b"t"
    assert headers["fn-raw-fn-kind"] == b"tick"
    assert headers["fn-raw-fn-copy"] == b"9 9"


def test_rejected_record_reports_field_actual_and_expected_value() -> None:
    _, headers = _ingested((b'{"job":"t/s/i/k/1","phase":"SUCCES"}', ())).sent[0]
    said = {name: (headers.get("fn-fault-" + name) or b"").decode() for name in ("field", "found", "wanted", "detail")}
    assert said["field"] == "phase"
    assert "SUCCES" in said["found"]
    assert "SUCCEEDED" in said["wanted"]
    assert said["detail"].startswith("phase is ")


def test_oversized_rejected_record_is_split_into_parts() -> None:
    sent = _ingested((b"x" * 25, ())).sent
    assert [(value, headers[PART]) for value, headers in sent] == [
        (b"x" * 10, b"1/3"),
        (b"x" * 10, b"2/3"),
        (b"x" * 5, b"3/3"),
    ]


def test_foreign_headers_cannot_make_an_input_record_too_large() -> None:
    trace = b"t" * 55
    sent = _ingested(
        (b"bad", [("big", b"h" * 900_000)]), (GOOD, [(TRACE, b"t" * 900_000)]), (GOOD, [(TRACE, trace)])
    ).sent
    assert [sum(len(content or b"") for content in headers.values()) < 1_000 for _, headers in sent] == [True] * 2
    assert [headers.get(TRACES) for _, headers in sent] == [None, b"- " + trace]


GOOD_EVENT = b'{"at":"5","job":"t/s/i/k/1","phase":"SUCCEEDED"}'
