"""The shell blocks of the README and the demo page, with the output that they show."""

from __future__ import annotations

import re
import shutil
from pathlib import Path
from typing import NamedTuple

from support.tree import ROOT

README = (ROOT / "README.md").read_text("utf-8")
DEMO_PAGE = (ROOT / "docs/DEMO.md").read_text("utf-8")
(CONTRACT,) = re.findall(r"^```yaml\n(.*?)^```$", README, re.M | re.S)
(CRONTAB,) = re.findall(r"^```crontab\n(.*?)\n```$", README, re.M | re.S)
(CONSUMER,) = re.findall(r"^```python\n(.*?)^```$", README, re.M | re.S)
(SERVE,) = re.findall(r"run `(\S+ serve --local)`", README)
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
    """The only block that has a line containing this text."""
    (found,) = [block for block in blocks() if any(words in line for line in block.lines)]
    return found


def cron_command(folder: Path, url: str, saved: str = "docs") -> str:
    """The README's cron job for a site in `folder` and an API at `url`. It makes a backup of the folder `saved`."""
    command = CRONTAB.split(maxsplit=5)[5].replace(" docs ", f" {saved} ")
    return f"cd {folder} && {command}".replace("~/finality-site", str(folder)).replace("http://127.0.0.1:8080", url)


def checkout(folder: Path) -> Path:
    """Make the folder look like a clone after `make setup`, so that commands leave no files in the real checkout."""
    for name in (".venv", "deploy", "services", "tests"):
        (folder / name).symlink_to(ROOT / name)
    (folder / "venv").symlink_to(ROOT / ".venv")  # The folder also stands for the one that `make install` creates.
    shutil.copytree(ROOT / "docs", folder / "docs")  # The README's backup would hold only the link.
    return folder
