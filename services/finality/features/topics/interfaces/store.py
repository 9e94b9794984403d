"""Stores each Source's registered interface in the notes topic, the compacted topic that all sites share."""

from __future__ import annotations

import json
import zlib
from base64 import b64decode, b64encode
from hashlib import sha256
from typing import Any

import msgspec

from finality.core.errors import UsageError
from finality.core.note_collections import Collection, Limit
from finality.core.notes import Notes
from finality.features.topics.interfaces.document import interface_of
from finality.features.topics.interfaces.document_parser import MAX_BYTES, parse
from finality.site.audit.stored_changes import audited_as

MAX_STORED_BYTES = 131_072  # compressed; every service that follows the notes keeps them in memory


class Registered(msgspec.Struct, frozen=True):
    """A registered interface, stored as a note.

    `at` is when it was added, in ms. `messages` lists the messages that the user chose. `packed` is the document as
    JSON, compressed with zlib and encoded in Base64.
    """

    tenant: str
    source: str
    format: str
    title: str
    version: str
    digest: str
    at: int
    messages: tuple[str, ...]
    packed: str

    def tree(self) -> Any:
        """Unpack and parse the stored document. Raises `UsageError` if it is damaged."""
        where = f"the interface of source {self.tenant}/{self.source}"
        try:
            return parse(zlib.decompressobj().decompress(b64decode(self.packed), MAX_BYTES).decode(), where)
        except ValueError, zlib.error:
            raise UsageError(f"{where} is damaged; add it again") from None


INTERFACES = Collection(
    "interface",
    Registered,
    key="TENANT/SOURCE",
    about="The registered interface of a Source",
    limit=Limit(200, "interfaces", "remove one with 'finality interfaces remove'"),
    audit=audited_as(
        "interface",
        lambda _, row: (
            row.tenant,
            row.source,
            {"version": row.version, "digest": row.digest, "messages": row.messages},
        ),
    ),
)


def registered(notes: Notes, now_ns: int) -> dict[tuple[str, str], Registered]:
    """All interfaces, by tenant and Source."""
    return dict(sorted(((row.tenant, row.source), row) for row in INTERFACES.all(notes, now_ns).values()))


def register(
    notes: Notes, key: tuple[str, str], tree: Any, messages: tuple[str, ...], now_ns: int
) -> tuple[Registered, bool]:
    """Replace the interface of a Source, and return it and whether it changed. Raises `UsageError`."""
    interface = interface_of(tree, "the document")
    known = INTERFACES.get(notes, "/".join(key), now_ns)
    text = json.dumps(tree, separators=(",", ":")).encode()
    digest = sha256(text).hexdigest()[:12]
    packed = zlib.compress(text, 9)
    if len(text) > MAX_BYTES or len(packed) > MAX_STORED_BYTES:
        raise UsageError(
            f"the document has {len(text)} bytes as JSON and {len(packed)} compressed, but a site stores {MAX_BYTES} "
            f"and {MAX_STORED_BYTES}; keep only the messages that Finality reads, or compare files with --old"
        )
    if known is not None and (known.digest, known.messages) == (digest, messages):
        return known, False
    about = interface.format, interface.title, interface.version
    row = Registered(*key, *about, digest, now_ns // 10**6, messages, b64encode(packed).decode())
    INTERFACES.put(notes, "/".join(key), row, now_ns)
    return row, True


def unregister(notes: Notes, key: tuple[str, str], now_ns: int) -> None:
    """Remove the interface of a Source."""
    INTERFACES.delete(notes, "/".join(key), now_ns)
