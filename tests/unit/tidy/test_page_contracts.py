"""`docs/contracts/FIELDS.md` has a line for every field of a contract, with type, default and a sound example."""

from __future__ import annotations

import json
import re
from typing import Any

import pytest
import yaml

from finality.core import cel
from finality.core.contracts.read_yaml import load_contract
from manual.contract_fields import COMMAND, FIELDS, page
from support.tree import ROOT

PAGE = "docs/contracts/FIELDS.md"
TEXT = (ROOT / PAGE).read_text("utf-8")
GUIDE = (ROOT / "docs/contracts/CONTRACTS.md").read_text("utf-8")
LINE = re.compile(r"^\| `([\w.\[\]]+): (.+?)` \| (.*?) \| (.*) \|$", re.M)
LINES = {path: (example, kind, means) for path, example, kind, means in LINE.findall(TEXT)}


def test_the_page_is_up_to_date() -> None:
    assert page() == TEXT, f"The table of fields is out of date. Run: {COMMAND}"


def test_every_contract_field_is_documented_once() -> None:
    assert len(FIELDS) > 30
    assert len(LINES) == len(LINE.findall(TEXT)), f"{PAGE} names a field twice"
    missing = FIELDS.keys() - LINES.keys()
    gone = LINES.keys() - FIELDS.keys()
    assert missing == set(), "contract_fields.toml: add the first, take out the second"
    assert gone == set(), "contract_fields.toml: add the first, take out the second"


@pytest.mark.parametrize("path", LINES)
def test_field_entry_documents_type_and_default(path: str) -> None:
    field = FIELDS[path]
    (_, kind, means) = LINES[path]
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
def test_field_examples_combine_into_a_valid_contract(chosen: set[str]) -> None:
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


def test_guide_example_contract_is_valid() -> None:
    (shown,) = re.findall(r"^```yaml\n(.*?)^```$", GUIDE, re.M | re.S)
    assert load_contract(shown, PAGE)[1] == []


def test_all_condition_variables_and_functions_are_documented() -> None:
    (part,) = re.findall(r"^## Conditions\n(.*?)^## ", GUIDE, re.M | re.S)
    facts = {*cel.Facts._fields} & {"fenced", "labels", "metrics"}
    names = {*cel._TEXTS, *cel._NUMBERS, *cel._FUNCTIONS, *facts}
    assert {name for name in names if not re.search(rf"`[^`]*\b{name}\b[^`]*`", part)} == set()
