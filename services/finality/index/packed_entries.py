"""Compresses the entries in the index, which would otherwise be more than half of it.

A packed entry is a zstd frame without its magic number. It never starts with `{`, which distinguishes it from the plain
entries of an older index. A frame that names a dictionary needs that row of the table `facts`; see
`compression_dictionary.py`. The others use the built-in one.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Sequence
from functools import lru_cache
from typing import Any

from finality.index.database import Database, IndexDamaged, IndexUnusable

try:
    from compression import zstd
except ImportError:  # Python can be built without it.
    zstd = None  # type: ignore[assignment]


_MAGIC = b"\x28\xb5\x2f\xfd"
# Stored entries cannot be read without exactly these bytes, so they must never change.
_COMMON = (
    b'"marks":["OVERDUE","RERUN"],"reason":"NEVER_BEGAN","kind":"amendment","outcome":"EXPIRED""UNPROVEN""CANCELLED"'
    b'"parent":"default/openlineage/airflow/kubernetes/slurm/github/","evidence":{"word":"sender":"arrived":"17'
    b'{"actual":{"metrics.rows":"MISSING","phase":"RUNNING"},"class":"pending","contract":["builtin",""],'
    b'"delta":{"phase":"UNKNOWN","runTime":"UNKNOWN"},"kind":"delta","phase":"RUNNING"'
    b'{"actual":{"phase":"FAILED"},"attempts":2,"class":"due","delta":{"phase":"UNMET"},"message":"Error: failed with '
    b'exit code ","outcome":"VIOLATED","phase":"FAILED","url":"https://'
    b'{"actual":{"finishBy":"","latency":"","phase":"SUCCEEDED","retries":"0","runTime":"'
    b'"},"attempts":1,"class":"due","contract":["","created":"17","delta":{},"end":"17000000000",'
    b'"expected":{"finishBy":"<= ","latency":"<= ","metrics.":">= ","phase":"SUCCEEDED","retries":"<= ","runTime":"<= '
    b'"},"job":"default/canonical/prod/run/","kind":"outcome","labels":{"env":"prod","host":"","team":"'
    b'"},"metrics":{"rows":"},"name":"","outcome":"SATISFIED","phase":"SUCCEEDED","series":"","slot":"17000000000",'
    b'"start":"17000000000","stored":"17000000","time":"17000000000"}'
)
_BUILT_IN = zstd and zstd.ZstdDict(_COMMON, is_raw=True).as_digested_dict
_LEVEL = 3
_TABLE_BYTES = 1_000  # A dictionary starts with tables for entropy coding.
_MAX_CACHED_BYTES = 2_000
_MAX_LOADED = 100
_LOADED: dict[int, Any] = {}  # An ID is a hash of its dictionary, so all indexes of a process can share this.


class Packer:
    """Compresses with one dictionary."""

    def __init__(self, dictionary: Any = _BUILT_IN) -> None:
        self._compressor = zstd and zstd.ZstdCompressor(_LEVEL, zstd_dict=dictionary)

    def pack(self, entry: bytes) -> bytes:
        """Compress an entry for storage."""
        if self._compressor is None:
            return entry
        packed: bytes = self._compressor.compress(entry, zstd.ZstdCompressor.FLUSH_FRAME)
        return packed[len(_MAGIC) :]


def unpack(base: Database, stored: bytes) -> bytes:
    """Restore the exact bytes of a stored entry. Raises `IndexDamaged` if that is impossible."""
    if stored.startswith(b"{"):
        return intact(stored)
    if zstd is None:
        raise IndexUnusable("the job index is compressed, but this Python lacks compression.zstd; use another Python")
    frame = _MAGIC + stored
    try:
        info = zstd.get_frame_info(frame)
        is_small = 0 < (info.decompressed_size or 0) <= _MAX_CACHED_BYTES
        return (_decompress_cached if is_small else _decompress)(frame, _dictionary(base, info.dictionary_id))
    except zstd.ZstdError:
        raise IndexDamaged("an entry cannot be decompressed") from None


def intact[Json: (bytes, bytes | None)](document: Json) -> Json:
    """Return stored JSON, or raise `IndexDamaged`. SQLite does not notice if the last page of a long row is zeroed."""
    if document and document.endswith(b"\0"):
        raise IndexDamaged("the end of an entry is zeroed")
    return document


def stored_packer(base: Database, number: int) -> Packer:
    """The packer for the dictionary with this ID, where 0 is the built-in one."""
    return Packer(zstd and _dictionary(base, number))


def make_dictionary(content: bytes, samples: Sequence[bytes]) -> tuple[int, str] | None:
    """The ID and the stored form of a new dictionary, or None on failure. Of `samples`, it keeps only statistics."""
    if zstd is None:
        return None
    raw = zstd.ZstdDict(_COMMON + content, is_raw=True)
    try:
        made = zstd.finalize_dict(raw, samples, len(raw) + _TABLE_BYTES, _LEVEL)
    except zstd.ZstdError:
        return None
    return made.dict_id, b64encode(made.dict_content).decode()


def dictionary_fact(number: int) -> str:
    """The name under which the table `facts` has a dictionary."""
    return f"dictionary {number}"


def _decompress(frame: bytes, dictionary: Any) -> bytes:
    return intact(bytes(zstd.ZstdDecompressor(dictionary).decompress(frame)))


# Alerting, the schedule checker and the writer each read a new entry. A decompressor serves only one frame, and
# creating it takes longer than the decompression.
_decompress_cached = lru_cache(4_096)(_decompress)


def _dictionary(base: Database, number: int) -> Any:
    if not number:
        return _BUILT_IN
    if (known := _LOADED.get(number)) is not None:
        return known
    row = base.execute("select text from facts where name = ?", (dictionary_fact(number),)).fetchone()
    if row is None or "\0" in row[0]:
        raise IndexDamaged(f"it lacks its dictionary {number}")
    if len(_LOADED) >= _MAX_LOADED:
        _LOADED.clear()
    return _LOADED.setdefault(number, zstd.ZstdDict(b64decode(row[0])).as_digested_dict)
