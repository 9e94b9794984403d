"""Compiles the fields of one record type into a function that builds its events.

All decisions that depend only on the document are made here, once. Each field becomes one step, and mapping a record
runs the steps in order.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from difflib import get_close_matches
from typing import Any

from msgspec.structs import replace

from finality.core.contracts.check import Place
from finality.core.errors import Rejected
from finality.core.event import (
    ENDED,
    MAX_ATTEMPT,
    MAX_EVENT_BYTES,
    MAX_SERIES,
    MAX_TIME,
    MAX_WORD,
    PHASES,
    Answer,
    Event,
    Lease,
    encode_event,
    phase_rank,
)
from finality.sources.base import Keys
from finality.sources.declared import conversions
from finality.sources.declared.conversions import Convert, id_text
from finality.sources.declared.missing_values import NULLS, PLACEHOLDERS, is_missing
from finality.sources.declared.paths import Context, Getter, compile_path, embedded, scalar_text
from finality.sources.declared.run_times import apply_duration, duration_reader, ending_paths
from finality.sources.declared.schema import Fields, Spec, Take, Value
from finality.sources.declared.times import time_reader
from finality.sources.declared.validation_errors import Problems
from finality.sources.declared.values import as_take, compile_condition, compile_origin, compile_value, status_lookup
from finality.sources.reading.descriptions import MAX_ERROR_TEXT
from finality.sources.reading.payload import clip

DEFAULT_KIND = "job"
IGNORE = "IGNORE"  # In a phase map: records with this status give no event.

Builder = Callable[[Any, Context, list[str]], tuple[Event, ...]]
Step = Callable[[Any, Context, dict[str, Any], list[str]], None]

_TIMES = {"at": "at", "createdAt": "created", "startedAt": "start", "endedAt": "end", "scheduledAt": "slot"}
_TEXTS = {"name": 512, "series": MAX_SERIES, "word": MAX_WORD, "message": MAX_ERROR_TEXT, "holder": 256}
_OTHERS: dict[str, Convert] = {
    "reason": conversions.reason_code,
    "url": conversions.link,
    "parts": conversions.part_list,
}
_WHOLE = {
    "attempt": ("attempt", MAX_ATTEMPT, int),
    "maxAttempts": ("max_attempts", MAX_ATTEMPT, int),
    "revision": ("revision", MAX_TIME, str),
    "revisionEpoch": ("revision_epoch", 10**15 - 1, str),
}
_FLAGS = {"deleted": "deleted", "snapshot": "snapshot", "endsChildren": "ends_children"}
_BOXES = ("labels", "metrics", "conditions")
_TIME_OPTIONS = ("format", "unit", "zone")
_NUMBER_OPTIONS = ("scale", "add")
_TARGETS = (*PHASES[1:], IGNORE)
_NO_STATUS = "status is missing"
_MAX_COPIED = 64  # Entries that labelsFrom or metricsFrom copies.


class EventCompiler:
    """Compiles the field mappings of one record type into a function that builds events.

    `layers` has the spec's fields and then the type's, each with its location in the document. Later fields win.
    """

    def __init__(self, spec: Spec, keys: Keys, problems: Problems, layers: list[tuple[Place, Fields]]) -> None:
        self._zone = spec.zone or ""
        self._decimal = spec.csv.decimal or "."
        self._keys = keys
        self._problems = problems
        self._place = layers[-1][0]
        self._starts_on = [scalar_text(word) or "" for word in spec.starts_on]
        self._has_types = bool(spec.types)
        self._given: dict[str, tuple[Place, Any]] = {}
        self._boxes: dict[str, dict[str, tuple[Place, Value]]] = {name: {} for name in _BOXES}
        for place, layer in layers:
            for attribute, name in zip(Fields.__struct_fields__, Fields.__struct_encode_fields__, strict=True):
                value = getattr(layer, attribute)
                if name in _BOXES:
                    self._boxes[name] |= {key: ((*place, name, key), item) for key, item in value.items()}
                elif value is not None:
                    self._given[name] = ((*place, name), value)
        self._plain: list[tuple[str, Getter, Convert]] = []
        self._steps: list[Step] = []

    def compile(self) -> Builder:
        """The function that gives the events of one item. It is usable only if no problem was recorded."""
        if "id" not in self._given:
            self._problems.add(self._place, "is missing the key 'id'", "name the field that identifies a run")
        key_of = self._key("id")
        for name in ("labels", "metrics", "conditions"):
            self._box(name)
        for name, (place, value) in self._given.items():
            with self._problems.at(place):
                self._field(name, value)
        starts_on = self._start_statuses()
        phase_of = self._phase()
        plain = self._plain
        steps = self._steps

        def build(item: Any, context: Context, unknown: list[str]) -> tuple[Event, ...]:
            fields = phase_of(item, context, unknown)
            if fields is None:
                return ()
            fields["job"], word = key_of(item, context), fields.get("word")
            for name, get, convert in plain:
                value = get(item, context)
                if value is not None and value != "" and (value := convert(value, unknown)):
                    fields[name] = value
            for step in steps:
                step(item, context, fields, unknown)
            is_start = starts_on and word and (word.lower(), fields["phase"]) in starts_on
            if is_start and "at" in fields and fields["phase"] not in ENDED:
                fields.setdefault("start", fields["at"])
            if (length := fields.pop("duration", None)) and fields.get("phase") in ENDED:
                apply_duration(fields, int(length), unknown)
            if "deleted" in fields:
                _as_deletion(fields, unknown)
            if fields.get("phase") == "UNKNOWN":
                fields["word"] = word
            ends_children = fields.pop("ends_children", False)
            event = Event(**fields)
            if len(encode_event(event)) > MAX_EVENT_BYTES:
                raise Rejected("TOO_LARGE", f"the event is over {MAX_EVENT_BYTES} bytes; map fewer labels or parts")
            if ends_children and (event.end or event.at):
                return event, Event(job=event.job, at=event.end or event.at, ends_children=True)
            return (event,)

        return build

    def _start_statuses(self) -> frozenset[tuple[str, str]]:
        """Return each status of `startsOn` in lower case, with its phase, which differs if the map tells cases apart.

        With record types, a status may belong to another type, so it is not checked.
        """
        find = _phase_lookup(as_take(self._given["phase"][1])) if "phase" in self._given else _own_phase
        if self._starts_on and not self._has_types:
            place = ("spec", "startsOn")
            if not {"at", "phase"} <= self._given.keys():
                self._problems.add(place, "needs the keys 'at' and 'phase'", "map the record's time and status")
                return frozenset()
            for word in self._starts_on:
                if find(word) in (None, IGNORE, *ENDED):
                    self._problems.add(place, f"{word[:40]!r} is not the status of an open run", "map it to RUNNING")
        return frozenset((word.lower(), find(word) or "UNKNOWN") for word in self._starts_on)

    def _field(self, name: str, value: Any) -> None:
        if name in _TEXTS or name in _OTHERS:
            convert = _OTHERS.get(name) or conversions.text(_TEXTS[name])
            self._plain.append((name, _getter(value, name), convert))
        elif name in _TIMES or (name == "revision" and any(getattr(as_take(value), one) for one in _TIME_OPTIONS)):
            self._time(name, as_take(value))
        elif name == "duration":
            convert = duration_reader(as_take(value), self._decimal)
            self._plain.append((name, _getter(value, name, ("unit", "scale")), convert))
        elif name in _WHOLE:
            target, most, kind = _WHOLE[name]
            convert = conversions.whole(as_take(value), name, most, kind, self._decimal)
            self._plain.append((target, _getter(value, name, _NUMBER_OPTIONS), convert))
        elif name in _FLAGS:
            self._plain.append((_FLAGS[name], compile_condition(value, name), _unchanged))
        elif name in ("parent", "root"):
            self._plain.append((name, self._key(name), _unchanged))
        elif name == "answers":
            self._pair(name, _getter(value.command, name), _getter(value.ok, name), _answer)
        elif name == "lease":
            self._pair(name, _getter(value.holder, name), _getter(value.op, name), _lease)

    def _pair(self, name: str, first: Getter, second: Getter, convert: Convert) -> None:
        def get(item: Any, context: Context) -> Any:
            pair = scalar_text(first(item, context)), scalar_text(second(item, context))
            return pair if all(pair) else None

        self._plain.append((name, get, convert))

    def _time(self, name: str, take: Take) -> None:
        get = _getter(take, name, _TIME_OPTIONS)
        read = time_reader(take, name, self._zone)
        if name not in ("at", "revision"):
            self._plain.append((_TIMES[name], get, lambda value, unknown: read(value, unknown)[0]))
            return
        beginnings = [self._given[one][1] for one in ("startedAt", "createdAt") if one in self._given]
        get_ending = get
        if name == "at" and (paths := ending_paths(take, beginnings)) is not None:
            get_ending = _getter(replace(take, from_=paths), name, _TIME_OPTIONS)

        def step(item: Any, context: Context, fields: dict[str, Any], unknown: list[str]) -> None:
            value = (get_ending if fields.get("phase") in ENDED else get)(item, context)
            if value is None or value == "":
                unknown.append(f"{name} is missing")
                return
            stamp, precision = read(value, unknown)
            if stamp and name == "at":
                fields["at"] = stamp
                fields["precision"] = precision
            elif stamp:  # Within one microsecond, the later phase of a job's life wins.
                fields[name] = str(int(stamp) // 1000 * 16 + phase_rank(fields.get("phase", "")))

        self._steps.append(step)

    def _key(self, name: str) -> Getter:
        """The function that gives the key of the job, its parent or its root. Only the job's own id is required."""
        place, kind = self._given.get(f"{name}Kind") or self._given.get("kind") or ((), DEFAULT_KIND)
        get: Getter = _nothing
        kind_of: Getter = _nothing
        if isinstance(kind, Take):
            with self._problems.at(place):
                kind_of = _getter(kind, "kind")
        if name in self._given:
            with self._problems.at(self._given[name][0]):
                get = _getter(self._given[name][1], name)
        of = self._keys.of
        fixed = kind if isinstance(kind, str) else ""

        def key_of(item: Any, context: Context) -> str | None:
            value = get(item, context)
            if type(value) is not str or not value or "+" in value:
                if name != "id" and value in (None, ""):
                    return None
                value = id_text(value, name)
            return of(fixed or id_text(kind_of(item, context), "kind"), value)

        return key_of

    def _phase(self) -> Callable[[Any, Context, list[str]], dict[str, Any] | None]:
        """Return the function that gives the phase and the source status, or None for a status that the mapping
        ignores.
        """
        if "phase" not in self._given:
            return lambda item, context, unknown: {}
        place = self._given["phase"][0]
        take = as_take(self._given["phase"][1])
        get: Getter = _nothing
        with self._problems.at(place):
            _check_options(take, ())
            get = compile_origin(take, "phase", PLACEHOLDERS)
        targets: dict[Place, Any] = {("map", word): target for word, target in take.map.items()}
        targets |= {("default",): take.default, ("value",): None if take.map else take.value}
        for inner, target in targets.items():
            if target is not None and target not in _TARGETS:
                near = get_close_matches(str(target).upper(), _TARGETS, 1)
                hint = f"did you mean {near[0]!r}?" if near else f"use one of {', '.join(_TARGETS)}"
                self._problems.add((*place, *inner), f"{str(target)[:40]!r} is not a phase", hint)
        find = _phase_lookup(take)
        default = take.default

        def phase_of(item: Any, context: Context, unknown: list[str]) -> dict[str, Any] | None:
            word = get(item, context)
            if type(word) is not str:
                word = "" if word is None else _WORD(word, unknown)
            phase = find(word) if word else default
            if phase is None:
                unknown.append(f"status {clip(word, 60)}" if word else _NO_STATUS)
                phase = "UNKNOWN" if word else ""
            if len(word) > MAX_WORD or not word.isascii():
                word = clip(word, MAX_WORD)
            return None if phase == IGNORE else {"phase": phase, "word": word}

        return phase_of

    def _box(self, name: str) -> None:
        entries: list[tuple[str, Getter, Convert]] = []
        for key, (place, value) in sorted(self._boxes[name].items()):
            with self._problems.at(place):
                get = _getter(value, f"{name}.{key}", _NUMBER_OPTIONS if name == "metrics" else ())
                entries.append((key, get, self._entry(name, f"{name}.{key}", as_take(value))))
        copy = None
        if f"{name}From" in self._given:
            place, path = self._given[f"{name}From"]
            with self._problems.at(place):
                copy = _copier(compile_path(path), self._entry(name, f"a value in {name}From", Take()), name)

        def step(item: Any, context: Context, fields: dict[str, Any], unknown: list[str]) -> None:
            box = copy(item, context, unknown) if copy else {}
            for key, get, convert in entries:
                value = get(item, context)
                if value is not None and value != "" and (value := convert(value, unknown)) is not None:
                    box[key] = value
            fields[name] = box

        if entries or copy:
            self._steps.append(step)

    def _entry(self, box: str, field: str, take: Take) -> Convert:
        if box == "metrics":
            return conversions.metric(take, field, self._decimal)
        return conversions.text(256) if box == "labels" else conversions.flag(field)


_WORD = conversions.text(MAX_WORD)


def _as_deletion(fields: dict[str, Any], unknown: list[str]) -> None:
    """Adjust the fields of a deletion event, so that it cancels an open job.

    A deletion without a status loses its revision, so that it cannot undo an ending.
    """
    phase = fields.get("phase", "")
    if not phase:
        fields["revision"] = fields["revision_epoch"] = ""
        if _NO_STATUS in unknown:
            unknown.remove(_NO_STATUS)
    elif phase not in ENDED and phase != "UNKNOWN":
        fields["phase"] = ""


def _nothing(item: Any, context: Context) -> Any:
    return None


def _unchanged(value: Any, unknown: list[str]) -> Any:
    return value


def _phase_lookup(take: Take) -> Callable[[str], str | None]:
    return status_lookup(take.map) if take.map else _own_phase


def _own_phase(word: str) -> str | None:
    return word.upper() if word.upper() in _TARGETS else None


def _answer(pair: tuple[str, str], unknown: list[str]) -> Answer | None:
    ok = conversions.flag("answers.ok")(pair[1], unknown)
    return None if ok is None else Answer(clip(pair[0]), ok)


def _lease(pair: tuple[str, str], unknown: list[str]) -> Lease:
    if pair[1] not in ("grant", "keep", "release"):
        raise Rejected("BAD_EVENT", field="lease.op", found=clip(pair[1], 40), wanted="use grant, keep or release")
    return Lease(clip(pair[0], 256), pair[1])


def _check_options(take: Take, allowed: tuple[str, ...]) -> None:
    for option in (*_TIME_OPTIONS, *_NUMBER_OPTIONS):
        if option not in allowed and getattr(take, option) not in (None, ""):
            raise ValueError(f"has the option {option!r}, which does not apply to this field; remove it")


def _getter(value: Value, field: str, allowed: tuple[str, ...] = ()) -> Getter:
    take = as_take(value)
    _check_options(take, allowed)
    return compile_value(take, field, PLACEHOLDERS if allowed else NULLS)  # Only numbers and times have options.


def _copier(get: Getter, convert: Convert, box: str) -> Callable[[Any, Context, list[str]], dict[str, Any]]:
    """The function that copies the members of an object into labels or metrics."""

    def copy(item: Any, context: Context, unknown: list[str]) -> dict[str, Any]:
        members: Mapping[str, Any] = found if type(found := embedded(get(item, context))) is dict else {}
        names = sorted(name for name, value in members.items() if not is_missing(value))
        kept = [name for name in names if 0 < len(name) <= 128 and name.isascii()][:_MAX_COPIED]
        if len(kept) < len(names):
            unknown.append(f"{box}From has more than {_MAX_COPIED} names, or one that is too long or not ASCII")
        return {name: value for name in kept if (value := convert(members[name], unknown)) is not None}

    return copy
