"""Compiles the values and conditions of a Source document into functions of a record.

A getter gives None for a value that `missing_values.py` defines as missing.

Every ingest process must compute the same value from a CEL expression, at a bounded cost. Comprehensions, map literals,
times and functions that can multiply the size of a string are therefore not available.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Container, Mapping, Sequence
from typing import Any
from urllib.parse import quote

from msgspec.structs import replace

from finality.core.cel import compile_value as compile_expression
from finality.core.cel import compiled_pattern
from finality.core.contracts.glob import Glob
from finality.core.errors import Rejected
from finality.sources.declared.missing_values import NULLS, is_missing, unlisted
from finality.sources.declared.paths import Context, Getter, compile_path, headers_of, key_of, scalar_text
from finality.sources.declared.schema import Condition, Take, Value
from finality.sources.reading.payload import clip

Test = Callable[[Any, Context], bool]
_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_IDS = ("id", "parent", "root")
FUNCTIONS = (
    *("has", "size", "contains", "startsWith", "endsWith", "matches", "int", "double", "string"),
    *("lowerAscii", "upperAscii", "trim", "split", "substring", "indexOf", "lastIndexOf"),
)
_VARIABLES: dict[str, Getter] = {
    "record": lambda item, context: context[0],
    "item": lambda item, context: item,
    "key": lambda item, context: key_of(context),
    "headers": lambda item, context: headers_of(context),
    "timestamp_ms": lambda item, context: context[3] if context[3] >= 0 else None,
}
_MISSING = ("Key not found", "null_type", "ndex out of")  # How the library reports a value that the record lacks.


def as_take(value: Value) -> Take:
    """Expand the shorthand form of a field mapping, which is only a path or a list of paths, to a full `Take`."""
    return value if isinstance(value, Take) else Take(from_=value)


def compile_value(take: Take, field: str, nulls: frozenset[str] = NULLS) -> Getter:
    """Compile a value into a getter that applies `map` and `default`. Raises ValueError (`reason; suggestion`)."""
    get = compile_origin(take, field, nulls)
    default = take.default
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


def compile_origin(take: Take, field: str, nulls: frozenset[str] = NULLS) -> Getter:
    """Compile a value into a getter that returns it as found in the record. `nulls` are the markers of a missing one.

    Raises ValueError (`reason; suggestion`).
    """
    if take.from_ is not None and take.cel is not None:  # An expression sees the record's own text.
        unchanged = frozenset(() if isinstance(take.from_, str) else ("",))
        return compile_cel(take.cel, field, compile_origin(replace(take, cel=None), field, unchanged))
    given = [origin for origin in (take.from_, take.join, take.template, take.cel, take.value) if origin is not None]
    if len(given) != 1:
        raise ValueError("must say where its value comes from; use exactly one of from, join, template, cel and value")
    nulls = unlisted(nulls, take.map)
    if take.from_ is not None:
        return _first((take.from_,) if isinstance(take.from_, str) else take.from_, nulls)
    if take.join is not None and field == "phase":
        return _joined([_first((path,), nulls) for path in take.join], field)
    if take.join is not None:  # A marker stays a part of an ID or a series, which it helps to tell from others.
        return _joined([compile_path(path) for path in take.join], field)
    if take.template is not None:
        return _filled(take.template, field)
    if take.cel is not None:
        return compile_cel(take.cel, field)
    constant = take.value
    return lambda item, context: constant


def lookup(table: Mapping[str, Any], any_case: Container[str] = ()) -> Callable[[str], Any]:
    """Build a lookup function for a table whose keys may contain `*`. An exact key wins, then the longest pattern.

    The keys in `any_case` match in any letter case.
    """
    keys = sorted((key for key in table if "*" in key), key=lambda key: (-len(key.replace("*", "")), key))
    if not keys and not any_case:
        return table.get
    lowered = {key.lower(): found for key, found in table.items() if key in any_case}
    patterns = [(key, Glob(re.sub(r"[\[?]", r"[\g<0>]", key.lower() if key in any_case else key))) for key in keys]

    def find(text: str) -> Any:
        if text in table:
            return table[text]
        lower = text.lower()
        if lower in lowered:
            return lowered[lower]
        return next((table[key] for key, glob in patterns if glob.matches(lower if key in any_case else text)), None)

    return find


def status_lookup(table: Mapping[str, Any]) -> Callable[[str], Any]:
    """Build the lookup of a phase map. A status matches in any letter case unless the map tells the cases apart.

    A code of one letter keeps its case, because systems that have such codes use `T` and `t` for different states.
    """
    meanings: defaultdict[str, set[Any]] = defaultdict(set)
    for key, phase in table.items():
        meanings[key.lower()].add(phase)
    return lookup(table, {key for key in table if len(meanings[key.lower()]) == 1 and sum(map(str.isalpha, key)) > 1})


def _first(paths: Sequence[str], nulls: frozenset[str]) -> Getter:
    getters = [compile_path(path) for path in paths]

    def first(item: Any, context: Context) -> Any:
        for get in getters:
            value = get(item, context)
            if not is_missing(value, nulls):
                return value
        return None

    def only(item: Any, context: Context) -> Any:  # Most values have one path, and every record passes here.
        value = getters[0](item, context)
        return None if type(value) is str and value in nulls else value

    return only if len(getters) == 1 else first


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
    texts = pieces[::2]
    getters = [compile_path(path) for path in pieces[1::2]]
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
        evaluate = compile_cel(condition, field)
        return lambda item, context: _is_true(evaluate(item, context), field)
    tests = []
    for path, wanted in sorted(condition.items()):
        texts = [scalar_text(one) or "" for one in (wanted if isinstance(wanted, tuple) else (wanted,))]
        get = _first((path,), unlisted(NULLS, texts))
        tests.append((get, lookup(dict.fromkeys(texts, True)), "" in texts, "*" in texts))

    def holds(item: Any, context: Context) -> bool:
        for get, find, allows_missing, allows_any in tests:
            value = get(item, context)
            if not (allows_missing if value is None else allows_any or find(scalar_text(value) or "")):
                return False
        return True

    return holds


def _is_true(value: Any, field: str) -> bool:
    if value is not None and type(value) is not bool:
        raise Rejected("BAD_FIELD", f"the CEL expression for {field} must give true or false; compare it", field)
    return value is True


def compile_cel(source: str, field: str, origin: Getter | None = None) -> Getter:
    """Compile an expression, in which the variable `value` is the result of `origin`.

    The function gives None if the expression needs a value that is missing, and raises `Rejected` for any other error.
    Raises ValueError (`reason; suggestion`).
    """
    variables = _VARIABLES if origin is None else _VARIABLES | {"value": origin}
    used: dict[str, Getter] = {}

    def names_in(tokens: list[str]) -> list[str]:
        used.update({name: variables[name] for name in _checked(["", *tokens, "", "", ""], variables)})
        return list(used)

    evaluate = compile_expression(source, names_in)

    def get(item: Any, context: Context) -> Any:
        value, error = evaluate({name: read(item, context) for name, read in used.items()})
        if error and not any(sign in error for sign in _MISSING):
            raise Rejected("BAD_FIELD", f"the CEL expression for {field} failed: {clip(error, 140)}", field)
        return value

    return get


def _checked(words: list[str], variables: Container[str]) -> list[str]:
    """The variables among an expression's tokens. Raises ValueError for anything that is not available."""
    names = []
    for at, word in enumerate(words):
        if not word.isidentifier() or word in ("true", "false", "null", "in"):
            continue
        if words[at + 1] == "(":
            if word not in FUNCTIONS:
                raise ValueError(f"uses {word[:40]}(), which is not available; use one of {', '.join(FUNCTIONS)}")
            if word == "matches":
                _check_pattern(words[at - 1], words[at + 2], words[at + 3])
        elif words[at - 1] != ".":
            if word not in variables:
                raise ValueError(f"uses the unknown name {word[:40]!r}; write record.{word[:40]} for a record's field")
            names.append(word)
    return names


def _check_pattern(before: str, literal: str, after: str) -> None:
    if before != "." or not literal.endswith(("'", '"')) or after != ")":
        raise ValueError("uses matches() without a literal pattern; write TEXT.matches('PATTERN')")
    if compiled_pattern(compile_expression(literal, lambda tokens: [])({})[0]) is None:
        raise ValueError(f"has a pattern that is not a valid regular expression (RE2): {literal[:40]}; correct it")
