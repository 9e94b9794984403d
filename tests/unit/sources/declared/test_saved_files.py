"""Files as people save them: with spelled dates, separators of thousands and invisible characters."""

from __future__ import annotations

import json

import pytest

from finality.core.errors import Rejected
from finality.sources.declared.schema import Take
from finality.sources.declared.times import time_reader
from finality.sources.suggesting.suggest import suggest_for_file
from support.command import finality
from support.contract_documents import tree

AFTERNOON = "1777903500000000000"  # 2026-05-04T14:05:00Z


@pytest.mark.parametrize(
    "text",
    [
        "2026/05/04 14:05:00",
        "2026.5.4 14:05",
        "2026-05-04 14:05",
        "2026-05-04T14:05Z",
        "2026-05-04 2:05:00 PM",
        "2026-05-04 16:05:00 +0200 CEST",
        "Mon, 04 May 2026 14:05:00 GMT",
        "Mon May  4 14:05:00 2026",
        "Mon May 04 14:05:00 UTC 2026",
        "Mon May 04 2026 10:05:00 GMT-0400 (Eastern Daylight Time)",
        "May 4, 2026, 2:05\u202fPM",
        "Monday, May 4th, 2026 at 2:05:00 pm",
        "04/May/2026:16:05:00 +0200",
        "04-MAY-2026 02.05.00.000000 PM",
    ],
)
def test_a_time_with_one_meaning_needs_no_format(text):
    assert time_reader(Take(), "at", "UTC")(text, [])[0] == AFTERNOON


@pytest.mark.parametrize(
    "text", ["04/05/2026 14:05", "04-May-26 14:05", "May 4, 2026 14:05 CST", "Feb 30, 2026 14:05", "2026/5/4 14:05 PM"]
)
def test_an_ambiguous_or_impossible_time_is_rejected(text):
    with pytest.raises(Rejected):
        time_reader(Take(), "at", "UTC")(text, [])


def table(folder, *rows):
    file = folder / "runs.csv"
    lines = ["run_id,job_name,status,started,ended,rows"]
    lines += [",".join(f'"{cell}"' for cell in (number, *row)) for number, row in enumerate(rows, 1)]
    file.write_text("\n".join(lines), "utf-8")
    (folder / "draft.yaml").write_text(suggest_for_file(file), "utf-8")
    return file


def document(folder, *words):
    return json.loads(finality(*words, "--json", folder=folder).out)


def checked(folder):
    return document(folder, "sources", "check", "--mapping", "draft.yaml", "runs.csv")


@pytest.mark.parametrize(
    ("start", "end"),
    [
        ("5/4/2026, 2:05:00\u202fPM", "5/13/2026, 2:05:00\u202fPM"),
        ("04/05/2026 14:05:00,000", "13/05/2026 14:05:00,000"),
        ("04-MAY-26 02.05.00.000000 PM", "04-MAY-26 02.09.00.000000 PM"),
        ("20260504_140500", "20260504_140900"),
    ],
)
def test_a_draft_states_the_format_that_any_of_its_columns_shows(tmp_path, start, end):
    table(tmp_path, ("load", "success", start, end, "1"))
    assert checked(tmp_path)["jobs"][0]["started"] == AFTERNOON


def run_of(name, rows="1"):
    return name, "success", "2026-05-04 14:05:00Z", "2026-05-04 14:09:00Z", rows


@pytest.mark.parametrize(("rows", "is_decimal"), [("5,100", False), ("1,234,567.5", False), ("0,930", True)])
def test_decimal_commas_are_advised_only_where_a_comma_cannot_separate_thousands(tmp_path, rows, is_decimal):
    table(tmp_path, run_of("load", rows), run_of("load"))
    for text in ((tmp_path / "draft.yaml").read_text(), " ".join(checked(tmp_path)["unknown_words"])):
        assert ("decimal" in text) == is_decimal
        assert ("thousands" in text) == (not is_decimal)


@pytest.mark.parametrize(
    ("name", "selected", "shown"),
    [
        ("daily\u00a0load", "daily load", "daily<U+00A0>load"),
        ("daily\u200b load", "daily l*", "daily<U+200B> load"),
        ("daily load", "daily\u00a0load", "daily<U+00A0>load"),
    ],
)
def test_a_name_that_differs_invisibly_gets_a_warning_in_the_document(tmp_path, name, selected, shown):
    table(tmp_path, *map(run_of, (name, selected.replace("*", "oad"), "other load") * 2))
    (tmp_path / "contract.yaml").write_text(json.dumps(tree({"selector": {"series": selected}})))
    found = document(tmp_path, "contracts", "dry-run", "--mapping", "draft.yaml", "contract.yaml", "runs.csv")
    (warning,) = found["warnings"]
    assert found["selected"] == 2
    assert "does not select 2 jobs" in warning
    assert shown in warning
    assert shown in checked(tmp_path)["warnings"][0]


def test_the_document_of_a_dry_run_has_the_warnings_about_its_input(tmp_path):
    table(tmp_path, run_of("load", "5,100"), run_of("load"))
    with (tmp_path / "draft.yaml").open("a") as draft:
        draft.write("  url: misspelt\n")
    (tmp_path / "contract.yaml").write_text(json.dumps(tree({"selector": {"series": "load"}})))
    found = document(tmp_path, "contracts", "dry-run", "--mapping", "draft.yaml", "contract.yaml", "runs.csv")
    assert ["thousands" in found["warnings"][0], "misspelt" in found["warnings"][1]] == [True, True]
    assert "misspelt" in checked(tmp_path)["warnings"][0]
