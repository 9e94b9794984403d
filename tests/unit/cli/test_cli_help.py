"""Help says what a command does, shows one use of it, and fits on a page; shells can complete the words."""

from __future__ import annotations

import json
import os
import re
import shlex
import sys
from collections.abc import Iterator
from contextlib import redirect_stdout
from functools import reduce
from io import StringIO
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
import typer
from rich.cells import cell_len

from finality import __version__
from finality.accelerator import ACCELERATOR
from finality.cli.command_table import COMMANDS, OPTIONS
from finality.cli.main import command_line
from support.command import finality
from support.records.mapped_files import DATA
from support.terminal import Terminal
from support.tree import ROOT

TREE: Any = typer.main.get_command(command_line())  # takes a tenth of a second, so it is built once


def commands() -> Iterator[tuple[str, ...]]:
    """The words of every command and group."""
    yield from _below(TREE, ())


def _below(command: Any, words: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    yield words
    for name, inner in getattr(command, "commands", {}).items():
        yield from _below(inner, (*words, name))


ALL = list(commands())


def is_group(words: tuple[str, ...]) -> bool:
    """Groups hold commands and do nothing by themselves."""
    return any(len(other) == len(words) + 1 and other[: len(words)] == words for other in ALL)


def command_of(words: tuple[str, ...]) -> Any:
    return reduce(lambda group, word: group.commands[word], words, TREE)


def help_of(words: tuple[str, ...], width: int) -> str:
    page = StringIO()
    with patch.dict(os.environ, COLUMNS=str(width), NO_COLOR="1"), redirect_stdout(page):
        assert TREE.main([*words, "--help"], "finality", standalone_mode=False) == 0
    return page.getvalue()


def test_the_commands_that_people_rely_on_exist() -> None:
    known = {" ".join(words) for words in ALL}
    wanted = {"demo", "replay", "run", "verify"}
    wanted |= {f"stack {verb}" for verb in ("up", "status", "logs", "down")}
    wanted |= {f"setup {verb}" for verb in ("apply", "check")}
    wanted |= {f"sources {verb}" for verb in ("list", "check")}
    wanted |= {f"contracts {verb}" for verb in ("check", "apply", "dry-run", "list")}
    wanted |= {f"jobs {verb}" for verb in ("list", "show", "quarantine", "release")}
    wanted |= {f"dead-letters {verb}" for verb in ("list", "show", "replay")}
    assert wanted <= known


def test_help_names_commands_in_the_order_in_which_people_need_them() -> None:
    page = help_of((), 100)
    assert re.findall(r"^│ ([a-z][a-z-]+) +[A-Z]", page, re.M) == list(COMMANDS)


def test_help_lists_every_global_option() -> None:
    assert list(OPTIONS) == [*(option.opts[0] for option in TREE.params), "--help"]


def test_help_groups_the_commands_by_task() -> None:
    panels = re.findall(r"^╭─ (.+?) ─+╮\n(.*?)^╰", help_of((), 100), re.M | re.S)
    assert [(title, " ".join(re.findall(r"^│ ([a-z-]+)", rows, re.M))) for title, rows in panels[1:]] == [
        ("Get started", "demo serve exec"),
        ("Sources", "sources replay dead-letters interfaces kubernetes"),
        ("Contracts", "contracts diff apply rollouts"),
        ("Monitor", "jobs series alerts actions causes report summaries"),
        ("Capacity", "agent fleets decisions"),
        ("Operate", "setup config run api audit"),
        ("Recover", "backup restore site drills verify archive"),
        ("Develop", "stack simulate"),
    ]


def test_only_options_that_take_a_value_show_a_type(tmp_path: Path) -> None:
    page = finality("serve", "-h", folder=tmp_path).out
    assert re.search(r"--listen +<str> ", page)
    assert re.search(r"--local +Also start", page)


@pytest.mark.parametrize("words", ALL, ids=lambda words: " ".join(words) or "finality")
def test_help_fits_and_shows_an_example(words: tuple[str, ...]) -> None:
    page = help_of(words, 100)
    assert [line for line in page.splitlines() if cell_len(line) > 100] == []
    assert "<bool>" not in page
    if not is_group(words):
        example = re.search(r"Example: (finality [^\n]+)", page)
        assert example, "no example"
        assert example.group(1).startswith(" ".join(("finality", *words))), example.group(1)


@pytest.mark.parametrize("words", ALL, ids=lambda words: " ".join(words) or "finality")
def test_every_option_has_help_text(words: tuple[str, ...]) -> None:
    assert [parameter.name for parameter in command_of(words).params if not getattr(parameter, "help", "")] == []


def test_the_version_is_the_package_s(tmp_path: Path) -> None:
    expected = (0, f"finality {__version__}\n", f"accelerator: {ACCELERATOR.status}\n")
    assert finality("--version", folder=tmp_path) == expected


@pytest.mark.slow
@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_shells_can_have_completion(shell: str, tmp_path: Path) -> None:
    done = finality(folder=tmp_path, _FINALITY_COMPLETE=f"source_{shell}")
    assert done.code == 0, done
    assert "_FINALITY_COMPLETE=complete_" + shell in done.out, done


def test_completion_can_be_installed() -> None:
    page = help_of((), 100)
    assert "--install-completion" in page
    assert "--show-completion" in page


@pytest.mark.slow
def test_completion_offers_what_fits(tmp_path: Path) -> None:
    for typed, offered in (
        ("finality sources ch", "check"),
        ("finality replay --source sl", "slurm"),
        ("finality jobs list --outcome VIO", "VIOLATED"),
    ):
        words = {"COMP_WORDS": typed, "COMP_CWORD": str(typed.count(" "))}
        done = finality(folder=tmp_path, _FINALITY_COMPLETE="complete_bash", **words)
        assert done.out.split() == [offered], done


def test_every_command_that_prints_a_document_has_its_schema() -> None:
    schemas = [json.loads(path.read_text("utf-8")) for path in (ROOT / "schemas" / "cli").glob("*.json")]
    titles = " ".join(schema["title"] for schema in schemas)
    missing = []
    for words in ALL:
        if any("--json" in parameter.opts for parameter in command_of(words).params):
            missing += [words] if f"'finality {' '.join(words)} " not in titles else []
    assert missing == []


@pytest.mark.slow
def test_colours_are_for_terminals_and_can_be_turned_off(tmp_path: Path) -> None:
    log = DATA / "slurm" / "sacct.log"
    command = [sys.executable, "-m", "finality"]
    check = ["sources", "check", log]
    coloured = {"TERM": "xterm-256color", "NO_COLOR": ""}
    for words, changes, there in (
        ([*command, *check], coloured, True),
        ([*command, *check], coloured | {"NO_COLOR": "1"}, False),
        ([*command, "--no-color", *check], coloured, False),
    ):
        terminal = Terminal(words, tmp_path, changes)
        try:
            assert terminal.end() == 0
            assert ("\x1b[31mFAILED" in terminal.output) == there, terminal.output
        finally:
            terminal.close()
    assert "\x1b" not in finality(*check, folder=tmp_path).out


@pytest.mark.slow
def test_long_command_shows_progress_and_clears_it(tmp_path: Path) -> None:
    words = [
        sys.executable,
        "-m",
        "finality",
        "sources",
        "check",
        DATA / "google-borg-2011" / "task-events.csv.gz",
        "--json",
    ]
    terminal = Terminal(["sh", "-c", shlex.join(map(str, words)) + " > found.json"], tmp_path, {"TERM": "xterm"})
    try:
        assert terminal.end() == 0
        assert re.search(r"reading.* [\d,]+ records", terminal.output), terminal.output
        assert terminal.output.endswith(("\x1b[2K", "\x1b[?25h")), terminal.output[-200:]
    finally:
        terminal.close()
    assert json.loads((tmp_path / "found.json").read_text())["jobs"]
