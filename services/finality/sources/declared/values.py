"""Compiles the values and conditions of a Source document into functions of a record.

Null and the empty string both mean that a value is missing, because CSV cannot tell them apart.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote

from msgspec.structs import replace

from finality.core.contracts.glob import Glob
from finality.core.errors import Rejected
from finality.sources.declared.expressions import compile_cel
from finality.sources.declared.paths import Context, Getter, compile_path, scalar_text
from finality.sources.declared.schema import Condition, Take, Value

__all__ = ["Test", "as_take", "compile_condition", "compile_origin", "compile_value", "lookup"]

Test = Callable[[Any, Context], bool]
_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_IDS = ("id", "parent", "root")


def as_take(value: Value) -> Take:
    """Expand the shorthand form of a field mapping, which is only a path or a list of paths, to a full `Take`."""
    return value if isinstance(value, Take) else Take(from_=value)


def compile_value(take: Take, field: str) -> Getter:
    """Compile a value into a getter that applies `map` and `default`. Raises ValueError (`reason; suggestion`)."""
    get, default = compile_origin(take, field), take.default
    if not take.map and default is None:
        return get
    find = lookup(take.map) if take.map else None

    def converted(item: Any, context: Context) -> Any:
        value = get(item, context)
        if find is not None:
            text = scalar_text(value)
            value = find(text) if text else None
        return default if value is None or value == "" else value

    return converted


def compile_origin(take: Take, field: str) -> Getter:
    """Compile a value into a getter that returns it as found in the record.

    Raises ValueError (`reason; suggestion`).
    """
    if take.from_ is not None and take.cel is not None:
        return compile_cel(take.cel, field, compile_origin(replace(take, cel=None), field))
    given = [origin for origin in (take.from_, take.join, take.template, take.cel, take.value) if origin is not None]
    if len(given) != 1:
        raise ValueError("must say where its value comes from; use exactly one of from, join, template, cel and value")
    if isinstance(take.from_, str):
        return compile_path(take.from_)
    if take.from_ is not None:
        return _first([compile_path(path) for path in take.from_])
    if take.join is not None:
        return _joined([compile_path(path) for path in take.join], field)
    if take.template is not None:
        return _filled(take.template, field)
    if take.cel is not None:
        return compile_cel(take.cel, field)
    constant = take.value
    return lambda item, context: constant


def lookup(table: Mapping[str, Any]) -> Callable[[str], Any]:
    """Build a lookup function for a table whose keys may contain `*`. An exact key wins, then the longest pattern."""
    keys = sorted((key for key in table if "*" in key), key=lambda key: (-len(key.replace("*", "")), key))
    if not keys:
        return table.get
    patterns = [(Glob(re.sub(r"[\[?]", r"[\g<0>]", key)), table[key]) for key in keys]

    def find(text: str) -> Any:
        if text in table:
            return table[text]
        return next((found for pattern, found in patterns if pattern.matches(text)), None)

    return find


def _first(getters: list[Getter]) -> Getter:
    def first(item: Any, context: Context) -> Any:
        for get in getters:
            value = get(item, context)
            if value is not None and value != "":
                return value
        return None

    return first


def _part(value: Any, field: str) -> str:
    """Return one part of a joined value.

    An ID that may have lost digits as a float counts as missing, so that two jobs cannot merge.
    """
    if field in _IDS and type(value) is float and abs(value) >= 2**53:
        return ""
    return scalar_text(value) or ""


def _joined(getters: list[Getter], field: str) -> Getter:
    """Build a getter that joins parts with `/`.

    A status may lack some parts, but any other value needs all of them. IDs escape `/`, so that they stay distinct.
    """
    enough = any if field == "phase" else all

    def joined(item: Any, context: Context) -> Any:
        parts = [_part(get(item, context), field) for get in getters]
        if field in _IDS:
            parts = [part.replace("%", "%25").replace("/", "%2F") for part in parts]
        return "/".join(parts) if enough(parts) else None

    return joined


def _filled(template: str, field: str) -> Getter:
    pieces = _PLACEHOLDER.split(template)
    texts, getters = pieces[::2], [compile_path(path) for path in pieces[1::2]]
    if any("{" in text or "}" in text for text in texts):
        raise ValueError("has an unmatched brace; write each path in braces, such as 'run {job.id}'")
    if len(getters) > 16:
        raise ValueError("has more than 16 placeholders; use fewer")

    def filled(item: Any, context: Context) -> Any:
        result = texts[0]
        for get, text in zip(getters, texts[1:], strict=True):
            part = _part(get(item, context), field)
            if not part:
                return None
            result += (quote(part, safe="", errors="replace") if field == "url" and result else part) + text
        return result

    return filled


def compile_condition(condition: Condition, field: str) -> Test:
    """Compile a condition into a predicate on records. Raises ValueError (`reason; suggestion`)."""
    if isinstance(condition, str):
        get = compile_cel(condition, field)
        return lambda item, context: _is_true(get(item, context), field)
    tests = []
    for path, wanted in sorted(condition.items()):
        texts = [scalar_text(one) or "" for one in (wanted if isinstance(wanted, tuple) else (wanted,))]
        tests.append((compile_path(path), lookup(dict.fromkeys(texts, True)), "" in texts, "*" in texts))

    def holds(item: Any, context: Context) -> bool:
        for get, find, allows_missing, allows_any in tests:
            value = get(item, context)
            if not (allows_missing if value is None or value == "" else allows_any or find(scalar_text(value) or "")):
                return False
        return True

    return holds


def _is_true(value: Any, field: str) -> bool:
    if value is not None and type(value) is not bool:
        raise Rejected("BAD_FIELD", f"the CEL expression for {field} must give true or false; compare it", field)
    return value is True
