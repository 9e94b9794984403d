"""Internal. Finds the status among the columns, and proposes a phase for each of its values."""

from __future__ import annotations

from typing import NamedTuple

from finality.sources.declared.tables import plain_name
from finality.sources.suggesting.columns import Column, quoted

__all__ = ["Status", "find_status"]

_WORDS = {
    "PENDING": "pending queued waiting created scheduled submitted accepted new enqueued received runnable",
    "RUNNING": "running started start inprogress active processing executing working",
    "PAUSED": "paused suspended held deferred",
    "RETRYING": "retrying retry retried upforretry requeued",
    "CANCELLING": "cancelling canceling stopping terminating aborting",
    "SUCCEEDED": "succeeded success successful ok passed done complete completed finished",
    "FAILED": "failed failure fail error errored crashed timeout timedout",
    "CANCELLED": "cancelled canceled aborted killed stopped terminated revoked",
    "SKIPPED": "skipped",
}
_PHASES = {word: phase for phase, words in _WORDS.items() for word in words.split()}
_DOUBTFUL = ("done", "complete", "completed", "finished", "stopped", "terminated")  # They may only mean "ended".
_STATES = ("status", "state", "phase")
_RESULTS = ("result", "outcome", "conclusion", "resultstate", "resultstatus")
_MAX_WORDS = 100


class Status(NamedTuple):
    """The columns of the status, the phase of each sample ("" if unknown), and the YAML lines."""

    columns: tuple[Column, ...]
    phases: dict[int, str]
    lines: list[str]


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
        return f"# {quoted(text)}: RUNNING  # CHECK: choose the phase for this status, and uncomment the line."
    doubt = "  # CHECK: does your system also use this status for runs that failed?" if word in _DOUBTFUL else ""
    return f"{quoted(text)}: {_PHASES[word]}{doubt}"


def _by_exit_code(columns: list[Column]) -> Status | None:
    for column in columns:
        if column.name in ("exitcode", "returncode", "rc"):
            table = '{"0": SUCCEEDED, "*": FAILED}'
        elif column.name in ("success", "succeeded", "ok") and set(column.texts) <= {"true", "false"}:
            table = '{"true": SUCCEEDED, "false": FAILED}'
        else:
            continue
        return Status((column,), {}, [f"phase: {{from: {quoted(column.path)}, map: {table}}}"])
    return None
