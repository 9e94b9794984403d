"""Finds the status among the columns, and proposes a phase for each of its values.

The record's own status comes before that of an object in it, and a boolean such as `success` counts if there is no
other. The result of a status such as `done` comes from a field such as `result` or `conclusion`, from the only other
field that shows a failure, from an exit code or a success flag, or from an error field, in that order.
"""

import re
from collections import defaultdict
from typing import NamedTuple

from finality.core.event import ENDED
from finality.sources.declared.csv_tables import plain_name
from finality.sources.suggesting.columns import Column, quoted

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
STATUS_NAMES = (*_STATES, *_RESULTS)
_NO_RESULT = ("", "none", "undefined", "unknown")
_UNDER_WAY = ("PENDING", "RUNNING")
_OTHER_RUN = re.compile("(?<![a-z])(last|prev|parent|upstream|expected)")
_OWN_STEP = re.compile("status|state|result|outcome|conditions")
ERROR = re.compile("(error|exception|failure)(result|info|details?)?(message|msg|text|reason|type)?$")
POLICY = re.compile("((?<![a-zA-Z])on|On)_?(?i:error|failure|exception)")  # Such a field is a setting.
NO_ERROR = ("none", "-", "false")
_PREFIX = re.compile("job|task|run|build|workflow|pipeline|execution|condition|status|state")
_MAX_WORDS = 100
_MAX_NAMED = 4
_EXIT_CODES = ("exitcode", "returncode", "rc", "retcode", "exitvalue")
_FLAG = re.compile("(?:is|was|has)?(?:(success|successful|succeeded|ok|passed)|failed|failure|error|errored)(?:flag)?")
_TRUTHS = (("true", "false"), ("t", "f"), ("yes", "no"), ("y", "n"), ("1", "0"))
_OTHER_STATUSES = "  # Add the statuses that the samples lack. Finality counts any other status as unknown."


class _Proof(NamedTuple):
    """A second column that shows a run's outcome, and its values that mean success."""

    column: Column
    successes: list[str]


class Status(NamedTuple):
    """The columns of the status, the phase of each sample ("" if unknown), and the YAML lines.

    `unused` are the other columns whose values look like results. `proof` is the exit code, flag or error that
    decides beside the status. `has_unread_failure` is true if a sample shows a failure that the lines do not read.
    """

    columns: tuple[Column, ...]
    phases: dict[int, str]
    lines: list[str]
    unused: tuple[Column, ...] = ()
    proof: Column | None = None
    has_unread_failure: bool = False

    def is_blank(self, row: int) -> bool:
        """Whether a sample has no status."""
        return not any(row in column.values for column in self.columns)

    def word(self, row: int) -> str:
        """A sample's status as the mapping reads it."""
        return "/".join(column.text(row) for column in (*self.columns, self.proof) if column)

    def with_endings(self, ended: set[int]) -> Status:
        """If samples show endings, propose FAILED for an unknown status whose samples all ended, and else RUNNING."""
        rows: defaultdict[str, set[int]] = defaultdict(set)
        for row in self.phases:
            if not self.is_blank(row):
                rows[self.word(row)].add(row)
        proposals = {
            f"    {_undecided(text)}": f"    {_undecided(text, 'FAILED' if own <= ended else 'RUNNING')}"
            for text, own in rows.items()
            if ended
        }
        return self._replace(lines=[proposals.get(line, line) for line in self.lines])


def keyword_of(text: str) -> str:
    """Return the known keyword in a status such as `in-progress`, `job.completed` or `JOB_STATE_DONE`, or ""."""
    word = plain_name(text[:100])
    while word not in _PHASES:
        prefix = _PREFIX.match(word)
        if prefix is None:
            return ""
        word = word[prefix.end() :]
    return word


def _score(column: Column, count: int) -> float:
    known = sum(bool(keyword_of(column.text(row))) for row in column.values) / count
    is_named = column.name.endswith(STATUS_NAMES) or (known >= 0.5 and column.name.startswith(_STATES))
    if not is_named and known < 0.5:
        return 0
    return known + is_named * len(column.values) / count + 0.1 * (column.name in _STATES)


def distance(column: Column) -> int:
    """Count the unrelated objects that the column is nested in. An object such as `project` has its own status."""
    steps = re.sub(r"\[.*?\]", "", column.path).split(".")[:-1]
    return sum(not _OWN_STEP.search(step.lower()) for step in steps)


def find_status(columns: list[Column], count: int) -> Status | None:
    """The status of `count` samples, or None if no column looks like one."""
    ranked = [column for column in columns if _score(column, count)]
    ranked.sort(key=lambda one: distance(one) / 2 - _score(one, count))
    if not ranked:
        return _by_exit_code(columns)
    near = [one for one in ranked if distance(one) <= distance(ranked[0]) and any(map(keyword_of, one.texts))]
    results = sorted(filter(has_results, columns), key=lambda one: (not _is_named_result(one), distance(one)))
    # Of a `state` that only says `finished` and a `status` that says `failed`, the second is the result.
    progress = [one for one in near if one.name in _STATES and any(map(_only_ends, map(keyword_of, one.texts)))]
    states = [*(one for one in progress if one not in results), *(one for one in near if not _is_named_result(one))]
    state = next(iter(states), ranked[0]) if results else ranked[0]
    results = [one for one in results if one is not state]
    result = _result_of(state, results, count)
    status = _status_of((state, result) if result else (state,), columns, count)
    if "INCONCLUSIVE" in status.phases.values():
        results += [one for one in columns if one.name in _RESULTS and one not in results]
    unused = tuple(one for one in results if one not in status.columns)
    if not unused:
        return status
    paths = ", ".join(one.path for one in unused[:_MAX_NAMED])
    hint = f"# CHECK: {paths} may give a run's result. If so, map phase from there."
    return status._replace(lines=[hint, *status.lines], unused=unused)


def has_results(column: Column) -> bool:
    """Whether a column's values look like the results of runs."""
    texts = [text for text in column.texts if text.lower() not in _NO_RESULT]
    words = [word for word in map(keyword_of, texts) if word]
    has_result = any(_PHASES[word] in ENDED and not _only_ends(word) for word in words)
    return bool(words) if column.name in _RESULTS else has_result and 2 * len(words) >= len(texts)


def _is_named_result(column: Column) -> bool:
    return any(plain_name(step) in _RESULTS for step in column.path.split("."))


def is_of_other_run(column: Column) -> bool:
    """Whether a column describes an earlier, related or expected run."""
    return _OTHER_RUN.search(column.path.lower()) is not None


def _result_of(state: Column, candidates: list[Column], count: int) -> Column | None:
    """Choose the column that gives the result of a run whose progress `state` reports, or None.

    A column qualifies by its name, or because it alone shows failures among the runs that have merely ended.
    """
    ended = [row for row in range(count) if keyword_of(state.text(row)) in _DOUBTFUL]
    own = [one for one in candidates if is_of_other_run(one) <= is_of_other_run(state)]
    siblings = [one for one in own if ended and one.name in _STATES and distance(one) == distance(state)]
    for column in (*filter(_is_named_result, own), *siblings):
        if ended or distance(column) <= distance(state) + 1:
            return column
    running = [row for row in range(count) if phase_of(keyword_of(state.text(row))) in _UNDER_WAY]
    telling = [
        column
        for column in own
        if any(phase_of(keyword_of(column.text(row))) == "FAILED" for row in ended)
        and not any(phase_of(keyword_of(column.text(row))) in ENDED for row in running)
    ]
    return telling[0] if len(telling) == 1 else None


def _status_of(chosen: tuple[Column, ...], columns: list[Column], count: int) -> Status:
    """Build the status mapping for one column, or for a state and a result."""
    meanings: dict[str, str] = {}
    phases = {}
    for row in range(count):
        parts = [column.text(row) for column in chosen]
        word = _joint_word(*parts) if len(parts) == 2 else keyword_of(parts[0])
        phases[row] = phase_of(word)
        if any(parts):
            meanings.setdefault("/".join(parts), word)
    meanings = {text: word for text, word in meanings.items() if text.isprintable() and len(text) <= 100}
    ended = [row for row, phase in phases.items() if phase == "INCONCLUSIVE"]
    if len(chosen) == 1 and ended and (proof := _proof_of_success(columns, ended)):
        return _with_proof(chosen[0], meanings, phases, proof)
    paths = ", ".join(quoted(column.path) for column in chosen)
    lines = ["phase:", f"  join: [{paths}]" if len(chosen) == 2 else f"  from: {paths}"]
    entries = [_entry(text, word) for text, word in meanings.items()]
    has_map = any(not entry.startswith("#") for entry in entries[:_MAX_WORDS])
    lines.append(_OTHER_STATUSES)
    lines += ["  map:" if has_map else "  # map:", *(f"    {entry}" for entry in entries[:_MAX_WORDS])]
    return Status(chosen, phases, lines)


def _joint_word(state: str, result: str) -> str:
    """Return the keyword that decides for a state and a result. A success cannot overrule an open or failed state."""
    state_word = keyword_of(state)
    if result.lower() in _NO_RESULT:
        return "" if state_word in _DOUBTFUL else state_word
    is_overruled = _PHASES.get(keyword_of(result)) == "SUCCEEDED" and phase_of(state_word) in (*_UNDER_WAY, "FAILED")
    return state_word if is_overruled else keyword_of(result)


def phase_of(word: str) -> str:
    """Return the phase that a keyword proves, or "" for none."""
    return "INCONCLUSIVE" if _only_ends(word) else _PHASES.get(word, "")


def _only_ends(word: str) -> bool:
    return word in _DOUBTFUL and _PHASES[word] == "SUCCEEDED"


def _proof_of_success(columns: list[Column], ended: list[int]) -> _Proof | None:
    """Find an exit code, flag or error column that separates successes from failures among the samples `ended`.

    An error column counts only if some of these samples have an error, and others have none.
    """
    for column in sorted(columns, key=distance):
        if column.name in _EXIT_CODES:
            return _Proof(column, ["0"])
        if flag := _by_flag(column):
            good = {column.text(row) for row, phase in flag.phases.items() if phase == "SUCCEEDED"}
            return _Proof(column, sorted(good))
    for column in columns:
        is_text = not any(text.isdigit() for text in column.texts)
        if is_text and ERROR.search(plain_name(column.path)) and not (POLICY.search(column.path) or truths_of(column)):
            successes = ["", *(text for text in column.texts if text.lower() in NO_ERROR)]
            if {column.text(row) in successes for row in ended} == {True, False}:
                return _Proof(column, successes)
    return None


def _with_proof(state: Column, meanings: dict[str, str], phases: dict[int, str], proof: _Proof) -> Status:
    """Build the status mapping for a system in which a status such as `DONE` means only that a run has ended."""
    entries = []
    for text, word in list(meanings.items())[:_MAX_WORDS]:
        if "*" in text or not word:
            entries.append(_undecided(f"{text}/*"))
        elif _only_ends(word):
            entries += [f"{quoted(f'{text}/{good}')}: SUCCEEDED" for good in proof.successes]
            entries += [] if "" in proof.successes else [f"{quoted(f'{text}/')}: INCONCLUSIVE"]
            entries.append(f"{quoted(f'{text}/*')}: FAILED  # CHECK: {proof.column.path} tells whether a run failed.")
        else:
            entries.append(f"{quoted(f'{text}/*')}: {_PHASES[word]}")
    ended = [row for row in phases if _only_ends(keyword_of(state.text(row)))]
    results = {row: "SUCCEEDED" if proof.column.text(row) in proof.successes else "FAILED" for row in ended}
    lines = [f"word: {quoted(state.path)}", "phase:", f"  join: [{quoted(state.path)}, {quoted(proof.column.path)}]"]
    lines += [_OTHER_STATUSES, "  map:", *(f"    {entry}" for entry in entries)]
    return Status((state,), phases | results, lines, proof=proof.column)


def _entry(text: str, word: str) -> str:
    if not word or "*" in text:
        return _undecided(text)
    if _only_ends(word):
        return (
            f"{quoted(text)}: INCONCLUSIVE  # CHECK: this may only mean ended. Write SUCCEEDED if no failed run has it."
        )
    doubt = "  # CHECK: does your system also use this status for runs that failed?" if word in _DOUBTFUL else ""
    return f"{quoted(text)}: {_PHASES[word]}{doubt}"


def _undecided(text: str, phase: str = "PHASE") -> str:
    return f"# {quoted(text)}: {phase}  # CHECK: choose the phase for this status, and uncomment the line."


def _by_exit_code(columns: list[Column]) -> Status | None:
    for column in sorted(columns, key=distance):
        if column.name in _EXIT_CODES:
            table = '{"0": SUCCEEDED, "*": FAILED}'
            return Status((column,), {}, [f"phase: {{from: {quoted(column.path)}, map: {table}}}"])
        if status := _by_flag(column):
            return status
    return None


def truths_of(column: Column) -> tuple[str, str] | None:
    """Return a boolean column's words for true and false in lower case, or None for any other column."""
    texts = {text.lower() for text in column.texts}
    return next((pair for pair in _TRUTHS if texts <= set(pair)), None)


def _by_flag(column: Column) -> Status | None:
    """The status for a boolean column such as `success` or `is_failed`, in the spelling of the samples."""
    flag = _FLAG.fullmatch(column.name)
    pair = truths_of(column)
    if flag is None or pair is None:
        return None
    spell = str.upper if column.texts[0].isupper() else str.title if column.texts[0].istitle() else str.lower
    success = pair[0] if flag[1] else pair[1]
    table = {text: "SUCCEEDED" if text.lower() == success else "FAILED" for text in (*map(spell, pair), *column.texts)}
    entries = ", ".join(f'"{text}": {phase}' for text, phase in table.items())
    doubt = "" if flag[1] else f"  # CHECK: does {spell(success)} also stand for a run that has not ended?"
    phases = {row: table.get(column.text(row), "") for row in column.values}
    return Status((column,), phases, [f"phase: {{from: {quoted(column.path)}, map: {{{entries}}}}}{doubt}"])
