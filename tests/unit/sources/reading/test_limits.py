"""The page of limits says what the code does."""

from pathlib import Path

import pytest

from finality.core.event import MAX_EVENT_BYTES
from finality.core.job_key import MAX_KEY_BYTES
from finality.sources.reading import limits

PAGE = Path(__file__).parents[4] / "docs/sources/FILES.md"
TOLD = {
    "one record": limits.size_text(limits.MAX_BYTES),
    "values in one record": f"{limits.MAX_PARTS:,}",
    "levels in one record": str(limits.MAX_DEPTH),
    "a document over many lines": limits.size_text(limits.MAX_FILE_BYTES),
    "a YAML file": limits.size_text(limits.MAX_YAML_BYTES),
    "entries in a map or list": str(limits.MAX_ENTRIES),
    "an event, mapped": limits.size_text(MAX_EVENT_BYTES),
    "a job key": limits.size_text(MAX_KEY_BYTES),
}


@pytest.mark.parametrize("limit", TOLD)
def test_each_limit_is_documented_with_its_value(limit):
    rows = [line.split(" | ") for line in PAGE.read_text("utf-8").partition("## Limits")[2].splitlines()]
    assert [row[1] for row in rows if row[0].startswith(f"| {limit}")] == [TOLD[limit]]


def test_no_documented_limit_is_missing_from_the_code():
    table = PAGE.read_text("utf-8").partition("## Limits")[2]
    assert sum(line.startswith("| ") for line in table.splitlines()) == len(TOLD) + 2
