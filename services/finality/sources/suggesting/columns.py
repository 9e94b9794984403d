"""Flattens sample records into columns: one for each path to a string, number or boolean."""

import json
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from finality.sources.declared.csv_tables import plain_name
from finality.sources.declared.missing_values import PLACEHOLDERS, is_missing
from finality.sources.declared.paths import MEMBER_NAME, scalar_text

_MAX_COLUMNS = 500
_MAX_DEPTH = 5
_WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+|[^\W\d_]+")
_GLUED = re.compile(  # SQL drops the case that separates the words of `StartTime` and `JobID`.
    r"(?<=\w{3})(?=(?:(?:date)?time(?:stamp)?|date|name|(?<!val)(?<!pa)id|(?<=ed)(?:at|on|by))\b)"
    r"|(?:(?<=job|run)|(?<=task|real)|(?<=actual))(?=start|end|stop|finish)"
)
_PLAIN_STEP = re.compile(r"""[^.\[\]"'{}$][^.\[\]"'{}]*""")
_PLAIN_YAML = re.compile(r"(?!(?:y|n|yes|no|on|off|true|false|null)$)[a-z_$][a-z0-9_./-]*", re.IGNORECASE | re.ASCII)


@dataclass(frozen=True, eq=False)
class Column:
    """One path and its values, by sample index. `name` is the last path segment, without case or separators."""

    path: str
    name: str
    values: dict[int, Any]

    @cached_property
    def texts(self) -> list[str]:
        """The distinct values as text, in the order of their first appearance."""
        return list(dict.fromkeys(map(self.text, self.values)))

    @cached_property
    def steps(self) -> list[str]:
        """The segments of the path, each as lower-case words with spaces between them."""
        steps = re.findall(r'[^.\[\]"]+', re.sub(r"\[\w+=.*?\]", "", self.path))
        return [_GLUED.sub(" ", " ".join(_WORD.findall(step)).lower()) for step in steps] or [""]

    def text(self, row: int) -> str:
        """The value in one sample, or "" if it has none."""
        return scalar_text(self.values.get(row)) or ""


def whole_words(pattern: str) -> re.Pattern[str]:
    """Compile a pattern that matches only whole words in the steps of a column."""
    return re.compile(rf"\b(?:{pattern})\b")


def quoted(text: str) -> str:
    """A printable text as a YAML scalar."""
    return text if _PLAIN_YAML.fullmatch(text) else json.dumps(text, ensure_ascii=False)


def _members(box: dict[str, Any], prefix: str = "", depth: int = 0) -> Iterator[tuple[str, str, Any]]:
    for name, value in box.items():
        if not name.isprintable() or '"' in name or len(prefix) + len(name) > 200:
            continue
        is_plain = _PLAIN_STEP.fullmatch(name) or (name == MEMBER_NAME and not prefix)
        path = f"{prefix}.{name}".removeprefix(".") if is_plain else f'{prefix}["{name}"]'
        if type(value) is not dict:
            yield path, name, value
            if name == "conditions" and type(value) is list:
                yield from _final_condition(value, path)
        elif depth < _MAX_DEPTH:
            yield from _members(value, path, depth + 1)


def _final_condition(conditions: list[Any], path: str) -> Iterator[tuple[str, str, Any]]:
    """Yield the fields of the condition that gives a run's result. Other conditions describe intermediate steps."""
    for condition in conditions:
        if type(condition) is dict and condition.get("type") in ("Completed", "Succeeded"):
            for name in ("state", "status", "message"):
                yield f"{path}[type={condition['type']}].{name}", name, condition.get(name)


def columns_of(samples: Sequence[dict[str, Any]]) -> list[Column]:
    """The columns, in the order of their first appearance, and without the values that a mapping takes as missing."""
    found: dict[str, Column] = {}
    for row, sample in enumerate(samples):
        for path, name, value in _members(sample):
            if scalar_text(value) and not is_missing(value) and (path in found or len(found) < _MAX_COLUMNS):
                if path not in found:
                    found[path] = Column(path, plain_name(name.rpartition(".")[2]), {})
                found[path].values[row] = value
    for path, column in found.items():
        if all(text in PLACEHOLDERS or re.search("[0-9]", text) for text in column.texts):
            values = {row: value for row, value in column.values.items() if not is_missing(value, PLACEHOLDERS)}
            found[path] = Column(path, column.name, values)
    return [column for column in found.values() if column.values]


def keyed_in(samples: Sequence[dict[str, Any]]) -> dict[str, list[dict[str, Any]]]:
    """Find objects that map IDs to similar records. Return the records, keyed by the `each` path that reads them."""
    found: dict[str, list[dict[str, Any]]] = {}
    for sample in samples:
        inner = [(name, box) for name, box in sample.items() if name.isprintable() and _PLAIN_STEP.fullmatch(name)]
        for path, box in (("", sample), *inner[:_MAX_COLUMNS]):
            if type(box) is dict and box and all(type(one) is dict for one in box.values()):
                shapes = [set(one) for one in box.values()]
                if (path or len(box) > 1) and 2 * len(set.intersection(*shapes)) >= min(map(len, shapes)) > 1:
                    found.setdefault(f"{path}[*]", []).extend({**one, MEMBER_NAME: name} for name, one in box.items())
    return found


def lists_in(samples: Sequence[dict[str, Any]]) -> dict[str, list[dict[str, Any]]]:
    """The objects in each list of the samples, by the list's path."""
    found: dict[str, list[dict[str, Any]]] = {}
    for sample in samples:
        for path, _, value in _members(sample):
            if type(value) is list and (path in found or len(found) < _MAX_COLUMNS):
                found.setdefault(path, []).extend(item for item in value if type(item) is dict)
    return {path: items for path, items in found.items() if items}
