"""Shows what a draft makes of each status in the samples, as comments for the top of the document."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from finality.core.errors import Rejected
from finality.core.job_key import is_job_key, parse_job_key
from finality.sources.declared.mapping import Declared

_TITLES = ("status", "count", "phase", "example")
_MAX_ROWS = 40
_MAX_CHARACTERS = 60  # in one cell
_NO_FAILURE = "# CHECK: no sample shows a failure. Add a failed run to the samples, to see how the draft reads it."


def status_table(source: Declared, samples: Sequence[dict[str, Any]], has_unread_failure: bool = False) -> list[str]:
    """Return comment lines with each status, its number of reports, its phase and the ID of one run."""
    counts: Counter[tuple[str, str]] = Counter()
    examples: dict[tuple[str, str], str] = {}
    for sample in samples:
        with suppress(Rejected):
            for event in source.map_decoded(sample, (), None, -1).events:
                if event.phase and is_job_key(event.job):
                    counts[event.word, event.phase] += 1
                    examples.setdefault((event.word, event.phase), event.job)
    if not counts:
        return []
    rows = [
        (_cell(word), str(count), phase, _cell(parse_job_key(examples[word, phase]).id))
        for (word, phase), count in counts.most_common(_MAX_ROWS)
    ]
    widths = [max(map(len, column)) for column in zip(_TITLES, *rows, strict=True)]
    lines = [f"#   {'  '.join(map(str.ljust, row, widths, strict=False))}".rstrip() for row in (_TITLES, *rows)]
    if len(counts) > _MAX_ROWS:
        lines.append(f"#   and {len(counts) - _MAX_ROWS:,} more")
    has_failure = has_unread_failure or any(phase == "FAILED" for _, phase in counts)
    return ["#", *lines, "#", *([] if has_failure else [_NO_FAILURE])]


def _cell(text: str) -> str:
    """Return a text that cannot end the comment."""
    return "".join(letter if letter.isprintable() else "?" for letter in text[:_MAX_CHARACTERS]) or "-"
