"""A reader finds every decision record without an index: by its title, and by any number that it has ever had."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from support.tree import ROOT, files, name_of, text_of

FOLDER = ROOT / "docs/internals/adr"
RECORDS = sorted(FOLDER.glob("*.md"))
CITATION = re.compile(r"\b(?:ADR|[Dd]ecision) (\d+)\b")


def numbers_of(record: Path) -> list[int]:
    """The record's own number, and those of the records that it has replaced."""
    replaced = re.findall(r"^This record includes (.+)\.$", record.read_text("utf-8"), re.M)
    return [int(record.name[:4]), *map(int, CITATION.findall(" ".join(replaced)))]


def known_numbers() -> list[int]:
    return sorted(number for record in RECORDS for number in numbers_of(record))


def test_the_internals_link_to_the_folder() -> None:
    assert "](adr)" in (FOLDER.parent / "README.md").read_text("utf-8")


@pytest.mark.parametrize("record", RECORDS, ids=name_of)
def test_a_record_has_a_descriptive_name_and_a_title_with_its_number(record: Path) -> None:
    assert re.fullmatch(r"\d{4}(-[a-z0-9]+){2,}\.md", record.name)
    assert record.read_text("utf-8").startswith(f"# {int(record.name[:4])}. ")


def test_each_number_belongs_to_exactly_one_record() -> None:
    numbers = known_numbers()
    assert numbers == list(range(1, len(numbers) + 1))


def test_every_cited_number_has_a_record() -> None:
    cited = {
        int(number)
        for path in files()
        if not path.is_relative_to(ROOT / "tests/data")
        for number in CITATION.findall(text_of(path) or "")
    }
    assert 37 in cited
    assert cited - set(known_numbers()) == set()
