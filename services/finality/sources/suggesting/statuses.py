"""Finds the status among the columns, and proposes a phase for each of its values."""

from __future__ import annotations

import re
from collections import defaultdict
from typing import NamedTuple

from finality.sources.declared.csv_tables import plain_name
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
_RESULTS = ("result", "outcome", "conclusion", "resultstate", "resultstatus", "finalstatus", "finalstate")
_NO_RESULT = ("", "none", "null", "undefined", "unknown")
_OWN_STEP = re.compile("status|state|result|outcome|conditions")
_ERROR = re.compile("(error|exception|failure)(result|info|details?)?(message|msg|text|reason|type)?$")
_NO_ERROR = ("none", "-", "n/a", "false")
_PREFIX = re.compile("job|task|run|build|workflow|pipeline|execution|condition|status|state")
_MAX_WORDS = 100
_EXIT_CODES = ("exitcode", "returncode", "rc", "retcode", "exitvalue")
_FLAG = re.compile("(?:is|was|has)?(?:(success|successful|succeeded|ok|passed)|failed|failure|error|errored)(?:flag)?")
_TRUTHS = (("true", "false"), ("t", "f"), ("yes", "no"), ("y", "n"), ("1", "0"))
_OTHER_STATUSES = "  # Add the statuses that the samples lack. Finality counts any other status as unknown."


class _Proof(NamedTuple):
    """A second column that shows a run's outcome, and its values that mean success."""

    column: Column
    successes: list[str]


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
        """Return the status mapping's YAML lines, changed so that a record without a status counts as RUNNING."""
        if "  map:" not in self.lines:
            return self.lines
        rows = {row for column in self.columns for row in column.values if self.is_blank(row)}
        blanks = sorted({"/".join(column.text(row) for column in self.columns) for row in rows})
        undecided = [f"    {_entry(text, '')}" for text in blanks]
        lines = [line for line in self.lines if line not in undecided]
        return [*lines, *(f"    {quoted(text)}: RUNNING" for text in blanks), "  default: RUNNING"]


def _word(text: str) -> str:
    """Return the known keyword in a status such as `in-progress`, `job.completed` or `JOB_STATE_DONE`, or ""."""
    word = plain_name(text[:100])
    while word not in _PHASES:
        prefix = _PREFIX.match(word)
        if prefix is None:
            return ""
        word = word[prefix.end() :]
    return word


def _score(column: Column, count: int) -> float:
    known = sum(bool(_word(column.text(row))) for row in column.values) / count
    is_named = column.name.endswith((*_STATES, *_RESULTS)) or (known >= 0.5 and column.name.startswith(_STATES))
    if not is_named and known < 0.5:
        return 0
    return known + is_named * len(column.values) / count + 0.1 * (column.name in _STATES)


def _distance(column: Column) -> int:
    """Count the unrelated objects that the column is nested in. An object such as `project` has its own status."""
    steps = re.sub(r"\[.*?\]", "", column.path).split(".")[:-1]
    return sum(not _OWN_STEP.search(step.lower()) for step in steps)


def find_status(columns: list[Column], count: int) -> Status | None:
    """The status of `count` samples, or None if no column looks like one."""
    ranked = [column for column in columns if _score(column, count)]
    ranked.sort(key=lambda one: _distance(one) / 2 - _score(one, count))
    if not ranked:
        return _by_exit_code(columns)
    near = [one for one in ranked if _distance(one) <= _distance(ranked[0]) + 1 and any(map(_word, one.texts))]
    results = [one for one in near if one.name in _RESULTS]
    states = [one for one in near if one.name not in _RESULTS and _distance(one) <= _distance(ranked[0])]
    chosen = (states[0], results[0]) if states and results else (ranked[0],)
    meanings: dict[str, str] = {}
    phases = {}
    for row in range(count):
        parts = [column.text(row) for column in chosen]
        has_result = parts[-1].lower() not in _NO_RESULT
        word = _word(parts[-1] if has_result else parts[0])
        if len(parts) == 2 and not has_result and word in _DOUBTFUL:
            word = ""
        phases[row] = _PHASES.get(word, "")
        if any(parts):
            meanings.setdefault("/".join(parts), word)
    meanings = {text: word for text, word in meanings.items() if text.isprintable() and len(text) <= 100}
    only_ends = len(chosen) == 1 and "FAILED" not in phases.values() and any(map(_only_ends, meanings.values()))
    if only_ends and (proof := _proof_of_success(columns)):
        return _with_proof(chosen[0], meanings, phases, proof)
    paths = ", ".join(quoted(column.path) for column in chosen)
    lines = ["phase:", f"  join: [{paths}]" if len(chosen) == 2 else f"  from: {paths}"]
    entries = [_entry(text, word) for text, word in meanings.items()]
    has_map = any(not entry.startswith("#") for entry in entries[:_MAX_WORDS])
    lines.append(_OTHER_STATUSES)
    lines += ["  map:" if has_map else "  # map:", *(f"    {entry}" for entry in entries[:_MAX_WORDS])]
    return Status(chosen, phases, lines)


def _only_ends(word: str) -> bool:
    return word in _DOUBTFUL and _PHASES[word] == "SUCCEEDED"


def _proof_of_success(columns: list[Column]) -> _Proof | None:
    """Find an exit code, flag or error column that separates successes from failures with the same final status."""
    for column in columns:
        if column.name in _EXIT_CODES:
            return _Proof(column, ["0"])
        if flag := _by_flag(column):
            good = {column.text(row) for row, phase in flag.phases.items() if phase == "SUCCEEDED"}
            return _Proof(column, sorted(good))
    for column in columns:
        is_text = not any(text.isdigit() for text in column.texts)
        if is_text and _ERROR.search(plain_name(column.path)):
            return _Proof(column, ["", *(text for text in column.texts if text.lower() in _NO_ERROR or is_null(text))])
    return None


def _with_proof(state: Column, meanings: dict[str, str], phases: dict[int, str], proof: _Proof) -> Status:
    """Build the status mapping for a system in which a status such as `DONE` means only that a run has ended."""
    entries = []
    for text, word in list(meanings.items())[:_MAX_WORDS]:
        if "*" in text or not word:
            entries.append(_undecided(f"{text}/*", "RUNNING"))
        elif _only_ends(word):
            entries += [f"{quoted(f'{text}/{good}')}: SUCCEEDED" for good in proof.successes]
            entries += [] if "" in proof.successes else [f"{quoted(f'{text}/')}: INCONCLUSIVE"]
            entries.append(f"{quoted(f'{text}/*')}: FAILED  # CHECK: {proof.column.path} tells whether a run failed.")
        else:
            entries.append(f"{quoted(f'{text}/*')}: {_PHASES[word]}")
    ended = [row for row in phases if _only_ends(_word(state.text(row)))]
    failed = [row for row in ended if proof.column.text(row) not in proof.successes]
    lines = [f"word: {quoted(state.path)}", "phase:", f"  join: [{quoted(state.path)}, {quoted(proof.column.path)}]"]
    lines += [_OTHER_STATUSES, "  map:", *(f"    {entry}" for entry in entries)]
    return Status((state,), phases | dict.fromkeys(failed, "FAILED"), lines)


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
