"""Writes the table of contract fields: PYTHONPATH=tests .venv/bin/python -m manual.contract_fields

The fields, types, limits, defaults and allowed values come from the contract's JSON Schema. `contract_fields.toml`
adds an example and the meaning of each field.
"""

from __future__ import annotations

import json
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from support.tree import ROOT

PAGE = ROOT / "docs/contracts/FIELDS.md"
COMMAND = "PYTHONPATH=tests .venv/bin/python -m manual.contract_fields"

_SCHEMA = json.loads((ROOT / "schemas/contract.schema.json").read_text("utf-8"))
_DURATION_PATTERN_END = "([0-9]+(?:\\.[0-9]+)?)ns)?$"
_TEXT = """\
<!-- Generated from the code. Do not edit; run {command} -->

# Fields of a contract

This table has every field of a [contract](CONTRACTS.md). `apiVersion`, `kind` and `metadata` are at the top level,
and all others go under `spec`. A required field is needed only if you use its parent. Editors can validate a contract
with [its JSON Schema](../../schemas/contract.schema.json).

| Field and example | Type and default | Description |
| --- | --- | --- |
{rows}
"""


class Field(NamedTuple):
    """A field that holds a value. `shape` is its part of the schema, and `list_limit` limits the list that it is in."""

    path: str
    shape: dict[str, Any]
    required: bool
    list_limit: int | None


def _resolved(shape: dict[str, Any]) -> dict[str, Any]:
    link = shape.get("$ref", "")
    return {**shape, **_SCHEMA["$defs"][link.rpartition("/")[2]]} if link else shape


def _fields(shape: dict[str, Any], prefix: str = "", list_limit: int | None = None) -> Iterator[Field]:
    for name, part in shape["properties"].items():
        own = _resolved(part)
        path = f"{prefix}{name}"
        if "properties" in own:
            yield from _fields(own, f"{path}.")
        elif "properties" in (item := _resolved(own.get("items", {}))):
            yield from _fields(item, f"{path}[].", own.get("maxItems"))
        else:
            yield Field(path.removeprefix("spec."), own, name in shape.get("required", ()), list_limit)


FIELDS = {field.path: field for field in _fields(_resolved(_SCHEMA))}


def page() -> str:
    """The text of the page."""
    descriptions = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))
    if undescribed := FIELDS.keys() - descriptions.keys():
        raise KeyError(f"Describe these fields in contract_fields.toml: {sorted(undescribed)}")
    rows = []
    previous_parent = ""
    for path, description in descriptions.items():
        field = FIELDS[path]
        parent = path.rpartition("[]")[0]
        sentences = [description["meaning"], *_unnamed_values(field, description["meaning"])]
        if field.list_limit and parent != previous_parent:
            sentences.append(f"The list has at most {field.list_limit} items.")
        rows.append(f"| `{path}: {description['example']}` | {_type_and_default(field)} | {' '.join(sentences)} |")
        previous_parent = parent
    return _TEXT.format(command=COMMAND, rows="\n".join(rows))


def _choices(shape: dict[str, Any]) -> list[str]:
    return shape.get("anyOf", [shape])[0].get("enum", [])


def _unnamed_values(field: Field, meaning: str) -> list[str]:
    """A sentence with the allowed values, unless the meaning or the default already names them all."""
    choices = _choices(field.shape)
    named = [choice for choice in choices if f"`{choice}`" in meaning or choice == field.shape.get("default")]
    if len(choices) < 2 or named == choices:
        return []
    return [f"The values are {', '.join(f'`{choice}`' for choice in choices[:-1])} and `{choices[-1]}`."]


def _type_and_default(field: Field) -> str:
    default = field.shape.get("default")
    parts = [_type(field.shape)]
    if field.required:
        parts.append("required")
    if isinstance(default, str | int):
        parts.append(f"`{default}`")
    return ", ".join(parts)


def _type(shape: dict[str, Any]) -> str:
    if _choices(shape):
        return "word"
    if shape.get("pattern", "").endswith(_DURATION_PATTERN_END):
        return "duration"
    match shape["type"]:
        case "integer":
            return f"number from {shape['minimum']:,} to {shape['maximum']:,}"
        case "array":
            return f"list of up to {shape['maxItems']}"
        case "object":
            return f"map of up to {shape['maxProperties']}"
        case other:
            return other


if __name__ == "__main__":
    PAGE.write_text(page(), "utf-8", newline="\n")
