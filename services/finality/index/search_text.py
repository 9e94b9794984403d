"""Turns text and labels into the forms under which the job index finds them."""

from __future__ import annotations

import re
from functools import lru_cache
from hashlib import blake2b

from finality.index.database import Database

SHARED_TEXTS = "shared texts"
_BEFORE_LABEL = re.compile(r",(?=\s*[^\s=,]+\s*=)")


def shares_texts(base: Database) -> bool:
    """Whether the column `text` of a job omits the name of its series. Only new SQLite files have this setting."""
    return base.execute("select 1 from facts where name = ?", (SHARED_TEXTS,)).fetchone() is not None


def searchable(text: str) -> str:
    """Normalize text for searching: remove its case, and the characters that SQLite cannot search for."""
    text = text.casefold().replace("\0", " ")
    return text if text.isascii() else text.encode(errors="replace").decode()


def labels_in(text: str) -> tuple[str, ...]:
    """Read a search text such as `team = data, host=n2` as labels, or return () if it is not a list of labels."""
    pairs = [part.partition("=") for part in _BEFORE_LABEL.split(text)]
    is_list = all(equals and len(name.split()) == 1 for name, equals, _ in pairs)
    return tuple(f"{name.strip()}={value.strip()}" for name, _, value in pairs) if is_list else ()


@lru_cache(8_192)
def tag_of(text: str, kind: str = "label") -> str:
    """A fixed-length token for a label (`name=value`), a parent's key or a prefix of keys, which is found exactly."""
    return blake2b(text.encode(errors="replace"), digest_size=8, person=kind.encode()).hexdigest()
