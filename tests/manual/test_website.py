"""The website has no broken link, shows what the Markdown shows, works offline and answers the questions of users."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from collections import Counter
from html import unescape
from pathlib import Path
from urllib.parse import unquote

import pytest
from markdown_it import MarkdownIt

from manual.website.generator import build_website
from manual.website.questions import QUESTIONS
from support.engine.installing import install_packages
from support.servers.environments import clean_variables, programs_of
from support.tree import ROOT
from support.web.chromium import chromium

pytestmark = pytest.mark.release
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]
FAULT = "LOG_SHRUNK"


@pytest.fixture(scope="module", autouse=True)
def _npm():
    if not shutil.which("npm"):
        install_packages(["npm"])


@pytest.fixture(scope="module")
def website(tmp_path_factory):
    folder = tmp_path_factory.mktemp("website")
    build_website(folder)
    return folder


@pytest.fixture(scope="module")
def visit(website):
    script = Path(__file__).parent / "website" / "visit.py"
    command = [programs_of("browser") / "python", script, chromium(), website, *QUESTIONS, FAULT]
    done = subprocess.run(command, env=clean_variables(), capture_output=True, text=True, timeout=900, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def article_of(website, page):
    place = page.relative_to(ROOT)
    file = place.with_name("index.html") if page.name == "README.md" else place.with_suffix(".html")
    return re.search(r"<article.*</article>", (website / file).read_text("utf-8"), re.S)[0]


def structure_of(html):
    """The number of blocks of each kind, and the text of all inline code."""
    blocks = re.findall(r"<(h\d|li|pre|table|td|blockquote|strong|em)\b", html)
    code = re.findall(r"<code>(.*?)</code>", re.sub(r"<pre.*?</pre>", "", html, flags=re.S), re.S)
    return Counter(blocks) + Counter(" ".join(unescape(text).split()) for text in code)


def test_every_link_of_the_website_resolves(website):
    texts = {file: file.read_text("utf-8") for file in website.rglob("*.html") if file.name != "404.html"}
    broken = []
    for file, text in texts.items():
        for place, anchor in set(re.findall(r'(?:href|src)="(?![a-z]+:)([^"#]*)#?([^"]*)"', text)):
            target = (file.parent / place).resolve() if place else file
            if not target.is_file() or (anchor and f'id="{unquote(anchor)}"' not in texts[target]):
                broken.append(f"{file.relative_to(website)}: {place}#{anchor}")
    assert len(texts) == len(PAGES)
    assert broken == []


def test_the_pages_have_the_structure_that_github_shows(website):
    github = MarkdownIt("commonmark").enable("table")
    differences = {}
    for page in PAGES:
        expected = structure_of(github.render(page.read_text("utf-8")))
        if missing := expected - structure_of(article_of(website, page)):
            differences[page.relative_to(ROOT).as_posix()] = dict(missing)
    assert differences == {}


@pytest.mark.parametrize("link", ["MISSING.md", "docs/README.md#missing"])
def test_a_broken_link_fails_the_build(tmp_path, link):
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs/README.md").write_text("# Index\n\nRead [this](PAGE.md).\n")
    (tmp_path / "docs" / "PAGE.md").write_text("# Page\n")
    (tmp_path / "README.md").write_text(f"# Overview\n\nRead [this]({link}).\n")
    with pytest.raises(SystemExit, match=re.escape(link)):
        build_website(tmp_path / "website", tmp_path)
    assert not (tmp_path / "website").exists()


def test_every_diagram_is_drawn_without_a_network(visit):
    assert visit["problems"] == []
    assert visit["diagrams"] == sum(page.read_text("utf-8").count("```mermaid\n") for page in PAGES)


def test_the_switch_turns_the_page_dark(visit):
    light, dark = ([int(part) for part in re.findall(r"\d+", colour)] for colour in visit["backgrounds"])
    assert min(light) > 200
    assert max(dark) < 50


@pytest.mark.parametrize("question", QUESTIONS)
def test_one_of_the_first_three_results_answers_the_question(visit, question):
    assert set(visit["results"][question]) & set(QUESTIONS[question]), visit["results"][question]


def test_the_search_finds_a_fault_by_its_code(visit):
    assert visit["results"][FAULT][0] == "docs/PROBLEMS"
