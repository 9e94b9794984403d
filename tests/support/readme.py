"""The shell blocks of the README and the demo page, with the output that they show."""

from __future__ import annotations

import re
from pathlib import Path
from typing import NamedTuple

from support.tree import ROOT

README = (ROOT / "README.md").read_text("utf-8")
DEMO_PAGE = (ROOT / "docs/DEMO.md").read_text("utf-8")
(CONTRACT,) = re.findall(r"^```yaml\n(.*?)^```$", README, re.M | re.S)
(SETTINGS,) = re.findall(r"^```toml\n(.*?)^```$", README, re.M | re.S)
(CRONTAB,) = re.findall(r"^```crontab\n(.*?)\n```$", README, re.M | re.S)
(SERVE,) = re.findall(r"Run `(\S+ serve --local)`", README)
_FENCE = re.compile(r"^```(\w+)\n(.*?)^```$", re.M | re.S)


class Block(NamedTuple):
    """A block of shell lines, and the text block that follows it directly ("" = none)."""

    lines: tuple[str, ...]
    shown: str


def blocks() -> list[Block]:
    """Every shell block of both pages, in order."""
    text = README + DEMO_PAGE
    fences = list(_FENCE.finditer(text))
    found = []
    for place, fence in enumerate(fences):
        if fence.group(1) == "sh":
            after = fences[place + 1] if place + 1 < len(fences) else None
            near = after is not None and after.group(1) == "text" and "\n#" not in text[fence.end() : after.start()]
            shown = after.group(2) if near and after is not None else ""
            found.append(Block(tuple(line for line in fence.group(2).splitlines() if line), shown))
    return found


def block_with(words: str) -> Block:
    """The only block in which a line holds these words."""
    (found,) = [block for block in blocks() if any(words in line for line in block.lines)]
    return found


def cron_command(folder: Path, url: str) -> str:
    """The command of the README's crontab line, for a clone in this folder and an API at this URL."""
    return CRONTAB.split(maxsplit=5)[5].replace("~/finality", str(folder)).replace("http://127.0.0.1:8080", url)


def checkout(folder: Path) -> Path:
    """A folder that looks like a clone after `make setup`, so that what commands leave behind stays out of ours."""
    for name in (".venv", "docs", "services", "tests"):
        (folder / name).symlink_to(ROOT / name)
    return folder
