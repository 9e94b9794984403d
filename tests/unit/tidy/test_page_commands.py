"""Every `finality` command that a document tells people to type exists, with these options and this many arguments."""

from __future__ import annotations

import re
import shlex
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import typer.main

from finality.cli.main import command_line
from support.tree import ROOT, text_of

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.M | re.S)
INLINE = re.compile(r"`(finality [^`]+)`")
PLACEHOLDER = re.compile(r"\b(N|P|INDEX)\b")  # stands for a number
BEFORE_OPERATOR = re.compile(r"(?:'[^']*'|(?! [&|>]).)*")  # An operator between quotes belongs to an argument.
ACT_AT_ONCE = (["--install-completion"], ["--version"])  # so they are looked up only


@cache
def command_tree() -> Any:
    """Takes a tenth of a second, so it is built once."""
    return typer.main.get_command(command_line())


def commands() -> list[tuple[str, str]]:
    """(document, command) for each line of a shell block, and each command within a sentence."""
    found = []
    for path in (ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))):
        text = text_of(path) or ""
        lines = [line for block in BLOCK.findall(text) for line in block.replace("\\\n", " ").splitlines()]
        typed = [re.split(r"\| (?=finality )", line)[-1].removeprefix(".venv/bin/") for line in lines]
        found += [(path.name, line) for line in typed + INLINE.findall(BLOCK.sub("", text))]
    return [(name, line) for name, line in dict.fromkeys(found) if line.startswith("finality ")]


@pytest.mark.parametrize(("document", "line"), commands(), ids=lambda text: text[:60])
def test_the_command_exists(document: str, line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """One that is only named, as in 'see `finality replay`', may lack its arguments."""
    monkeypatch.chdir(tmp_path)
    words = shlex.split(PLACEHOLDER.sub("1", BEFORE_OPERATOR.match(line)[0]), comments=True)[1:]
    command = command_tree()
    if words in ACT_AT_ONCE:
        assert words[0] in {name for option in command.params for name in option.opts}
        return
    context = command.make_context("finality", words)
    while rest := [*context._protected_args, *context.args]:
        name, command, rest = command.resolve_command(context, rest)
        if not rest:
            return
        context = command.make_context(name, rest, parent=context)
        if not hasattr(command, "commands"):
            return
