"""The shell blocks of the manual, and a way to follow the quickstart as a user would."""

from __future__ import annotations

import re
import shutil
import sys
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from finality.lab.stack.tcp_ports import choose_ports
from support.shell import Shell
from support.tree import ROOT
from support.waiting import until

DOCS = ROOT / "docs"
_FENCE = re.compile(r"^ *```(\w+)\n(.*?)^ *```$", re.M | re.S)
_READS = re.compile(r"finality (jobs|alerts|actions) list")


class Block(NamedTuple):
    """A shell block, the heading above it, and the output that the page shows for it, if any."""

    heading: str
    text: str
    shown: str

    @property
    def needs_more(self) -> bool:
        """Whether the block is marked as needing a system that the tests do not have."""
        return self.text.startswith("# Needs ")

    @property
    def lines(self) -> list[str]:
        return [line for line in re.sub(r"\\\n *", "", self.text).splitlines() if line and line[0] != "#"]


def fenced(page: str, language: str) -> list[str]:
    """The contents of a page's code blocks in one language."""
    found = _FENCE.findall((DOCS / page).read_text("utf-8"))
    return [textwrap.dedent(text) for kind, text in found if kind == language]


def blocks(page: str) -> list[Block]:
    text = (DOCS / page).read_text("utf-8")
    fences = list(_FENCE.finditer(text))
    found = []
    for fence, after in zip(fences, [*fences[1:], None], strict=False):
        if fence[1] == "sh":
            headings = re.findall(r"^##? (.+)$", _FENCE.sub("", text[: fence.start()]), re.M)
            shown = after[2] if after is not None and after[1] == "text" else ""
            found.append(Block(headings[-1], textwrap.dedent(fence[2]), textwrap.dedent(shown)))
    return found


def runbook(heading: str) -> list[str]:
    """The commands of one runbook of TAKEOVER.md."""
    return [line for block in blocks("recover/TAKEOVER.md") if block.heading == heading for line in block.lines]


def copy_source(folder: Path) -> None:
    """Copy what pip needs to build the package, so that the build leaves nothing in the checkout."""
    shutil.copytree(ROOT / "services", folder / "services", ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, folder)


@contextmanager
def user_shell(folder: Path) -> Iterator[Shell]:
    """A shell in which `finality` is the command of this checkout."""
    shell = Shell(folder)
    try:
        shell.run(f"export PATH={Path(sys.executable).parent}:$PATH")
        yield shell
    finally:
        shell.close()


class Quickstart:
    """Follows QUICKSTART.md after its installation step. Only the port differs, so that it cannot be taken."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        self._address = f"127.0.0.1:{choose_ports(1)[0]}"
        self.url = f"http://{self._address}"
        self._left = blocks("QUICKSTART.md")[1:]

    def follow(self, step: int) -> None:
        """Run the blocks up to and including a numbered step, and wait for the output that the page shows."""
        while self._left and int(self._left[0].heading.partition(".")[0]) <= step:
            block = self._left.pop(0)
            text = block.text.replace("serve --local", "serve --local --listen 127.0.0.1:8080")
            before = len(self._shell.output())
            self._shell.run("failed=; trap 'failed=$BASH_COMMAND' ERR")
            self._shell.run(text.replace("127.0.0.1:8080", self._address))
            assert self._shell.run('test -z "$failed"') == 0, f"{text}\n{self._shell.output()[before:]}"
            self._await_output(block, before)

    def _await_output(self, block: Block, before: int) -> None:
        wanted = [_without_times(line) for line in block.shown.replace("127.0.0.1:8080", self._address).splitlines()]

        def missing() -> list[str]:
            said = {_without_times(line) for line in self._shell.output()[before:].splitlines()}
            return [line for line in wanted if line and line not in said]

        def repeat() -> None:
            self._shell.run("\n".join(filter(_READS.fullmatch, block.lines)))

        until(lambda: not missing(), lambda: f"{missing()} in {self._shell.output()[-2000:]}", repeat)


def _without_times(line: str) -> str:
    line = re.sub(r"^[0-9a-f]{24} ", "ID ", line)  # An alert's ID may differ between runs.
    return " ".join(re.sub(r"\d{4}-\d\d-\d\d[T ][\d:.]+Z?", "TIME", line).split())
