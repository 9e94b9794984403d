"""Internal. Lists the paths that a Source document uses, to match CSV columns and to point out misspelt paths."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from finality.sources.declared.shape import Fields, Spec, Take

__all__ = ["used_paths"]

_NO_PATHS = ("kind", "parentKind", "rootKind", "deleted", "snapshot", "endsChildren", "answers", "lease")


def used_paths(spec: Spec) -> list[tuple[str, tuple[str, ...]]]:
    """Each field with the paths that can give its value. CEL expressions are not searched."""
    found = []
    for layer in (spec, *spec.types):
        for attribute, name in zip(Fields.__struct_fields__, Fields.__struct_encode_fields__, strict=True):
            value = getattr(layer, attribute)
            if name in _NO_PATHS or value is None:
                continue
            named = {f"{name}.{key}": item for key, item in value.items()} if type(value) is dict else {name: value}
            found += [(field, paths) for field, item in named.items() for paths in _paths(item)]
    return list(dict.fromkeys(found))


def _paths(value: Any) -> Iterator[tuple[str, ...]]:
    if isinstance(value, Take):
        yield from _paths(value.from_)
        yield from ((path,) for path in (*(value.join or ()), *re.findall(r"\{([^{}]*)\}", value.template or "")))
    elif value:
        yield (value,) if isinstance(value, str) else value
