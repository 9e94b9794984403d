"""Internal. Finds the status among the columns, and proposes a phase for each of its values."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import NamedTuple

from finality.sources.declared.tables import plain_name
from finality.sources.suggesting.columns import Column, is_null, quoted

__all__ = ["Status", "find_status"]

_WORDS = {
    "PENDING": "pending queued waiting created scheduled submitted accepted new enqueued received runnable",
    "RUNNING": "running started start inprogress active processing executing working",
    "PAUSED": "paused suspended held deferred",
    "RETRYING": "retrying retry retried upforretry requeued",
    "CANCELLING": "cancelling canceling stopping terminating aborting",
    "SUCCEEDED": "succeeded success successful succeed ok pass passed done complete completed finished",
    "FAILED": "failed failure fail err error errored crashed timeout timedout",
    "CANCELLED": "cancelled canceled aborted killed stopped terminated revoked",
    "SKIPPED": "skipped",
}
_PHASES = {word: phase for phase, words in _WORDS.items() for word in words.split()}
_DOUBTFUL = ("done", "complete", "completed", "finished", "stopped", "terminated")  # They may only mean "ended".
_STATES = ("status", "state", "phase")
_RESULTS = ("result", "outcome", "conclusion", "resultstate", "resultstatus")
_MAX_WORDS = 100
_EXIT_CODES = ("exitcode", "returncode", "rc", "retcode", "exitvalue")
_FLAG = re.compile("(?:is|was|has)?(?:(success|successful|succeeded|ok|passed)|failed|failure|error|errored)(?:flag)?")
_TRUTHS = (("true", "false"), ("t", "f"), ("yes", "no"), ("y", "n"), ("1", "0"))


class Status(NamedTuple):
    """The columns of the status, the phase of each sample ("" if unknown), and the YAML lines."""

    columns: tuple[Column, ...]
    phases: dict[int, str]
    lines: list[str]

    def is_blank(self, row: int) -> bool:
        """Whether a sample has no status."""
        return all(is_null(column.text(row)) for column in self.columns)

    def with_endings(self, ended: set[int]) -> Status:
        """A copy that proposes FAILED for each unknown status whose samples have all ended."""
        rows: defaultdict[str, set[int]] = defaultdict(set)
        for row in self.phases:
            if not self.is_blank(row):
                rows["/".join(column.text(row) for column in self.columns)].add(row)
        proposals = {
            f"    {_undecided(text, 'RUNNING')}": f"    {_undecided(text, 'FAILED')}"
            for text, own in rows.items()
            if own <= ended
        }
        return self._replace(lines=[proposals.get(line, line) for line in self.lines])

    def open_without_status(self) -> list[str]:
        """The lines for records in which a run that has not ended may lack a status."""
        if "  map:" not in self.lines:
            return self.lines
        rows = {row for column in self.columns for row in column.values if self.is_blank(row)}
        blanks = sorted({"/".join(column.text(row) for column in self.columns) for row in rows})
        undecided = [f"    {_entry(text, '')}" for text in blanks]
        lines = [line for line in self.lines if line not in undecided]
        return [*lines, *(f"    {quoted(text)}: RUNNING" for text in blanks), "  default: RUNNING"]


def _word(text: str) -> str:
    """The known word in a status such as `in-progress` or `job.completed`, or ""."""
    whole = plain_name(text[:100])
    if whole in _PHASES:
        return whole
    subjects = ("job", "task", "run", "build", "workflow", "execution", "status", "state")
    return next((rest for subject in subjects if (rest := whole.removeprefix(subject)) in _PHASES), "")


def _score(column: Column, count: int) -> float:
    known = sum(bool(_word(column.text(row))) for row in column.values) / count
    is_named = column.name.endswith((*_STATES, *_RESULTS))
    if not is_named and known < 0.5:
        return 0
    return known + is_named * len(column.values) / count + 0.1 * (column.name in _STATES)


def find_status(columns: list[Column], count: int) -> Status | None:
    """The status of `count` samples, or None if no column looks like one."""
    ranked = sorted((column for column in columns if _score(column, count)), key=lambda one: -_score(one, count))
    if not ranked:
        return _by_exit_code(columns)
    results = [one for one in ranked if one.name in _RESULTS and any(map(_word, one.texts))]
    states = [one for one in ranked if one.name not in _RESULTS and any(map(_word, one.texts))]
    chosen = (states[0], results[0]) if states and results else (ranked[0],)
    meanings: dict[str, str] = {}
    phases = {}
    for row in range(count):
        parts = [column.text(row) for column in chosen]
        word = _word(parts[-1] or parts[0])
        if len(parts) == 2 and not parts[1] and word in _DOUBTFUL:
            word = ""
        phases[row] = _PHASES.get(word, "")
        if any(parts):
            meanings.setdefault("/".join(parts), word)
    paths = ", ".join(quoted(column.path) for column in chosen)
    lines = ["phase:", f"  join: [{paths}]" if len(chosen) == 2 else f"  from: {paths}"]
    entries = [_entry(text, word) for text, word in meanings.items() if text.isprintable() and len(text) <= 100]
    has_map = any(not entry.startswith("#") for entry in entries[:_MAX_WORDS])
    lines.append("  # Add the statuses that the samples lack. Finality counts any other status as unknown.")
    lines += ["  map:" if has_map else "  # map:", *(f"    {entry}" for entry in entries[:_MAX_WORDS])]
    return Status(chosen, phases, lines)


def _entry(text: str, word: str) -> str:
    if not word or "*" in text:
        return _undecided(text, "RUNNING")
    doubt = "  # CHECK: does your system also use this status for runs that failed?" if word in _DOUBTFUL else ""
    return f"{quoted(text)}: {_PHASES[word]}{doubt}"


def _undecided(text: str, phase: str) -> str:
    return f"# {quoted(text)}: {phase}  # CHECK: choose the phase for this status, and uncomment the line."


def _by_exit_code(columns: list[Column]) -> Status | None:
    for column in columns:
        if column.name in _EXIT_CODES:
            table = '{"0": SUCCEEDED, "*": FAILED}'
            return Status((column,), {}, [f"phase: {{from: {quoted(column.path)}, map: {table}}}"])
        if status := _by_flag(column):
            return status
    return None


def _by_flag(column: Column) -> Status | None:
    """The status for a boolean column such as `success` or `is_failed`, in the spelling of the samples."""
    flag = _FLAG.fullmatch(column.name)
    texts = [text for text in column.texts if not is_null(text)]
    pair = next((pair for pair in _TRUTHS if {text.lower() for text in texts} <= set(pair)), None)
    if flag is None or pair is None:
        return None
    spell = str.upper if texts[0].isupper() else str.title if texts[0].istitle() else str.lower
    success = pair[0] if flag[1] else pair[1]
    table = {text: "SUCCEEDED" if text.lower() == success else "FAILED" for text in (*map(spell, pair), *texts)}
    entries = ", ".join(f'"{text}": {phase}' for text, phase in table.items())
    doubt = "" if flag[1] else f"  # CHECK: does {spell(success)} also stand for a run that has not ended?"
    phases = {row: table.get(column.text(row), "") for row in column.values}
    return Status((column,), phases, [f"phase: {{from: {quoted(column.path)}, map: {{{entries}}}}}{doubt}"])
