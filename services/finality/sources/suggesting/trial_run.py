"""Applies a draft to its samples, and reports the results as comments for the top of the document."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from finality.core.errors import Rejected
from finality.core.event import Event
from finality.core.job_key import is_job_key, parse_job_key
from finality.sources.base import Mapped
from finality.sources.declared.document import load_source_documents
from finality.sources.declared.mapping import compile_source

_RESULTS = ("SUCCEEDED", "FAILED", "INCONCLUSIVE")  # A run with one of these has usually started.
_TITLES = ("status", "count", "phase", "example")
_MAX_ROWS = 40
_MAX_CHARACTERS = 60  # in one cell
_NO_FAILURE = "# CHECK: no sample shows a failure. Add a failed run to the samples, to see how the draft reads it."


def results_of(document: str, samples: Sequence[Any]) -> Iterator[tuple[Mapped, str]]:
    """Map each sample with a Source document, and yield the result and the code of any rejection."""
    source = compile_source(load_source_documents(document, "the suggested document")[0])
    for sample in samples:
        try:
            yield source.map_decoded(sample, (), None, -1), ""
        except Rejected as error:
            yield Mapped(()), error.code


def status_table(document: str, samples: Sequence[Any], has_unread_failure: bool = False) -> list[str]:
    """Return comment lines with each status, its number of reports, its phase and the ID of one run."""
    events = [event for mapped, _ in results_of(document, samples) for event in mapped.events if is_job_key(event.job)]
    counts = Counter((event.word, event.phase) for event in events if event.phase)
    examples = {(event.word, event.phase): event.job for event in reversed(events)}
    rows = [
        (_cell(word), str(count), phase, _cell(parse_job_key(examples[word, phase]).id))
        for (word, phase), count in counts.most_common(_MAX_ROWS)
    ]
    widths = [max(map(len, column)) for column in zip(_TITLES, *rows, strict=True)]
    lines = [f"#   {'  '.join(map(str.ljust, row, widths, strict=False))}".rstrip() for row in (_TITLES, *rows)]
    if len(counts) > _MAX_ROWS:
        lines.append(f"#   and {len(counts) - _MAX_ROWS:,} more")
    has_failure = has_unread_failure or any(phase == "FAILED" for _, phase in counts)
    return ["#", *lines, "#", *([] if has_failure else [_NO_FAILURE])] if rows else []


def _cell(text: str) -> str:
    """Return a text that cannot end the comment."""
    return "".join(letter if letter.isprintable() else "?" for letter in text[:_MAX_CHARACTERS]) or "-"


def trial_warnings(document: str, samples: Sequence[Any]) -> list[str]:
    """Return a comment line for each doubtful result that the draft gives for the samples."""
    results = list(results_of(document, samples))
    runs = defaultdict[str, list[Event]](list)
    for event in (event for mapped, _ in results for event in mapped.events if not event.ends_children):
        runs[event.job].append(event)
    rejections = Counter(code for _, code in results if code)
    findings = [f"it rejects {count:,} of {len(samples):,} as {code}" for code, count in rejections.most_common(3)]
    findings += _findings(list(runs.values())) if runs else [] if rejections else ["it finds no run"]
    return [f"# CHECK: applied to the samples, {finding}." for finding in findings]


def _findings(runs: list[list[Event]]) -> list[str]:
    ended = [run for run in runs if any(event.phase in _RESULTS for event in run)]
    unstarted = sum(not any(event.start for event in run) for run in ended)
    undated = sum(not any(event.end or event.at for event in run if event.phase in _RESULTS) for run in ended)
    backward = sum(any(one.start and one.end and int(one.start) > int(one.end) for one in run) for run in runs)
    series = {event.series for run in runs for event in run} - {""}
    checks = (
        (not any(event.phase == "SUCCEEDED" for run in runs for event in run), "no run succeeds. Review phase"),
        (not series, "no run has a series, so none can have a schedule. Review series"),
        (len(series) == len(runs) > 4, "each run has a series of its own. Review series"),
        (2 * unstarted > len(ended), f"{unstarted:,} of {len(ended):,} runs end without a start. Review startedAt"),
        (undated, f"{undated:,} of {len(ended):,} runs end without a time. Review endedAt and at"),
        (backward, f"{backward:,} of {len(runs):,} runs end before they start. Review startedAt and endedAt"),
    )
    return [text for applies, text in checks if applies]
