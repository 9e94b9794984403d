"""The generated parts of `docs/internals/FOLD.md`: the job lifecycle diagram, and one example of each entry.

Run this module as a program to rewrite them.
"""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

from finality.core.jobs.entries import RANKS
from finality.core.jobs.job_rules import LIFE
from finality.verify.refold.hashing import canonical
from support.histories.small_partition import Partition

DOCUMENT = Path(__file__).parents[2] / "docs/internals/FOLD.md"
_STATES = re.compile(r"\b(open|settling|compensating|quarantined|final)\b")


def diagram() -> str:
    """The lifecycle table as a Mermaid state diagram, with one arrow for each pair of states."""
    arrows: dict[str, list[str]] = {}
    for begin, when, end in LIFE:
        for source in _STATES.findall(begin) or ["[*]"]:
            for target in _STATES.findall(end):
                arrows.setdefault(f"{source} --> {target}", []).append(when)
    lines = [f"    {arrow}: {' / '.join(reasons)}" for arrow, reasons in arrows.items()]
    return "\n".join(["```mermaid", "stateDiagram-v2", *lines, "```"])


def examples() -> str:
    """One entry of each kind, as it is hashed, from a small history."""
    rule = {"on": "VIOLATED", "action": "rerun-step", "backoff": "2ns", "expires": "9ns"}
    part = Partition({"settle": "none", "compensations": [rule]}, digest_every=7, max_finished=1)
    part.event("FAILED", at=2, reason="OOM", word="Killed")
    part.event("SUCCEEDED", at=5, start=3)
    part.event("SUCCEEDED", "default/s/i/run/2", at=8)
    part.event("PENDING", at=1)
    part.event("DONE", "default/s/i/run/3")
    part.event("RUNNING", at=4)
    part.event("RUNNING", at=5)
    first = {entry["kind"]: entry for entry in reversed(part.entries)}
    return "\n".join(["```json", *[canonical(first[kind]).decode() for kind in RANKS], "```"])


def regenerate(text: str) -> str:
    """The document with its generated parts regenerated."""
    for name, made in (("life", diagram()), ("examples", examples())):
        begin = f"<!-- made: {name} -->"
        end = "<!-- end -->"
        head, _, rest = text.partition(begin)
        _, _, tail = rest.partition(end)
        text = f"{head}{begin}\n\n{made}\n\n{end}{tail}"
    return text


def quoted_json(text: str) -> list[object]:
    """Every JSON document in the text's code blocks, which have one per line."""
    blocks = re.findall(r"```json\n(.*?)\n```", text, re.DOTALL)
    return [json.loads(line) for block in blocks for line in block.splitlines()]


if __name__ == "__main__":
    DOCUMENT.write_text(regenerate(DOCUMENT.read_text()))
    sys.stdout.write(f"wrote {DOCUMENT.name}\n")
