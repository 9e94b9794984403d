"""`docs/contracts/CONTRACTS.md` has a line for every field of a contract, with type, default and a sound example."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
import yaml

from finality.core import cel
from finality.core.contracts.read_yaml import load_contract
from support.tree import ROOT

PAGE = "docs/contracts/CONTRACTS.md"
TEXT = (ROOT / PAGE).read_text("utf-8")
SCHEMA = json.loads((ROOT / "schemas" / "contract.schema.json").read_text("utf-8"))
LINE = re.compile(r"^\| `([\w.\[\]]+): (.+?)` \| (.*?) \| (.*) \|$", re.M)


class Field(NamedTuple):
    """A field of the schema. shape: its own part of it."""

    path: str
    shape: dict[str, Any]
    required: bool


def resolved(shape: dict[str, Any]) -> dict[str, Any]:
    """A part of the schema with what it refers to."""
    link = shape.get("$ref", "")
    return {**shape, **SCHEMA["$defs"][link.rpartition("/")[2]]} if link else shape


def fields(shape: dict[str, Any], path: str = "") -> Iterator[Field]:
    """Every field that holds a value and no further fields."""
    for name, part in shape["properties"].items():
        own, place = resolved(part), f"{path}{name}"
        inner = resolved(own["items"]) if own.get("type") == "array" else own
        if "properties" in inner:
            yield from fields(inner, f"{place}[]." if inner is not own else f"{place}.")
        else:
            yield Field(place.removeprefix("spec."), own, name in shape.get("required", ()))


FIELDS = {field.path: field for field in fields(resolved(SCHEMA))}
LINES = {path: (example, kind, means) for path, example, kind, means in LINE.findall(TEXT)}


def test_every_field_has_its_line() -> None:
    assert len(FIELDS) > 30
    assert len(LINES) == len(LINE.findall(TEXT)), f"{PAGE} names a field twice"
    missing, gone = FIELDS.keys() - LINES.keys(), LINES.keys() - FIELDS.keys()
    assert (missing, gone) == (set(), set()), f"{PAGE}: add a line for the first, take out the second"


@pytest.mark.parametrize("path", LINES)
def test_a_line_says_type_and_default(path: str) -> None:
    field, (_, kind, means) = FIELDS[path], LINES[path]
    assert ("required" in kind) == field.required
    words = re.findall(r"`([^`]+)`", kind)
    default = field.shape.get("default")
    assert words == ([str(default)] if isinstance(default, str | int) else [])
    assert ("number" in kind) == (field.shape.get("type") == "integer")
    assert "duration" in kind or not str(field.shape.get("pattern", "")).endswith("([0-9]+ns)?$")
    if len(field.shape.get("enum", ())) > 1:
        said = {*words, *re.findall(r"`([^`]+)`", means), *LINES[path][0].split()}
        assert set(field.shape["enum"]) <= said


EXCLUSIVE = (
    {"expect.cron", "expect.dialect", "deadline", "after[].within"},
    {"expect.onCalendar", "expect.finishBy", "after[].period", "after[].zone"},
    {"expect.every", "expect.startAt"},
    {"expect.successEvery"},
)


@pytest.mark.parametrize("chosen", EXCLUSIVE, ids=min)
def test_the_examples_are_one_sound_contract(chosen: set[str]) -> None:
    """As `finality contracts check` judges it, without a warning."""
    document: dict[str, Any] = {}
    for path, (example, _, _) in LINES.items():
        if path not in chosen and any(path in group for group in EXCLUSIVE):
            continue
        steps = path.split(".")
        level = document if steps[0] in ("apiVersion", "kind", "metadata") else document.setdefault("spec", {})
        for step in steps[:-1]:
            level = level.setdefault(step.removesuffix("[]"), [{}] if step.endswith("[]") else {})
            level = level[0] if isinstance(level, list) else level
        level[steps[-1]] = yaml.safe_load(example)
    contract, faults = load_contract(json.dumps(document), PAGE)
    assert [fault.render() for fault in faults] == []
    assert contract is not None


def test_the_contract_at_the_top_is_sound() -> None:
    (shown,) = re.findall(r"^```yaml\n(.*?)^```$", TEXT, re.M | re.S)
    assert load_contract(shown, PAGE)[1] == []


def test_all_that_a_condition_may_use_is_named() -> None:
    (part,) = re.findall(r"^## Conditions\n(.*?)^## ", TEXT, re.M | re.S)
    facts = {*cel.Facts._fields} & {"fenced", "labels", "metrics"}
    names = {*cel._TEXTS, *cel._NUMBERS, *cel._FUNCTIONS, *facts}
    assert {name for name in names if not re.search(rf"`[^`]*\b{name}\b[^`]*`", part)} == set()
