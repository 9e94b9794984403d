"""Finds the timestamp columns and their formats."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from finality.core.errors import Rejected
from finality.sources.declared.schema import Take
from finality.sources.declared.times import time_reader
from finality.sources.suggesting.columns import Column, quoted, whole_words

_DATES = ("%Y-%m-%d", "%Y/%m/%d", "%d.%m.%Y", "%d/%m/%Y", "%m/%d/%Y", "%d-%m-%Y", "%m-%d-%Y", "%d/%m/%y", "%m/%d/%y")
_NAMED_DATES = ("%d.%m.%y", "%d %b %Y", "%d-%b-%Y", "%d-%b-%y", "%b %d, %Y", "%b %d %Y", "%a, %d %b %Y")
_CLOCKS = ("%H:%M:%S", "%H:%M:%S.%f", "%H:%M:%S,%f", "%H:%M", "%I:%M:%S %p", "%I:%M %p", "%I.%M.%S.%f %p", "%H.%M.%S")
_TIMES = (*(gap + clock + zone for gap in (" ", ", ") for clock in _CLOCKS for zone in ("", " %z")), "")
_COMPACT = ("%Y%m%d%H%M%S", "%Y%m%dT%H%M%S%z", "%Y%m%dT%H%M%S", "%Y%m%d %H:%M:%S", "%Y%m%d_%H%M%S", "%Y%m%d-%H%M%S")
_PATTERNS = (*(date + time for date in (*_DATES, *_NAMED_DATES) for time in _TIMES), *_COMPACT)
# Every time in a format has these characters. Checking them first saves compiling most formats.
_SIGNS = {pattern: set(re.sub("%.", "", pattern)) for pattern in _PATTERNS}
_ROLES = {  # the words that suggest each field
    "scheduledAt": whole_words("sched(ule[dr]?)?|planned|nominal|due|(req|requested|should|desired) start|run after"),
    "startedAt": whole_words("start(ed|ing|s|ts)?|beg[aiu]n(ning)?"),
    "endedAt": whole_words("end(ed|ing|s|ts)?|finish(ed)?|stop(ped)?|complet(ed?|ion)"),
    "createdAt": whole_words("creat(ed?|ion)|insert(ed|ion)?|submi(t|tted|ssion)|(en)?queue?d?"),
}
# These words say only that a value is a time, and how it is written.
_FORM = whole_words(
    "at|on|when|t|ts|dt|dttm|tm|date|time|stamp|timestamp|unix|epoch|utc|gmt|iso|local|s|sec|seconds|[mun]s|millis"
    "|value|number long|in|of|event|occurred"
)
_OF_THE_RUN = whole_words("run|job|task|build|execution|exec|actual|real")
_BOOKKEEPING = whole_words(r"(updat|modif|chang|touch|sync|ingest|receiv|record)\w*|heartbeat|seen|logged")
_TIME_NAME = whole_words(r"at|when|t|ts|dt|dttm|date|time|timestamp|epoch|update|\w+ed")
_DATE_LIKE = re.compile(r".*[0-9].*[-/.: ].*[0-9]Z?|(?:19|20)[0-9]{6}T?[0-9]{6}Z?")


@dataclass(frozen=True, eq=False)
class Clock:
    """A timestamp column. `formats` lists those that fit all samples: "" is the default, and several mean ambiguity."""

    column: Column
    formats: tuple[str, ...]
    needs_zone: bool

    @cached_property
    def times(self) -> dict[int, int]:
        """Each sample's time in nanoseconds, by sample index, for ordering the samples."""
        read = time_reader(Take(format=self.formats[0]), "at", "UTC")
        return {row: int(time) for row, value in self.column.values.items() if (time := read(value, [])[0])}

    @cached_property
    def steps(self) -> list[str]:
        """The steps of the path, without those at the end that only give the form, as in `ended.unixtime`."""
        steps = self.column.steps
        while len(steps) > 1 and not _FORM.sub("", steps[-1]).strip():
            steps = steps[:-1]
        return steps if _role_of(steps[-1]) != "at" else self.column.steps

    @cached_property
    def role(self) -> str:
        """The field that the name suggests."""
        return _role_of(self.steps[-1])

    @cached_property
    def qualifier(self) -> str:
        """The words of the name beyond its role, such as `window` in `window_start`."""
        rest = _ROLES.get(self.role, _FORM).sub("", self.steps[-1])
        return " ".join(_OF_THE_RUN.sub("", _FORM.sub("", rest)).split())

    @property
    def is_of_record(self) -> bool:
        """Whether the name suggests the time of the record, and not that of a step of the run."""
        return bool(_BOOKKEEPING.search(self.steps[-1])) or not _FORM.sub("", self.steps[-1]).strip()

    def value(self, chain: Sequence[Clock] = (), doubt: str = "", default_format: str = "") -> str:
        """Return the YAML value that reads the column, or the first time of a `chain`, with a comment on any doubt."""
        paths = ", ".join(quoted(one.column.path) for one in chain if one.formats == self.formats)
        source = f"[{paths}]" if paths else quoted(self.column.path)
        if len(self.formats) > 1:
            choices = " or ".join(f'{{from: {source}, format: "{one}"}}' for one in self.formats)
            return f"{source}  # CHECK: day and month are ambiguous, so records are rejected until you write {choices}."
        if pattern := self.formats[0] or default_format:
            source = f"{{from: {source}, format: {quoted(pattern)}}}"
        return f"{source}  # CHECK: {doubt}" if doubt else source


def _role_of(words: str) -> str:
    return next((role for role, pattern in _ROLES.items() if pattern.search(words)), "at")


def _fit(column: Column, pattern: str) -> tuple[bool, bool]:
    """Whether all values are times in this format, and whether any lacks a zone."""
    read = time_reader(Take(format=pattern), "at", "")
    unknown = list[str]()
    try:
        stamps = [read(value, unknown)[0] for value in column.values.values()]
    except Rejected:
        return False, False
    return any(stamps) or bool(unknown), bool(unknown)


def _clock(column: Column) -> Clock | None:
    is_text = any(
        _DATE_LIKE.fullmatch(text[:40]) and not text.replace(".", "", 1)[:11].isdigit() for text in column.texts
    )
    if not is_text and not any(_TIME_NAME.search(step) or _role_of(step) != "at" for step in column.steps[-2:]):
        return None
    fits, needs_zone = _fit(column, "")
    if fits:
        return Clock(column, ("",), needs_zone)
    sample = max(column.texts, key=len)[:100]
    likely = [pattern for pattern, signs in _SIGNS.items() if signs <= {*sample, " "}]
    found = {pattern: zone for pattern in likely for fits, zone in (_fit(column, pattern),) if fits}
    return Clock(column, tuple(found), any(found.values())) if found else None


def find_clocks(columns: list[Column]) -> list[Clock]:
    """The columns that hold times. If one column shows the order of day and month, that order applies to the others."""
    clocks = [clock for column in columns if (clock := _clock(column))]
    certain = {clock.formats[0] for clock in clocks if len(clock.formats) == 1}
    return [
        replace(clock, formats=tuple(one for one in clock.formats if one in certain) or clock.formats)
        for clock in clocks
    ]
