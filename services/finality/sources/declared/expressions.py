"""Compiles the CEL expressions of a Source document.

Every ingest process must compute the same value at a bounded cost. Comprehensions, map literals, times and functions
that can multiply the size of a string are therefore not available.
"""

from __future__ import annotations

from collections.abc import Container
from typing import Any

from finality.core.cel import compile_value, compiled_pattern
from finality.core.errors import Rejected
from finality.sources.declared.paths import Context, Getter, headers_of, key_of
from finality.sources.reading.payload import clip

__all__ = ["FUNCTIONS", "compile_cel"]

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

    evaluate = compile_value(source, names_in)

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
    if compiled_pattern(compile_value(literal, lambda tokens: [])({})[0]) is None:
        raise ValueError(f"has a pattern that is not a valid regular expression (RE2): {literal[:40]}; correct it")
