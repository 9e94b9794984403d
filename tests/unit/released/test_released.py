"""What the last release offered still exists, unless it was removed on purpose and the upgrade page says so."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from support.released_source import LAST_RELEASE
from support.tree import ROOT
from support.visible import PARTS, functions, missing, moved_parameters, new_required_parameters

RECORD_FILE = Path(__file__).with_name(f"{LAST_RELEASE}.json")
RECORD = json.loads(RECORD_FILE.read_text("utf-8"))
RECORD["commands"] = {command["words"]: command["options"] for command in RECORD["commands"]}
UPGRADE_PAGE = ROOT / "docs/operate/UPGRADE.md"

# Each key is a path in the record, such as ("commands", "jobs list", "--limit"). Its value is the text with which the
# upgrade page names the removal.
REMOVED_ON_PURPOSE = {
    ("commands", "jobs rebuild"): "`jobs rebuild`",
    ("commands", "setup redis-users", "--serve"): "`setup redis-users` takes neither `--serve`",
    ("settings", "manual", "outputs.job_table"): "the settings `outputs.job_table` and",
    ("settings", "manual", "outputs.job_table_rows"): "`outputs.job_table_rows`",
}


def test_every_part_of_the_record_is_compared():
    assert RECORD.keys() - {"commit"} == PARTS.keys()


@pytest.mark.parametrize("part", PARTS)
def test_a_released_name_is_only_removed_on_purpose(part):
    assert RECORD[part]
    assert set(missing(RECORD[part], PARTS[part](), (part,))) == {
        path for path in REMOVED_ON_PURPOSE if path[0] == part
    }


def test_the_upgrade_page_names_every_removal():
    page = " ".join(UPGRADE_PAGE.read_text("utf-8").split())
    assert [path for path, text in REMOVED_ON_PURPOSE.items() if path[-1] not in text or text not in page] == []


@pytest.mark.parametrize("check", [moved_parameters, new_required_parameters])
def test_calls_of_the_supported_python_interface_still_work(check):
    present = functions()
    found = {place: check(names, present[place]) for place, names in RECORD["signatures"].items() if place in present}
    assert "finality.client:Finality.__init__" in found
    assert {place: names for place, names in found.items() if names} == {}


@pytest.mark.outside_data
def test_the_record_equals_the_independent_one(outside_data):
    assert RECORD_FILE.read_bytes() == (outside_data.parent / "released" / RECORD_FILE.name).read_bytes()


@pytest.mark.parametrize(
    ("present", "gone"),
    [
        ({"list": ["--json", "--site", "--limit"], "show": [], "close": []}, []),
        ({"list": ["--json"], "show": []}, [("list", "--site")]),
        ({"show": []}, [("list",)]),
    ],
)
def test_removed_names_are_reported_and_new_ones_are_not(present, gone):
    assert list(missing({"list": ["--json", "--site"], "show": []}, present)) == gone


@pytest.mark.parametrize(
    ("function", "moved", "required"),
    [
        (lambda a, b=1, c=1: None, [], []),
        (lambda a, c=1, b=1: None, ["b"], []),
        (lambda a, b=1, *, c: None, [], ["c"]),
    ],
)
def test_a_signature_that_breaks_callers_is_reported(function, moved, required):
    assert moved_parameters(["a", "b"], function) == moved
    assert new_required_parameters(["a", "b"], function) == required
