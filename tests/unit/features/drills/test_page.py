"""The page of a drill says what its report says, and users' text stays text."""

from __future__ import annotations

import json
import re
from base64 import b64encode
from collections import Counter
from hashlib import sha256
from html.parser import HTMLParser
from itertools import pairwise

import jsonschema_rs
import pytest

from finality.features.drills.page import page_of
from finality.features.drills.page.formatting import duration
from finality.formats.markup import plain
from support.cases.drill_reports import HOSTILE, REPORTS, goal, report, takeover
from support.tree import ROOT

VOID = {"meta", "br", "hr", "img", "input", "link", "wbr"}
LOADING = {"src", "srcset", "data", "poster", "action", "formaction", "background", "xlink:href", "style", "ping"}


class Read(HTMLParser):
    """A page as a browser takes it: elements with their attributes, texts by element, and whether all are closed."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, dict[str, str]]] = []
        self.texts: list[tuple[str, str]] = []  # path of elements, text
        self.open: list[str] = []
        self.feed(text)
        self.close()
        assert self.open == []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, {name: value or "" for name, value in attrs}))
        if tag not in VOID:
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        self.texts.append(("/".join(self.open), data))

    def text(self, inside: str = "main") -> str:
        """All text in such elements, with plain spaces."""
        return " ".join("".join(text for path, text in self.texts if inside in path.split("/")).split())

    def all(self, tag: str) -> list[dict[str, str]]:
        """The attributes of all such elements."""
        return [attributes for name, attributes in self.elements if name == tag]


PAGES = {name: Read(page_of(made)) for name, made in REPORTS.items()}
each_page = pytest.mark.parametrize("name", REPORTS)


@each_page
def test_the_report_fixtures_match_the_schema(name: str) -> None:
    schema = json.loads((ROOT / "schemas" / "drill-report.json").read_text())
    jsonschema_rs.validator_for(schema).validate(REPORTS[name])


@each_page
def test_a_page_has_valid_headings_tables_and_references(name: str) -> None:
    page = PAGES[name]
    assert page.all("html") == [{"lang": "en"}]
    assert page.text("title").startswith("Failover drill: ")
    levels = [int(tag[1]) for tag, _ in page.elements if re.fullmatch(r"h[1-6]", tag)]
    assert levels[0] == 1
    assert levels.count(1) == 1
    assert all(after <= before + 1 for before, after in pairwise(levels))
    tables = Counter(tag for tag, _ in page.elements)
    assert tables["table"] == tables["caption"] == tables["thead"]
    assert all(row.get("scope") for row in page.all("th"))
    names = Counter(row["id"] for _, row in page.elements if "id" in row)
    assert set(names.values()) == {1}
    pointed = [word for _, row in page.elements for word in row.get("aria-labelledby", "").split()]
    pointed += [row["href"].removeprefix("#") for row in page.all("a")]
    assert set(pointed) - set(names) == set()


@each_page
def test_a_page_loads_and_runs_nothing(name: str) -> None:
    text = page_of(REPORTS[name])
    page = PAGES[name]
    wrong = [(tag, row) for tag, row in page.elements if tag in {"script", "link", "iframe", "img", "object", "base"}]
    wrong += [(tag, row) for tag, row in page.elements if LOADING & set(row) or any(key[:2] == "on" for key in row)]
    wrong += [(tag, row) for tag, row in page.elements if not row.get("href", "#").startswith("#")]
    assert wrong == []
    assert re.findall(r"https?:|url\(|@import", text) == []
    (style,) = re.findall(r"<style>(.*?)</style>", text, re.S)
    (policy,) = [row["content"] for row in page.all("meta") if row.get("http-equiv") == "Content-Security-Policy"]
    known = b64encode(sha256(style.encode()).digest()).decode()
    assert policy.split("; ")[:2] == ["default-src 'none'", f"style-src 'sha256-{known}'"]


def test_user_text_is_escaped() -> None:
    """Wherever it stands: title, heading, table, drawing, attribute; and it turns no text around it."""
    page = PAGES["hostile"]
    shown = " ".join(plain(HOSTILE).split())
    assert "\\u202e" in shown
    for place in ("title", "h1", "td", "th", "pre", "figcaption", "svg", "dd"):
        assert shown in page.text(place), place
    text = page_of(REPORTS["hostile"])
    assert "\u202e" not in text
    assert "\x00" not in text
    text.encode()


def test_a_lone_surrogate_does_not_break_the_page() -> None:
    page_of(report(trouble="\ud800", verdict="broken")).encode()


def test_missing_measurements_are_shown_as_unknown() -> None:
    unknown = dict.fromkeys(
        ("published_ms", "certified_ms", "led_ms", "missed", "missed_ms", "unread", "stranded", "stranded_ms")
    )
    figures = dict.fromkeys(("lost", "doubled", "wrong", "equal"))
    said = Read(page_of(report(takeovers=[takeover(**unknown)], **figures))).text()
    assert "Recovery time unknown: the records do not show when every partition got a leader" in _spaced(said)
    assert "of the command to the first certified entry unknown: the records do not show" in _spaced(said)
    assert "east → west" + "unknown" * 4 in said
    assert "It is unknown whether all of these records were recovered" in said
    assert "It is unknown whether the 23,648 jobs had the expected outcome" in said
    assert "It is unknown whether any job has two outcomes" in said
    assert "Whether both sites' logs agree is unknown" in said
    assert "Nothing was lost" not in said


def _spaced(text: str) -> str:
    return re.sub(r"(time|command|entry|recorded|outcomes|decision)(unknown|\d)", r"\1 \2", text)


def test_the_page_gives_the_whole_recovery_time_and_point_and_blames_no_operator() -> None:
    said = _spaced(PAGES["met"].text("table"))
    assert "Recovery time 10.257 s" in said
    assert "From the fault to the start of the command 8.25 s" in said
    assert "start-up and checks until the epoch was recorded 250 ms" in said
    assert "east → west149465 ms13217" in said
    assert "Operator" not in said


def test_the_page_gives_the_pause_and_says_who_started_a_failover():
    assert "Longest pause of outcomes 1.45 s" in _spaced(PAGES["there and back twice"].text("table"))
    assert "Longest pause" not in PAGES["met"].text("table")
    assert "The longest pause of outcomes after the first fault was 640 ms." in PAGES["no takeover"].text()
    assert "From the fault to the standby's decision 8.25 s" in _spaced(PAGES["automatic"].text("table"))


def test_the_page_names_the_clusters_and_who_ran_the_drill():
    assert "Run byada@laptop" in PAGES["met"].text("header")
    assert "easteast:9092id-eastredis://east/0" in PAGES["met"].text("table")
    assert "The witness was redis://north/0." in PAGES["met"].text()


@pytest.mark.parametrize(
    ("other", "sentence"),
    [
        ({"verdict": "met", "goals": [goal("lost", 0, 0), goal("wrong", 0, 0)]}, "The drill met all of its 2 goals."),
        (
            {"verdict": "missed", "goals": [goal("certified_ms", 1500, 1540), goal("clean", 0, 1), goal("lost", 0, 0)]},
            (
                "The drill missed 2 of its 3 goals: time from the command to the first certified entry: 1.54 s (goal: "
                "at most 1.5 s); some of the drill's resources were not removed."
            ),
        ),
        (
            {"verdict": "missed", "goals": [goal("fault_ms", 60_000, None)]},
            "The drill missed 1 of its 1 goal: time from the fault to the command: unknown (goal: at most 1 min).",
        ),
        (
            {"verdict": "broken", "trouble": "no broker of west answers"},
            "The drill did not finish, so it proves none of its goals: no broker of west answers",
        ),
    ],
    ids=["met", "missed", "unknown", "broken"],
)
def test_the_verdict_comes_first_and_in_one_sentence(other: dict[str, object], sentence: str) -> None:
    said = Read(page_of(report(**other))).text("header")
    title = "Failover drill: Site killed under load"
    assert re.match(re.escape(title) + r"(✓ Goals met|✗ Goals missed|! Drill aborted)" + re.escape(sentence), said)


def test_a_real_drill_page_claims_only_what_was_verified() -> None:
    whole, part = (PAGES[name].text() for name in ("real", "real, since a saved state"))
    for said in (whole, part):
        assert "The drill used real jobs, so their expected outcomes are not known." in said
        assert "the production namespace finality, with the services that were already running" in said
        assert "it shows a planned switchover, not the loss of a site" in said
        assert "killing a site" not in said
    assert "over their common range, and with a second, independent computation." in whole
    assert "over their common range, and with the input that they refer to." in part


def test_a_broken_drill_proves_no_goal() -> None:
    said = Read(page_of(report(verdict="broken", trouble="x"))).text("table")
    assert "✓ met" not in said
    assert said.count("not proven") == 8


def test_each_check_has_an_explicit_success_and_failure_sentence() -> None:
    bad = Read(page_of(report(lost=1, doubled=2, wrong=1, equal=False, untouched=False, clean=False))).text()
    good = PAGES["met"].text()
    for well, ill in [
        ("Nothing was lost", "Lost: 1 record from the sources never reached"),
        ("No job got an outcome twice", "2 jobs got an outcome twice"),
        ("Each of the 23,648 jobs had the expected outcome", "1 job of 23,648 had an unexpected outcome"),
        ("The production namespace was not affected", "Something outside of that namespace changed"),
        ("All of the drill's resources were removed.", "Some of the drill's resources could not be removed"),
        ("Both sites' logs agree with each other", "The logs disagree"),
    ]:
        assert well in good, well
        assert ill not in good, well
        assert well not in bad, ill
        assert ill in bad, ill


@pytest.mark.parametrize(
    ("ms", "said"),
    [
        (None, "unknown"),
        (0, "0 s"),
        (850, "850 ms"),
        (1_200, "1.2 s"),
        (60_000, "1 min"),
        (125_003, "2 min 5.003 s"),
        (3_600_000, "1 h"),
        (-40, "−40 ms"),
    ],
)
def test_durations_are_exact_and_have_units(ms: int | None, said: str) -> None:
    assert duration(ms).replace("\u00a0", " ") == said


@pytest.mark.parametrize("partitions", [1, 8, 64])
def test_each_partition_has_a_lane(partitions: int) -> None:
    page = Read(page_of(report(takeovers=[takeover(partitions=partitions)])))
    bars = Counter(row.get("class") for row in page.all("rect"))
    legend = 1
    assert bars["certified"] == 2 * partitions + legend  # in the whole drill, and close up
