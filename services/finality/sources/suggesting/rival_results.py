"""Withdraws a draft's successes if a field that the draft does not read contradicts them, or could as well decide."""

import re

from finality.sources.declared.csv_tables import plain_name
from finality.sources.suggesting import statuses
from finality.sources.suggesting.columns import Column
from finality.sources.suggesting.statuses import Status, distance, has_results, is_of_other_run, phase_of

_BAD = ("FAILED", "CANCELLED")
_CODE = re.compile("(exit(code|status|value)|ret(urn)?code|errorcode|^rc|^signal)$")
_NUMBER = re.compile(r"-?[\d.:]+")
_FLAG_NAME = re.compile("(?:is|was|has|oom)?(.+?)(?:flag|s(?<!ss))?")
_MIN_RUNS = 3
_SUCCESS = re.compile(": SUCCEEDED(?=$|[,}])")


def checked_against_rivals(status: Status, columns: list[Column]) -> Status:
    """Return the status with a comment that names the rival fields, and without successes if one casts doubt."""
    decider = status.proof or status.columns[-1]
    others = [one for one in columns if one not in (*status.columns, decider) and not _is_setting(one, status)]
    rivals = [
        (one, rows)
        for one in others
        if is_of_other_run(one) <= is_of_other_run(decider) and (rows := _failures(one)) is not None
    ]
    phases = status.phases or {row: "SUCCEEDED" if decider.text(row) == "0" else "FAILED" for row in decider.values}
    good = {row for row, phase in phases.items() if phase == "SUCCEEDED"}
    not_failed = good | {row for row, phase in phases.items() if phase in ("INCONCLUSIVE", "")}
    contrary = [one for one, rows in rivals if rows & not_failed]
    # A rival that has failed only together with the decider confirms it, unless both are the same field of two steps.
    equal = [
        one
        for one, rows in rivals
        if good & one.values.keys() and _rank(one) <= _rank(decider) and (not rows or one.name == decider.name)
    ]
    notes = []
    if contrary:
        notes.append(f"# CHECK: some samples show a failure only in {_paths(contrary)}.")
    lines = status.lines
    if equal or any(rows & good for _, rows in rivals):
        fields = _paths([decider, *contrary, *equal])
        notes.append(f"# CHECK: each of {fields} may give a run's result, so no line maps to success.")
        notes.append("# Join the fields that decide, and write SUCCEEDED where all of them show a success.")
        lines = [_SUCCESS.sub(": INCONCLUSIVE", line) for line in lines]
    return status._replace(lines=[*notes, *lines], has_unread_failure=bool(contrary))


def _is_setting(column: Column, status: Status) -> bool:
    """Whether a text is named like an error, although every run has it."""
    is_text = not statuses.truths_of(column) and not all(map(_NUMBER.fullmatch, column.texts))
    if not (is_text and statuses.ERROR.search(plain_name(column.path))) or len(status.phases) < _MIN_RUNS:
        return False
    return not any(text.lower() in ("", *statuses.NO_ERROR) for text in map(column.text, status.phases))


def _paths(columns: list[Column]) -> str:
    return ", ".join(dict.fromkeys(one.path for one in columns))


def _rank(column: Column) -> tuple[int, int]:
    """Return a key that is lowest for the column that is most likely the run's own result."""
    if has_results(column):
        return distance(column), 0 if column.name in statuses.STATUS_NAMES else 1
    return distance(column), 3 if statuses.ERROR.search(plain_name(column.path)) and not _flag_phase(column) else 2


def _flag_phase(column: Column) -> str:
    """Return the phase that a true value states in a boolean column such as `ok` or `timed_out`, or ""."""
    name = _FLAG_NAME.fullmatch(column.name)
    return phase_of(name[1]) if name and statuses.truths_of(column) else ""


def _failures(column: Column) -> set[int] | None:
    """Return the samples in which a column shows a failure, or None if it does not look like a result."""
    texts = {row: column.text(row).lower() for row in column.values}
    is_numeric = all(map(_NUMBER.fullmatch, texts.values()))
    if is_numeric and _CODE.search(plain_name(column.path) if column.name == "code" else column.name):
        return {row for row, text in texts.items() if text.strip("0.:")}
    if truths := statuses.truths_of(column):
        bad = {"SUCCEEDED": truths[1], **dict.fromkeys(_BAD, truths[0])}.get(_flag_phase(column))
        return {row for row, text in texts.items() if text == bad} if bad else None
    if is_numeric or statuses.POLICY.search(column.path):
        return None
    if statuses.ERROR.search(plain_name(column.path)):
        return {row for row, text in texts.items() if text not in (*statuses.NO_ERROR, "0")} or None
    rows = {row for row, text in texts.items() if phase_of(statuses.keyword_of(text)) in _BAD}
    return rows if has_results(column) or (rows and column.name.endswith(statuses.STATUS_NAMES)) else None
