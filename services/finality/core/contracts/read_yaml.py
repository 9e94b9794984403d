"""A strict YAML loader for contracts and other small hand-written documents.

YAML parsers disagree about `no`, `010`, `12:30` and dates, silently keep the last of two duplicate keys, and let a
hundred bytes of anchors expand to a gigabyte. This loader therefore builds the tree itself from the parser's events,
and the library never resolves or constructs anything. A plain scalar is a JSON literal (true, false, null or a number)
or a string. An ambiguous one is rejected with the advice to quote it. Duplicate keys, anchors, aliases, tags, more than
`MAX_DEPTH` levels and more than `MAX_DOCUMENT` bytes are rejected too. A file may contain several contracts, one in
each document.

Every validation error is reported with its line. After a syntax error only that error is reported, because the rest of
the document cannot be interpreted.

PyYAML's C parser is used if it is available. The pure Python parser gives the same tree.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

import msgspec
import yaml
from msgspec.structs import replace

from finality.core.contracts.check import MAX_FAULTS, Check, Fault, Place
from finality.core.contracts.contract import MAX_DOCUMENT, Contract, contract_of_tree
from finality.core.contracts.kubernetes_resources import TenantOf, is_ignored, is_list, own_document
from finality.core.unusual_spaces import ODD_SPACES, name_of_space

MAX_DEPTH = 16
MAX_FILE = 16 * MAX_DOCUMENT  # bytes of a file with several contracts

_SYNTAX_HINT = (
    "check indentation, brackets and quotes; a string that starts with > % @ * & ! or contains ': ' needs quotes"
)

# Characters that YAML does not allow, including lone surrogates.
_FOREIGN = re.compile("[^\t\n\r -~\x85\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
_INTEGER = re.compile(r"-?(?:0|[1-9][0-9]{0,17})")
_FRACTION = re.compile(r"-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][-+]?[0-9]+)?")
_DATE = re.compile(r"[0-9]{4}-[0-9]{1,2}-[0-9]{1,2}(?:$|[Tt ])")
_CLOCK = re.compile(r"[-+]?[0-9][0-9_]*(?::[0-9]{1,2})+(?:\.[0-9]*)?")
_OTHER_NUMBER = re.compile(
    r"[-+]?(?:0[0-7_]+|0[xX][0-9a-fA-F_]+|0[oO][0-7_]+|0[bB][01_]+|[0-9][0-9_]*|[0-9][0-9_]*\.[0-9_]*"
    r"|\.[0-9_]+)(?:[eE][-+]?[0-9]+)?"
)
_SWITCHES = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null", "~"})
_INFINITE = frozenset({".inf", "-.inf", "+.inf", ".nan"})
# In the indentation, after a list item's dash, or after a key's colon. Elsewhere it is part of a value.
_MISPLACED = re.compile(rf"(?:[ -]*|[ -]*[\w./\"'-]+:)([{ODD_SPACES}])")
_TAB = re.compile(r"[ -]*\t")


class _Refused(Exception):
    """Aborts parsing. The reader's `faults` explain why."""


class _Part(NamedTuple):
    """A YAML document, or one item of a Kubernetes list, with its path and the errors that were found while
    parsing it.
    """

    tree: Any
    place: Place
    faults: list[Fault]


def fastest_parser() -> Any:
    """PyYAML's C loader class where its wheel has one, else the pure one."""
    return getattr(yaml, "CSafeLoader", yaml.SafeLoader)


# The contract, or None if it is rejected, with its errors and warnings sorted by line.
ReadContract = tuple[Contract | None, list[Fault]]


def load_contract(text: str, where: str, parser: Any = None, tenant_of: TenantOf = str) -> ReadContract:
    """Load the single contract in a YAML text, and return it with its errors and warnings.

    `where` is the file name for error messages. `parser` is a PyYAML loader class, by default the fastest available.
    `tenant_of` maps `metadata.namespace` to a tenant, by default the one with the same name.
    """
    found = _read(text, where, parser, tenant_of, single=True)
    return found[0] if len(found) == 1 else (None, [fault for _, faults in found for fault in faults])


def load_contracts(
    text: str, where: str, parser: Any = None, skip_kind: str = "", tenant_of: TenantOf = str
) -> list[ReadContract]:
    """Load every contract in a YAML text, and return at least one result. See `load_contract` for the arguments.

    `skip_kind` is a space-separated list of document kinds to ignore. With it, the result may be empty.
    """
    return _read(text, where, parser, tenant_of, single=False, skip_kind=skip_kind)


def load_other[T](text: str, where: str, kind: type[T]) -> tuple[T | None, list[Fault]]:
    """Load a document other than a contract as the struct `kind`, and return it with its errors."""
    reader = _Reader()
    check = Check(is_written=True)
    found: T | None = None
    try:
        reader.open(text, fastest_parser(), MAX_DOCUMENT)
        if not reader.begin():
            raise reader.refusal(1, "is empty", "add the document's content")
        found = check.shaped(reader.document(), kind)
    except _Refused:
        pass
    faults = reader.faults + [replace(fault, line=reader.line_of(fault.place)) for fault in check.faults]
    return None if faults else found, _placed(faults, where, reader.odd_space)


def _read(
    text: str, where: str, parser: Any, tenant_of: TenantOf, single: bool, skip_kind: str = ""
) -> list[ReadContract]:
    reader = _Reader()
    found: list[ReadContract] = []
    has_skipped = False
    try:
        events = reader.open(text, parser or fastest_parser(), MAX_DOCUMENT if single else MAX_FILE)
        while reader.begin():
            tree = reader.document()
            if single and found:
                raise reader.refusal(
                    reader.first_line, "is followed by a second document", "use a file for each contract"
                )
            parts = reader.parts(tree, tenant_of)
            if single and len(parts) > 1:
                raise reader.refusal(reader.first_line, "is a list of several resources", "use a file for each one")
            for part in parts:
                if skip_kind and isinstance(part.tree, dict) and part.tree.get("kind") in skip_kind.split():
                    has_skipped = True
                elif tree is not None or not (found or has_skipped):  # Ignore an empty document after '---'.
                    found.append(_compiled(part, reader, where))
            reader = _Reader(events, text)
        if not (found or has_skipped):
            raise reader.refusal(1, "is empty", "write a contract: apiVersion, kind, metadata, spec")
    except _Refused:
        found.append((None, _placed(reader.faults, where)))
    return found


def _compiled(part: _Part, reader: _Reader, where: str) -> ReadContract:
    contract, found = contract_of_tree(part.tree, limit_cost=True)
    faults = part.faults + reader.located(found, part.place)
    return None if part.faults else contract, _placed(faults, where, reader.odd_space)


def _placed(faults: list[Fault], where: str, odd_space: Cause | None = None) -> list[Fault]:
    """Sort errors by line and set their file name.

    If the document is rejected, an unusual space character is listed first, because it is the likely cause.
    """
    faults = sorted(faults, key=lambda fault: fault.line)
    if odd_space and any(not fault.warning for fault in faults):
        cause = Fault((), odd_space.reason, odd_space.suggestion, odd_space.line)
        faults = faults if cause in faults else [cause, *faults]
    return [replace(fault, where=where) for fault in faults]


class _Reader:
    """Builds a plain tree from the parser's events.

    It collects errors in `faults`, and each path's line in `_lines`.
    """

    def __init__(self, events: Any = None, text: str = "") -> None:
        self.odd_space: Cause | None = None  # the first one that is valid YAML but was probably meant as a normal space
        self._text = text
        self.faults: list[Fault] = []
        self._lines: dict[Place, int] = {}
        self._events = events
        self.first_line = 1
        self._begins = 0
        self._has_alias = self._has_anchor = False

    def line_of(self, place: Place) -> int:
        """Return the line of a path, or of its nearest ancestor that has one."""
        while place and place not in self._lines:
            place = place[:-1]
        return self._lines.get(place, 1)

    def located(self, faults: list[Fault], within: Place) -> list[Fault]:
        """Add line numbers to errors whose paths are relative to `within`."""
        return [replace(fault, line=self.line_of((*within, *fault.place))) for fault in faults]

    def parts(self, tree: Any, tenant_of: TenantOf) -> list[_Part]:
        """The resources in a document that was read, without Kubernetes' own fields. Raises `_Refused`."""
        items: dict[Place, Any] = {(): tree}
        if is_list(tree):
            items = {("items", number): item for number, item in enumerate(tree["items"])}
            if not items:
                raise self.refusal(self.first_line, "is a list without resources", "check kubectl's namespace")
        found = []
        for place, item in items.items():
            own, faults = own_document(item, tenant_of)
            if place and len(msgspec.json.encode(own)) > MAX_DOCUMENT:
                faults.append(Fault((), f"is longer than {MAX_DOCUMENT} bytes", "shorten it"))
            read = [
                fault
                for fault in self.faults
                if "is ambiguous" not in fault.reason
                or (fault.place[: len(place)] == place and not is_ignored(fault.place[len(place) :]))
            ]
            found.append(_Part(own, place, read + self.located(faults, place)))
        return found

    def open(self, text: str, parser: Any, limit: int) -> Any:
        """Start parsing, and return the event stream, which the readers of later documents share. Raises `_Refused`."""
        foreign = _FOREIGN.search(text)
        if foreign:
            line = text.count("\n", 0, foreign.start()) + 1
            raise self.refusal(line, f"contains the character {foreign[0]!a}", "remove it or write it as an escape")
        size = len(text.encode())
        if size > limit:
            raise self.refusal(1, f"is {size} bytes long", f"use at most {limit}")
        self._text = text
        self._events = yaml.parse(text.removeprefix("\ufeff"), Loader=parser)
        return self._events

    def begin(self) -> bool:
        """Go to the next document; False when there is none. Raises `_Refused`."""
        while (event := self._next()) is not None:
            if isinstance(event, yaml.DocumentStartEvent):
                self.first_line, self._begins = _line(event), _place(event.start_mark)
                return True
        return False

    def document(self) -> Any:
        """Read the tree of the current document. Raises `_Refused` if parsing cannot continue."""
        tree = self._node(self._next(), ())
        if _place(self._next().end_mark) - self._begins > MAX_DOCUMENT and not is_list(tree):
            raise self.refusal(self.first_line, f"is longer than {MAX_DOCUMENT} bytes", "shorten it")
        return tree

    def _next(self) -> Any:
        """Return the next parser event, or None at the end. A syntax error is recorded and raises `_Refused`."""
        try:
            return next(self._events, None)
        except yaml.YAMLError as error:
            mark = getattr(error, "problem_mark", None) or getattr(error, "context_mark", None)
            line = mark.line + 1 if mark is not None else 1
            if "nesting" in str(getattr(error, "problem", "")):  # The C parser hit its own depth limit.
                raise self._too_deep(line) from None
            cause = cause_of_error(self._text, line) or Cause(line, "is not valid YAML", _SYNTAX_HINT)
            raise self.refusal(*cause) from None

    def _node(self, event: Any, place: Place) -> Any:
        line = _line(event)
        self._lines.setdefault(place, line)
        if isinstance(event, yaml.AliasEvent):
            if not self._has_alias:  # Report only the first alias, because a file may have thousands.
                self._fault(place, line, f"is an alias (*{str(event.anchor)[:40]})", "write the values out")
            self._has_alias = True
            return ""
        if event.anchor is not None and not self._has_anchor:
            self._has_anchor = True
            self._fault(place, line, f"has an anchor (&{event.anchor[:40]})", "remove it; aliases are not allowed")
        if event.tag is not None:
            self._fault(place, line, f"has a tag ({event.tag[:40]!r})", "remove it")
        if isinstance(event, yaml.ScalarEvent):
            return self._scalar(event, place, line)
        if len(place) >= MAX_DEPTH:
            raise self._too_deep(line)
        if isinstance(event, yaml.SequenceStartEvent):
            return self._sequence(place)
        return self._mapping(place)

    def _sequence(self, place: Place) -> list[Any]:
        items: list[Any] = []
        while not isinstance(event := self._next(), yaml.SequenceEndEvent):
            items.append(self._node(event, (*place, len(items))))
        return items

    def _mapping(self, place: Place) -> dict[str, Any]:
        items: dict[str, Any] = {}
        while not isinstance(event := self._next(), yaml.MappingEndEvent):
            line = _line(event)
            if not isinstance(event, yaml.ScalarEvent):
                raise self.refusal(line, "has a key that is not a plain string", "write KEY: VALUE")
            if event.anchor is not None or event.tag is not None:
                self._fault(place, line, f"has an anchor or a tag on the key {event.value[:40]!r}", "remove it")
            self._note_odd_space(event)
            key = event.value
            if key in items:
                first = self._lines[(*place, key)]
                self._fault((*place, key), line, f"is a duplicate key, first used on line {first}", "keep one of them")
                self._node(self._next(), (*place, key))
                continue
            self._lines[(*place, key)] = line
            items[key] = None
            items[key] = self._node(self._next(), (*place, key))
        return items

    def _scalar(self, event: Any, place: Place, line: int) -> Any:
        text = event.value
        if not event.implicit[0]:  # A quoted or block scalar is always a string.
            return text
        self._note_odd_space(event)
        if text in ("true", "false"):
            return text == "true"
        if text in ("", "null"):
            return None
        if _INTEGER.fullmatch(text):
            return int(text)
        why = ambiguity_of(text)
        if why:
            self._fault(
                place,
                line,
                f"{text[:40]!r} is ambiguous: some YAML parsers read it as {why} and others as a string",
                f"put it in quotes: {text[:40]!r}",
            )
            return text
        if _FRACTION.fullmatch(text):
            return float(text)
        return text

    def _note_odd_space(self, event: Any) -> None:
        if self.odd_space is None and event.implicit[0]:
            self.odd_space = odd_space_in(event.value, _line(event))

    def _fault(self, place: Place, line: int, reason: str, suggestion: str) -> None:
        self.faults.append(Fault(place, reason, suggestion, line))
        if len(self.faults) >= MAX_FAULTS:
            self.faults.append(Fault((), f"has {MAX_FAULTS} or more errors", "correct these first", line))
            raise _Refused

    def _too_deep(self, line: int) -> _Refused:
        return self.refusal(line, f"is nested more than {MAX_DEPTH} levels deep", "reduce the nesting")

    def refusal(self, line: int, reason: str, suggestion: str) -> _Refused:
        """Record a fatal error, and return the exception for the caller to raise."""
        self.faults.append(Fault((), reason, suggestion, line))
        return _Refused()


def _place(mark: Any) -> int:
    return int(mark.index)


def _line(event: Any) -> int:
    return int(event.start_mark.line) + 1


def ambiguity_of(text: str) -> str:
    """Describe how some YAML parsers read this plain scalar, or return "" if all parsers agree."""
    if text.lower() in _SWITCHES:
        return "a boolean or null"
    if text.lower() in _INFINITE:
        return "a number"
    if _DATE.match(text):
        return "a date"
    if _CLOCK.fullmatch(text):
        return "a number in base 60"
    if _OTHER_NUMBER.fullmatch(text) and not _FRACTION.fullmatch(text):
        return "a number in another notation"
    return ""


class Cause(NamedTuple):
    """What is wrong on a line (counted from 1), and how to fix it."""

    line: int
    reason: str
    suggestion: str


def odd_space_in(text: str, line: int) -> Cause | None:
    """Return the cause if `text`, which starts on `line`, has an unusual space where YAML needs a normal one."""
    found = _MISPLACED.match(text)
    return Cause(line, f"contains {name_of_space(found[1])}", "replace it with a normal space") if found else None


def cause_of_error(text: str, line: int) -> Cause | None:
    """Return the invisible character or the code fence that explains a syntax error on `line`, or None.

    The parsers report a tab or an unusual space as an unexpected token, often on a later line, and the C parser and the
    pure one word it differently. This function looks at the text instead.
    """
    lines = text.split("\n")[:line]
    if len(lines) == line and _TAB.match(lines[-1]):
        return Cause(line, "is indented with a tab", "YAML allows only spaces for indentation")
    if len(lines) == line and lines[-1].lstrip("\ufeff ").startswith("```"):
        return Cause(line, "contains a Markdown code fence", "remove the lines that start with ```")
    for number, content in reversed(list(enumerate(lines, 1))):
        if cause := odd_space_in(content, number):
            return cause
    return None
