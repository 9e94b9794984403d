"""`docs/internals/FOLD.md` is current: its diagram, examples and tables match the code."""

from __future__ import annotations

import re
from pathlib import Path

from finality.core.event import PHASES, Event
from finality.core.jobs import apply_commands as commands
from finality.core.jobs.entries import RANKS
from finality.core.log import accept_blocks as attested
from finality.core.log import accept_input as inputlog
from support.fold_document import DOCUMENT, quoted_json, regenerate

TEXT = DOCUMENT.read_text()
VERSIONS = DOCUMENT.with_name("FOLD-VERSIONS.md").read_text()


def test_generated_sections_are_up_to_date() -> None:
    """Run `python tests/support/fold_document.py` where they are not."""
    assert regenerate(TEXT) == TEXT


def test_every_kind_has_an_example() -> None:
    """In the order in which entries of one record stand."""
    kinds = [row["kind"] for row in quoted_json(TEXT) if isinstance(row, dict)]
    assert kinds == list(RANKS)


def test_every_field_phase_and_reason_is_documented() -> None:
    """Fields of events, phases, refusals of both logs, operations and errors of commands."""
    names = {*Event.__struct_fields__, *PHASES}
    for module, pattern in ((attested, "return "), (inputlog, "return "), (commands, "(?:error = |return )")):
        source = Path(str(module.__file__)).read_text()
        names |= set(re.findall(pattern + r'"([A-Z_]{4,})"', source))
    assert names > {"NO_GENESIS", "QUORUM", "BAD_CONTRACT"}
    assert {name for name in names if not re.search(rf"\b{name}\b", TEXT + VERSIONS)} == set()
