"""Chooses a column for each field of an event, and writes the lines of the spec."""

import re
from collections.abc import Sequence
from copy import copy
from itertools import pairwise
from typing import Any

from finality.core.event import ENDED
from finality.core.plurals import counted
from finality.sources.declared.conversions import has_thousands_commas
from finality.sources.declared.csv_tables import plain_name
from finality.sources.declared.paths import MEMBER_NAME
from finality.sources.suggesting.columns import Column, columns_of, quoted, whole_words
from finality.sources.suggesting.rival_results import checked_against_rivals
from finality.sources.suggesting.run_layout import Layout, choose_layout
from finality.sources.suggesting.series_choice import PRIVATE, is_subject, name_column, recurs
from finality.sources.suggesting.statuses import Status, find_status
from finality.sources.suggesting.time_columns import Clock, find_clocks
from finality.sources.suggesting.time_roles import assign_roles
from finality.sources.suggesting.time_spans import SECOND_NS, Span, ends_of, own_clocks, spans_of

_IDS = ("runid", "jobrunid", "executionid", "runuuid", "buildid", "taskid", "jobid", "workflowid", "batchid", "id")
_WEAK_IDS = ("uuid", "guid", "run", "job", "task", "key", "number", "name")
_NOT_RUNS = whole_words(r"event|message|msg|user|tenant|account|customer|trace|span|parent|org(ani\w+)?|host|worker")
_ID_WORD = whole_words("(id|uu?id|guid|arn)$")
_TEXTS = {  # the names that suggest each field, best first
    "message": (
        "error(message|text)",
        "error|exception|failurereason",
        "message|msg",
        "reason|diagnostics|.*(messages?|(exception|traceback|stacktrace|additionalinfo).*)",
    ),
    "url": ("url", "link|(log|web|html|runpage)url"),
}
_ATTEMPTS = {"attempt": 0, "attemptnumber": 0, "attempts": 0, "trynumber": 0, "try": 0, "retries": 1, "retrycount": 1}
_COUNTERS = re.compile("((build|run)number|revision|generation)$")  # These are sequence numbers, not measurements.
_NUMBER = re.compile(r"-?(?:0|[1-9][0-9]*)(?:[.,][0-9]+)?(?:[eE][-+]?[0-9]+)?|NaN|nan")
_DURATION = re.compile("(?:run|job|total)?(?:duration|elapsed(?:time)?|runtime|executiontime|took)(?:in)?(.*)")
_DURATION_UNITS = {
    **dict.fromkeys(("", "s", "sec", "secs", "seconds"), "unit: s"),
    **dict.fromkeys(("ms", "millis", "milliseconds"), "unit: ms"),
    **dict.fromkeys(("min", "mins", "minutes"), "scale: 60"),
    **{"us": "unit: us", "ns": "unit: ns", "hours": "scale: 3600"},
}
_MIN_FIRST_TRIES = 3  # This many runs show where a counter starts, whatever its name suggests.
_MAX_METRICS = 16
_MAX_LABELS = 8
_MAX_TRIED = 4  # columns of each sort that are tried as part of an id
_TIMES_IN_IDS = ("scheduledAt", "createdAt", "startedAt", "endedAt", "at")
_QUALIFIER = re.compile("(id|key|num|number|no|index|seq|date|day|partition|shard|env|environment|region)$")
_COLUMN = re.compile(
    "trigger|(run|execution|launch|start|invocation)reason|(type|mode|kind)$|cause|origin"
    "|(invoked|started|launched|initiated|scheduled)(by|from)|^(build|run)?(reason|source|event)$"
)
_CAUSES = {
    "scheduled": "(auto)?schedul(e|ed|er)(trigger|run)?|cron|timer(trigger)?|timetable|periodic|tumblingwindow.*",
    "manual": "manual(ly)?(trigger(ed)?|run)?|user|ui|web|adhoc|ondemand|onetime|runnow|workflowdispatch",
    "backfill": "backfill.*",
}
_MAX_VALUES = 12


class Guess:
    """The field mapping inferred from sample records. `id` and `status` are None if no column looks like them."""

    def __init__(self, samples: Sequence[dict[str, Any]]) -> None:
        self._count = len(samples)
        self._free = columns_of(samples)
        self.status: Status | None = find_status(self._free, self._count)
        self._take(*(self.status.columns if self.status else ()))
        clocks = find_clocks(self._free)
        self._take(*(clock.column for clock in clocks))
        self._columns = [*self._free, *(clock.column for clock in clocks)]
        self._triggers = list(filter(_is_trigger, self._free))[:1]
        self._ids = sorted((one for one in self._free if self._id_rank(one)), key=self._id_rank, reverse=True)
        self.id = self._ids[0] if self._ids else None
        self._key = self._ids[:1]
        self._own_clocks = own_clocks(clocks)
        self._phases = self.status.phases if self.status else {}
        layout = self._layout(spans_of(self._own_clocks, self._phases))
        self._span = layout.span
        self._roles = assign_roles(self._own_clocks, self._span, layout.rival)
        unused = [one.column.path for one in clocks if one not in self._own_clocks and not self._span.start]
        self._roles.refusals.extend(f"{path} is not used, because it seems to be a window or limit." for path in unused)
        self._clocks = self._roles.clocks
        self._ends = ends_of(self._span, self._own_clocks, self._phases)
        durations = [column.values for column in self._free if _DURATION.fullmatch(column.name)]
        self.ended = set[int]().union(*([end.times for end in self._ends] or durations))
        if self.status is not None:
            self.status = checked_against_rivals(self.status.with_endings(self.ended), self._free)
        self._subjects = [one for one in self._free if is_subject(one) and 2 * len(one.values) > self._count]

    def with_id(self, paths: Sequence[str]) -> Guess:
        """A copy in which these columns together identify a run."""
        other = copy(self)
        other._key = [column for path in paths for column in self._columns if column.path == path]
        return other

    def subject_of(self, row: int) -> str:
        """Return the values that name a sample's job, or "" if one is missing. A run's endings must agree on them."""
        parts = [column.text(row) for column in self._subjects]
        return "\n".join(parts) if all(parts) else ""

    def has_unread_ending(self, row: int, phase: str) -> bool:
        """Return whether a sample has ended although the draft gives it this phase, which is not a result."""
        is_unread = phase == "UNKNOWN" and not (self.status and self.status.is_blank(row))
        return phase == "INCONCLUSIVE" or (row in self.ended and (self.status is None or is_unread))

    def status_lines(self) -> list[str]:
        """Return the YAML lines that map only the ID and the status."""
        return [f"id: {_joined(self._key)}", *self._phase()]

    def _phase(self) -> list[str]:
        if self.status is None:
            return ["# CHECK: no field looks like a status. Add phase: PATH."]
        is_open_without_status = "  map:" in self.status.lines and self._has_slices()
        return [*self.status.lines, "  default: RUNNING"] if is_open_without_status else self.status.lines

    def alternatives(self) -> tuple[list[str], ...]:
        """Paths to try if the id is not unique: other ids, names of jobs, other qualifiers, and times of a run."""
        free = [one for one in self._free if one is not self.id and len(one.texts) > 1 and one.name not in _ATTEMPTS]
        ids = [one for one in self._ids[1:] if one.name not in _WEAK_IDS[2:] and not is_subject(one)]
        if not self._ids[0].name.endswith(_IDS[:-1]):  # It may only refer to another object, so a name can be better.
            ids += [one for one in self._ids[1:] if one not in ids and len(one.texts) == self._count]
        qualifiers = [one for one in free if _QUALIFIER.search(one.name) and not _is_foreign(one)]
        times = [self._clocks[role].column for role in _TIMES_IN_IDS if role in self._clocks]
        sorts = (ids, list(filter(is_subject, free)), [one for one in qualifiers if not is_subject(one)], times)
        return tuple([one.path for one in sort[:_MAX_TRIED]] for sort in sorts)

    def _take(self, *columns: Column) -> None:
        self._free = [column for column in self._free if column not in columns]

    def _id_rank(self, column: Column) -> float:
        """Score how likely a column is the run's ID. It should be in most samples, and repeat as the status changes."""
        whole = re.sub(r"[^a-z]", "", column.path.lower())
        name = next((name for name in _IDS[:-1] if whole.endswith(name)), column.name)
        if column.path == MEMBER_NAME:
            rank = 31
        elif name in _IDS and not (name == "id" and _is_foreign(column)):
            rank = 30 - _IDS.index(name)
        elif _ID_WORD.search(column.steps[-1]) and not _is_foreign(column):
            rank = 18
        elif name in _WEAK_IDS:
            rank = 10 - _WEAK_IDS.index(name)
        else:
            return 0
        repeats = 1 < len(column.texts) < len(column.values)
        return (rank + 4 * repeats * (name not in _IDS)) * len(column.values) / self._count

    def lines(self, is_csv: bool, merged: int = 0) -> list[str]:
        """Return the spec's fields as unindented YAML lines. Call it only once.

        `merged` is the number of IDs that cover several runs.
        """
        assert self.id is not None
        self._take(*self._key)
        others = ", ".join(column.path for column in self._ids[1:4] if column.name not in _WEAK_IDS)
        doubt = f"  # CHECK: this must identify one run. Other candidates: {others}." if others else ""
        doubt = doubt or ("  # CHECK: this must identify one run." if self.id.name in _WEAK_IDS else "")
        if [column.path for column in self._key] != [self.id.path]:
            doubt = f"  # CHECK: in the samples, {self.id.path} alone names several runs."
        if merged:
            cases = counted(merged, "case")
            doubt = f"  # CHECK: in the samples, this names several runs in {cases}. Join another field."
        texts = self._texts()
        lines = [f"id: {_joined(self._key)}{doubt}", *self._names(), *texts, *self._times(), *self._phase()]
        attempt = self._attempt()
        if not attempt and self._has_slices():
            attempt = [
                "# CHECK: in the samples, a run continues in a row that starts when its unfinished row ends. With one",
                "# attempt number for all rows, its run time counts from the first row, also across a retry.",
                "attempt: {value: 1}",
            ]
        return lines + attempt + self._boxes(is_csv) + self._life(bool(attempt))

    def _has_slices(self) -> bool:
        """Whether a run has several rows, each for a part of its time."""
        runs = self._runs()
        seconds = {row: [time // SECOND_NS for time in self._span.times_in(row)] for row in runs}
        begun = {(runs[row], start) for row, (start, _) in seconds.items()}
        for row, (start, end) in seconds.items():
            is_open = self.status and (self.status.is_blank(row) or self.status.phases.get(row) == "RUNNING")
            if is_open and 0 < start < end - 1 and {(runs[row], end), (runs[row], end + 1)} & begun:
                return True
        return False

    def _runs(self) -> dict[int, object]:
        """Return the ID of each sample's run."""
        return {row: tuple(column.text(row) for column in self._key) for row in range(self._count)}

    def _layout(self, spans: list[Span]) -> Layout:
        unfit = (*self._key, *(self.status.unused if self.status else ()), *self._triggers)
        return choose_layout(spans, self._own_clocks, [one for one in self._free if one not in unfit], self._runs())

    def _names(self) -> list[str]:
        layout = self._layout([self._span])
        parts = [one for one in self._key if len(self._key) > 1 and is_subject(one) and recurs(one, self._runs())]
        series = parts or ([layout.series] if layout.series else [])
        names = [name] if (name := name_column(self._free)) else series
        self._take(*series, *names)
        lines = [f"name: {_joined(names)}"] if names else []
        others = f" Other candidates: {', '.join(one.path for one in layout.others)}." if layout.others else ""
        if series:
            return [*lines, f"series: {_joined(series)}  # CHECK: all runs of one job must share this value.{others}"]
        return [*lines, f"# CHECK: no field names the recurring job. Add series: PATH to get schedules.{others}"]

    def _texts(self) -> list[str]:
        lines = []
        free = [one for one in self._free if not _is_number(one) and one not in self._triggers]
        for field, patterns in _TEXTS.items():
            found = [one for pattern in patterns for one in free if re.fullmatch(pattern, one.name)]
            found += [one for one in free if field == "message" and one.path.startswith("error.")]
            if found:
                self._take(found[0])
                lines.append(f"{field}: {quoted(found[0].path)}")
        return lines

    def _times(self) -> list[str]:
        clocks = self._clocks
        ends = {"endedAt": self._ends} if len(self._ends) > 1 else {}
        lines = [f"{role}: {one.value(ends.get(role, ()), self._roles.doubts[role])}" for role, one in clocks.items()]
        steps = [*self._ends, *(clocks[field] for field in ("startedAt", "createdAt") if field in clocks)]
        if "at" not in clocks and steps:
            lines.insert(0, f"at: {steps[0].value(steps)}")
            if len(steps[0].formats) == 1 and ("endedAt" not in clocks or len(steps) > 1):
                lines[0] += "  # An ended run never takes this time from its start or creation."
        elif "at" not in clocks:
            lines.append("at: $timestamp  # CHECK: no field looks like a time. This is the Kafka record's timestamp.")
        lines += [f"# CHECK: {refusal}" for refusal in self._roles.refusals]
        lines += self._duration()
        if any(clock.needs_zone for clock in clocks.values()):
            lines.append("zone: UTC  # CHECK: the times have no zone. Name the one they are in, such as Europe/Berlin.")
        return lines

    def _duration(self) -> list[str]:
        """Return the YAML lines that map a duration, if the records have only a start or only an end time."""
        if ("startedAt" in self._clocks) == ("endedAt" in self._clocks):
            return []
        for column in self._free:
            if (match := _DURATION.fullmatch(column.name)) and match[1] in _DURATION_UNITS:
                doubt = "" if match[1] or not _is_number(column) else "  # CHECK: the unit is a guess."
                return [f"duration: {{from: {quoted(column.path)}, {_DURATION_UNITS[match[1]]}}}{doubt}"]
        if self._clocks.keys() & {"at", "endedAt"}:
            return []
        return ["# CHECK: no field says when a run ended, so its run time is unknown. Add endedAt or duration."]

    def _attempt(self) -> list[str]:
        """Return the YAML line that maps an attempt number, but only if every sample has one.

        Otherwise the mapping is unsafe, because a record with an attempt outranks all records without one.
        """
        for column in self._free:
            if column.name in _ATTEMPTS and all(re.fullmatch("[0-9]{1,5}", text) for text in column.texts):
                is_limit = len(column.texts) == 1 and int(column.texts[0]) > 1 and self._count >= _MIN_FIRST_TRIES
                if len(column.values) < self._count or is_limit:
                    continue
                self._take(column)
                path = quoted(column.path)
                numbers = [int(column.text(row)) for row in self._rows_that_ran()]
                is_named_so = bool(_ATTEMPTS[column.name])
                from_zero = 0 in numbers or (is_named_so and numbers.count(1) < _MIN_FIRST_TRIES)
                line = f"attempt: {{from: {path}, add: 1}}" if from_zero else f"attempt: {path}"
                is_doubtful = from_zero != is_named_so or (not numbers and "0" in column.texts)
                doubt = f"  # CHECK: this assumes that a first try has {int(not from_zero)}."
                return [line + doubt if is_doubtful else line]
        return []

    def _rows_that_ran(self) -> list[int]:
        """Return the samples of runs that ran. Ended ones come first, because some systems count a try at its end."""
        finished = []
        running = []
        for row in range(self._count):
            phase = self._phases.get(row, "")
            start, end = self._span.times_in(row)
            is_backed = self._span.start is None or start not in (0, end)
            has_result = phase == "SUCCEEDED" or (phase in ("FAILED", "INCONCLUSIVE", "RETRYING") and is_backed)
            took_time = phase not in ("PENDING", "SKIPPED") and 0 < start < end
            if has_result or took_time or (not self._phases and is_backed):
                finished.append(row)
            elif phase == "RUNNING":
                running.append(row)
        is_sure = len(set(map(self._runs().get, finished))) >= _MIN_FIRST_TRIES
        return finished if is_sure else finished + running

    def _boxes(self, is_csv: bool) -> list[str]:
        free = [one for one in self._free if not _ID_WORD.search(one.steps[-1]) and not PRIVATE.search(one.name)]
        numbers = [one for one in free if _is_number(one) and not _COUNTERS.search(one.name)][:_MAX_METRICS]
        few = max(5, self._count // 10)
        words = [one for one in free if not _is_number(one) and len(one.texts) <= few and max(map(len, one.texts)) < 64]
        lines = []
        for box, columns in (("metrics", numbers), ("labels", words[:_MAX_LABELS])):
            entries = {"trigger": _trigger_entry(self._triggers[0])} if box == "labels" and self._triggers else {}
            for column in columns:
                name = re.sub(r"[^A-Za-z0-9]+", "_", column.path).strip("_")[:60]
                if name:
                    entries.setdefault(name, f"  {quoted(name)}: {quoted(column.path)}")
            lines += [f"{box}:", *entries.values()] if entries else []
        commas = [(column, text) for column in numbers for text in column.texts if "," in text]
        if commas and all(has_thousands_commas(text) for _, text in commas):
            names = " and ".join(dict.fromkeys(column.path for column, _ in commas))
            lines.append(
                f"# CHECK: the commas in {names} may separate thousands, so such numbers are unreadable. "
                "Export them without separators."
            )
        elif commas and is_csv:
            lines.append('# csv: {decimal: ","}  # CHECK: uncomment this line if the numbers have decimal commas.')
        return lines

    def _life(self, has_attempts: bool) -> list[str]:
        """Infer from the order of each run's statuses whether ended runs restart, and what starts an attempt."""
        clock: Clock | None = self._clocks.get("at")
        if clock is None or self.status is None or self.id is None or len(clock.formats) > 1:
            return []
        runs = self._runs()
        rows = sorted({(runs[row], time, self._phases.get(row, "")) for row, time in clock.times.items()})
        steps = {(one[2], following[2]) for one, following in pairwise(rows) if one[0] == following[0]}
        lines = []
        if not has_attempts and any(one in ENDED and following not in ("", *ENDED) for one, following in steps):
            lines.append("# Runs start again after they ended, so the latest record wins.")
            lines.append(f"revision: {clock.value(default_format='auto')}")
        words = dict.fromkeys(self.status.word(row) for row, phase in self._phases.items() if phase == "RUNNING")
        starts_once = not steps & {("RUNNING", "RUNNING"), ("PAUSED", "RUNNING")}
        are_mapped = 0 < len(words) <= _MAX_VALUES and all(map(_is_plain_text, words))
        if are_mapped and starts_once and "startedAt" not in self._clocks:
            lines.append("# CHECK: each of these statuses starts an attempt. Remove one that a running job repeats.")
            lines.append(f"startsOn: [{', '.join(map(quoted, words))}]")
        return lines


def _joined(columns: Sequence[Column]) -> str:
    paths = ", ".join(quoted(column.path) for column in columns)
    return paths if len(columns) == 1 else f"{{join: [{paths}]}}"


def _is_foreign(column: Column) -> bool:
    return any(map(_NOT_RUNS.search, column.steps))


def _is_number(column: Column) -> bool:
    return all(_NUMBER.fullmatch(text) or has_thousands_commas(text) for text in column.texts)


def _is_plain_text(text: str) -> bool:
    return text.isprintable() and "*" not in text and len(text) < 64


def _causes(column: Column) -> dict[str, str]:
    """Map the values that name the cause of a run to those of the label `trigger`."""
    texts = filter(_is_plain_text, column.texts)
    return {text: cause for text in texts for cause, words in _CAUSES.items() if re.fullmatch(words, plain_name(text))}


def _is_trigger(column: Column) -> bool:
    """Whether a column names a schedule as the cause of some runs."""
    is_likely = _COLUMN.search(plain_name(column.path)) and len(column.texts) <= _MAX_VALUES
    return bool(is_likely) and "scheduled" in _causes(column).values()


def _trigger_entry(column: Column) -> str:
    table = "".join(f"{quoted(text)}: {cause}, " for text, cause in _causes(column).items())
    return (
        f'  trigger: {{from: {quoted(column.path)}, map: {{{table}"*": event}}}}  # CHECK: list every value that means '
        "a schedule. In a series with such runs, others fill no slot."
    )
