"""Compiles the record-level parts of a Source document: envelopes, lists, filters, types and tombstones."""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from finality.core.contracts.check import Place
from finality.core.errors import Rejected
from finality.core.event import Event
from finality.sources.base import NOTHING, Headers, Keys, Mapped, SourceSettings
from finality.sources.declared.fields import DEFAULT_KIND, Builder, EventCompiler
from finality.sources.declared.paths import MEMBER_NAME, MEMBERS, Context, Getter, compile_path, embedded, scalar_text
from finality.sources.declared.schema import Condition, Fields, SourceDocument, Take
from finality.sources.declared.validation_errors import Problems
from finality.sources.declared.values import Test, compile_condition
from finality.sources.reading.payload import clip

__all__ = ["MAX_ITEMS", "RecordMapper"]

MAX_ITEMS = 10_000  # Runs in one record.


def _opened(get: Getter, envelope: Any, context: Context) -> Any:
    inside = embedded(get(envelope, (envelope, *context[1:])))
    return inside if type(inside) in (dict, list) else envelope


class RecordMapper:
    """Maps parsed records to events as a Source document describes. It is usable only if the document had no errors."""

    def __init__(self, document: SourceDocument, problems: Problems) -> None:
        spec = document.spec
        kinds = [layer.kind for layer in (spec, *spec.types)]
        kinds += [kind for layer in (spec, *spec.types) for kind in (layer.parent_kind, layer.root_kind)]
        settings = SourceSettings(document.metadata.tenant, spec.instance)
        keys = Keys(settings, document.metadata.name, (DEFAULT_KIND, *(one for one in kinds if isinstance(one, str))))
        top: tuple[Place, Fields] = (("spec",), spec)
        self._problems = problems
        self._envelopes = self._paths(("spec", "unwrap"), spec.unwrap)
        self._has_members = (spec.each or "").endswith(MEMBERS)
        each = spec.each and (spec.each.removesuffix(MEMBERS) or "$item")
        self._each = next(iter(self._paths(("spec", "each"), each)), None)
        self._where = self._condition(("spec", "where"), spec.where)
        self._types: list[tuple[Test | None, Builder | None]] = []
        for at, one in enumerate(spec.types):
            place = ("spec", "types", at)
            if one.where is None and at < len(spec.types) - 1:
                problems.add(place, "has no where, so the types after it never apply", "add where, or move it last")
            build = None if one.skip else EventCompiler(spec, keys, problems, [top, (place, one)]).compile()
            self._types.append((self._condition((*place, "where"), one.where), build))
        if not spec.types:
            self._types.append((None, EventCompiler(spec, keys, problems, [top]).compile()))
        tested = sorted({path for one in spec.types if isinstance(one.where, dict) for path in one.where})
        self._type_paths = [] if problems.faults else [(path, compile_path(path)) for path in tested[:3]]
        self._tombstone: Builder | None = None
        if spec.tombstones is not None:
            fields = Fields(id=spec.tombstones.id, kind=spec.tombstones.kind or spec.kind, at=Take(from_="$timestamp"))
            self._tombstone = EventCompiler(spec, keys, problems, [(("spec", "tombstones"), fields)]).compile()
        is_simple = not (self._envelopes or self._each or self._where or spec.types)
        self._only = self._types[0][1] if is_simple else None

    def _paths(self, place: Place, paths: str | tuple[str, ...] | None) -> list[Getter]:
        with self._problems.at(place):
            return [compile_path(path) for path in ((paths,) if isinstance(paths, str) else paths or ())]
        return []

    def _condition(self, place: Place, condition: Condition | None) -> Test | None:
        with self._problems.at(place):
            return None if condition is None else compile_condition(condition, "where")
        return None

    def map(self, record: Any, headers: Headers, key: Any, timestamp_ms: int) -> Mapped:
        """The events of a record, of each record in a list, or of a tombstone (None). Raises `Rejected`."""
        unknown: list[str] = []
        if self._only is not None and type(record) is dict:
            found = self._only(record, (record, headers, key, timestamp_ms), unknown)
            return Mapped(found, tuple(unknown))
        if record is None:
            return self._deletion((None, headers, key, timestamp_ms))
        events: list[Event] = []
        count = 0
        for one in self._unwrapped(record, (record, headers, key, timestamp_ms)):
            context = (one, headers, key, timestamp_ms)
            items = self._items(one, context, unknown)
            count += len(items) or 1
            if count > MAX_ITEMS:
                raise Rejected("TOO_LARGE", f"the record lists more than {MAX_ITEMS:,} runs; split it")
            for item in items:
                events += self._events(item, context, unknown)
        return Mapped(tuple(events), tuple(dict.fromkeys(unknown)))

    def items_of(self, record: Any, headers: Headers) -> list[tuple[Any, Context]]:
        """Return the items of a record from which the paths start, each with its context. Raises `Rejected`."""
        contexts = [(one, headers, None, -1) for one in self._unwrapped(record, (record, headers, None, -1))]
        return [(item, context) for context in contexts for item in self._items(context[0], context, [])]

    def type_of(self, item: Any, context: Context) -> int | None:
        """The position of the first type that applies to an item, or None. Raises `Rejected`."""
        if self._where is not None and not self._where(item, context):
            return None
        return next((at for at, (test, _) in enumerate(self._types) if test is None or test(item, context)), None)

    def _unwrapped(self, record: Any, context: Context) -> list[Any]:
        found = []
        for one in (record if type(record) is list else [record])[: MAX_ITEMS + 1]:
            inner = one
            for get in self._envelopes:
                inside = _opened(get, inner, context)
                if inside is inner and type(inner) is list:  # Each item of a batch has an envelope of its own.
                    opened = [_opened(get, item, context) for item in inner[: MAX_ITEMS + 1]]
                    inside = [item for some in opened for item in (some if type(some) is list else [some])]
                inner = inside
            found += inner if type(inner) is list else [inner]
        if any(type(one) is not dict for one in found):
            raise Rejected("NOT_AN_OBJECT", "the record must be an object or a list of objects")
        return found

    def _items(self, record: Any, context: Context, unknown: list[str]) -> list[Any]:
        if self._each is None:
            return [record]
        items = embedded(self._each(record, context))
        if type(items) is list:
            return items
        if type(items) is dict and self._has_members:
            if any(type(one) is not dict for one in items.values()):
                unknown.append("item: a member of the object named by each is not an object")
            return [{**one, MEMBER_NAME: name} for name, one in items.items() if type(one) is dict]
        if type(items) is dict:
            return [items]
        unknown.append("the list named by each is missing")
        return []

    def _events(self, item: Any, context: Context, unknown: list[str]) -> tuple[Event, ...]:
        if self._where is not None and not self._where(item, context):
            return ()
        for applies, build in self._types:
            if applies is None or applies(item, context):
                return build(item, context, unknown) if build else ()
        values = [(path, scalar_text(get(item, context))) for path, get in self._type_paths]
        unknown.append(" ".join(["record type", *(f"{path}={clip(text, 40)}" for path, text in values if text)]))
        return ()

    def _deletion(self, context: Context) -> Mapped:
        if self._tombstone is None or context[2] is None:
            return NOTHING
        return Mapped(tuple(replace(event, deleted=True) for event in self._tombstone(None, context, [])))
