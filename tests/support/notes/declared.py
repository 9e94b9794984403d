"""Finds the collections of notes that the product declares."""

from __future__ import annotations

from importlib import import_module
from pathlib import Path

import finality
from finality.core.note_collections import Collection


def declared_collections():
    """Every collection, ordered by kind."""
    package = Path(finality.__file__).parent
    found = set()
    for path in package.rglob("*.py"):
        if "= Collection(" in path.read_text("utf-8"):
            module = import_module(".".join(path.relative_to(package.parent).with_suffix("").parts))
            found |= {value for value in vars(module).values() if isinstance(value, Collection)}
    return sorted(found, key=lambda collection: collection.kind)
