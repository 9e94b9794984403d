"""Lists the columns that could name a run and its recurring job. The samples veto columns, and names rank them."""

import re
from collections.abc import Mapping, Sequence

from finality.sources.suggesting.columns import Column, whole_words
from finality.sources.suggesting.statuses import ERROR, STATUS_NAMES, has_results, is_of_other_run, truths_of

_KINDS = ("job", "task", "pipeline", "workflow", "dag", "flow", "process", "package", "script", "state machine")
_SUBJECT = whole_words(rf"({'|'.join(_KINDS)})(?: definition)?(?: (name|id|key|arn|code|slug))?$")
# Some systems have no job name, and identify only the thing that the job works on.
_WORK = whole_words("(connection|connector|dataset|definition|template|app|application|report|function) (name|id)$")
_SORT = whole_words(rf"(kind|class|handler|worker|command|action|operation|name|title|({'|'.join(_KINDS)}) type)$")
# These say who started a run, where it ran or how. Their values recur and alternate just as the names of jobs do.
_CIRCUMSTANCE = whole_words(
    "user|owner|creator|author|actor|by|trigger(?! name| id)|host|node|cluster|queue|agent|runner|executor|server|pool"
    "|region|zone|env|environment|branch|ref|level|priority|mode|policy|reason|event|stage|step|tenant|account"
)
_LOG_LEVELS = ("level", "levelname", "levelno")  # Beside these, `name` may be that of a logger, and weighs less.
PRIVATE = re.compile("secret|token(?!s)|password|passwd|credential|auth|key(?!s)|email")
_CONSTANT = 2.25  # the score of a job's name that never changes


def _words(column: Column) -> str:
    """The words of a column's name, with those of its object if the name is as general as in `job.name`."""
    return " ".join(column.steps[-2 if column.name in ("name", "id", "type", "key", "slug") else -1 :])


def _rank(column: Column) -> float:
    """Score a name that suggests the recurring job, or return 0. Names come before IDs."""
    words = _words(column)
    if _CIRCUMSTANCE.search(words) or is_of_other_run(column) or "worker" in words.split():
        return 0
    if match := _SUBJECT.search(words):
        return {"name": 9, None: 8}.get(match[2], 7.5) - _KINDS.index(match[1]) / 100
    return 8.5 if words.removeprefix("after ").removeprefix("data ") in ("name", "run name") else 0


def is_subject(column: Column) -> bool:
    """Whether the column's name suggests a job, a pipeline or the like."""
    return bool(_rank(column)) or (column.name == "name" and not _CIRCUMSTANCE.search(_words(column)))


def name_column(columns: Sequence[Column]) -> Column | None:
    """The column with the run's name."""
    named = [one for one in columns if _rank(one) > 7.5 and not all(map(str.isdigit, one.texts))]
    return max(named, key=lambda one: _rank(one) * _weight(one, columns), default=None)


def recurs(column: Column, runs: Mapping[int, object]) -> bool:
    """Whether most runs have one value each, and some share it. `runs` identifies the run of each sample."""
    count = len(set(runs.values()))
    pairs = {(runs[row], column.text(row)) for row in column.values if row in runs}
    named = len({run for run, _ in pairs})
    return 2 * named > count and len(pairs) <= 1.1 * named and (len(column.texts) < named or count < 5)


def series_scores(columns: Sequence[Column], runs: Mapping[int, object]) -> dict[Column, float]:
    """Score each column that the samples allow as the series. One with several values comes before a constant."""
    count = len(set(runs.values()))
    scores = {one: score * _weight(one, columns) for one in columns if (score := _score(one, count))}
    return {one: score - len(one.steps) / 1_000 for one, score in scores.items() if recurs(one, runs)}


def _weight(column: Column, columns: Sequence[Column]) -> float:
    return 0.8 if column.path == "name" and any(one.name in _LOG_LEVELS for one in columns) else 1


def _score(column: Column, runs: int) -> float:
    words = _words(column)
    is_work = bool(_WORK.search(words)) and not is_of_other_run(column)
    rank = _rank(column) or is_work * (7 if words.endswith("name") else 6.5)
    is_doubtful = bool(_CIRCUMSTANCE.search(words)) or is_of_other_run(column)
    if len(column.texts) == 1:
        is_named = rank or (words.endswith(" name") and not is_doubtful)
        return 0 if column.texts[0] in ("0", "-1") or not is_named else _CONSTANT + rank / 100 if rank else 1.1
    if rank:
        return rank if len(column.texts) < runs else rank / 3
    is_result = any(word in STATUS_NAMES for step in column.steps for word in step.split()) or has_results(column)
    if is_result or truths_of(column) or ERROR.search(column.name) or PRIVATE.search(column.name):
        return 0
    # Numbers, hashes and numbered machines differ only in their digits.
    is_numbered = len({re.sub(r"[a-f]*[0-9][0-9a-f]*", "", text[:200]) for text in column.texts}) == 1
    if len(column.texts) > 0.6 * runs or (is_numbered and (is_doubtful or not words.endswith(" id"))):
        return 0
    if is_doubtful:
        return 0.25
    return 3.5 if _SORT.search(words) else 1.1 if words.endswith(("type", " id")) else 3
