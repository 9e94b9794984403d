"""Compiles and evaluates predicates: CEL expressions over one job's evidence. No other module imports the CEL library.

**Variables.** The strings `phase`, `reason`, `word` and `name`; the numbers `attempts`, `retries`, `run_time_ms`,
`latency_ms` and `parts`; the boolean `fenced`; and the maps `labels` (strings) and `metrics` (numbers). Any other name
is a metric, so `rows_out > 0` means `metrics.rows_out > 0`.

**Numbers are doubles**, including integer literals, so that `rows_out > 0` type-checks. An expression that does not
type-check this way is compiled as written (in `size(labels) > 2`, size returns an int). Use `targetState.metrics` for
exact decimal bounds.

**Every replica must compute the same result.** The library's map iteration order differs between processes, its time
zones come from the machine, and its iteration has a budget. Comprehensions, map literals, times and time zones are
therefore not allowed, and the cost of what remains is bounded by the expression's length. The available functions are
`has`, `size`, `matches` with a literal pattern, `contains`, `startsWith` and `endsWith`.

**A predicate is never satisfied by accident.** It must have the type bool when it is admitted. If a value that it
mentions is missing, the result is MISSING without evaluation, and contradictory evidence gives CONFLICT.
`has(metrics.x)` is the only way to allow a missing metric. Any result other than a boolean is ERROR. The divisor must
be a non-zero literal, because doubles would otherwise yield infinity or NaN.

**Patterns are compiled once.** The library's `matches` compiles its pattern at every evaluation, which can take a tenth
of a second. An expression is therefore checked as written, and then evaluated with a cached pattern of the same engine,
RE2. `tests/property/test_cel_patterns.py` compares the two, including their Unicode tables.

This behaviour was measured with cel-expr-python 0.1.3 (Google's C++ runtime). Its pinned version and that of RE2 are
part of the fold version.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from difflib import get_close_matches
from functools import lru_cache
from typing import Any, NamedTuple

from cel_expr_python import cel

MAX_SOURCE = 1024  # characters
MAX_TOKENS = 256
_PATTERNS = 1_024  # compiled patterns that are kept
_CACHED = "matchesCompiled"  # replaces `matches` in the expression that is evaluated; users cannot call it

_TEXTS = ("name", "phase", "reason", "word")
_NUMBERS = ("attempts", "latency_ms", "parts", "retries", "run_time_ms")
_CONTESTED = frozenset({"phase", "reason", "word"})  # variables that are ambiguous when a job has conflicting endings
_FIXED = frozenset({*_TEXTS, *_NUMBERS, "fenced", "labels", "metrics"})
_FUNCTIONS = frozenset({"has", "size", "matches", "contains", "startsWith", "endsWith"})
_WORDS = frozenset({"true", "false", "in", "null"})
_LOOPS = frozenset({"all", "exists", "exists_one", "existsOne", "filter", "map"})

_TOKEN = re.compile(
    r"""(?P<space>\s+|//[^\n]*)
    |(?P<text>[rR]"[^"\r\n]*"|[rR]'[^'\r\n]*'|"(?:[^"\\\r\n]|\\.)*"|'(?:[^'\\\r\n]|\\.)*')
    |(?P<number>[0-9]+\.[0-9]+|[0-9]+)(?![0-9A-Za-z_.])
    |(?P<word>[A-Za-z_][A-Za-z0-9_]*)
    |(?P<sign>&&|\|\||[<>=!]=|[-+*/%?:.,()\[\]<>!])
    """,
    re.VERBOSE,
)


class Facts(NamedTuple):
    """The values that a predicate can read. A name that is absent from its map counts as missing.

    `conflict` is true if the job has two contradictory endings. `contested` lists the metrics with contradictory
    values.
    """

    texts: Mapping[str, str]
    numbers: Mapping[str, float]
    fenced: bool
    labels: Mapping[str, str]
    metrics: Mapping[str, float]
    conflict: bool
    contested: frozenset[str]


class _Token(NamedTuple):
    kind: str
    text: str
    at: int


class Predicate:
    """A compiled predicate. `doubts` holds (reason, suggestion) warnings about parts that are valid but probably
    mistakes.
    """

    __slots__ = ("_all", "_expression", "_mentions", "_numbers", "_required", "_top", "doubts", "source")

    def __init__(self, source: str, expression: Any, scan: _Scan) -> None:
        self.source = source
        self.doubts = scan.doubts()
        self._expression = expression
        self._mentions = scan.fixed
        self._top = scan.top
        self._all = scan.top | scan.selected | scan.optional
        self._required = scan.top | (scan.selected - scan.optional)
        self._numbers = scan.fixed.intersection(_NUMBERS)

    @property
    def needs_labels(self) -> bool:
        """Whether the predicate reads the job's labels or name."""
        return not self._mentions.isdisjoint({"labels", "name"})

    def judge(self, facts: Facts) -> str:
        """Evaluate the predicate, and return `true`, `false`, MISSING, CONFLICT or ERROR."""
        mentions = self._mentions
        if facts.conflict and not mentions.isdisjoint(_CONTESTED):
            return "CONFLICT"
        if not facts.contested.isdisjoint(self._all):
            return "CONFLICT"
        if not (self._required <= facts.metrics.keys() and self._numbers <= facts.numbers.keys()):
            return "MISSING"
        data: dict[str, object] = {**facts.texts, **facts.numbers, "fenced": facts.fenced}
        data = {name: value for name, value in data.items() if name in mentions}
        if "labels" in mentions:
            data["labels"] = facts.labels
        if "metrics" in mentions:
            data["metrics"] = facts.metrics
        for name in self._top:
            data[name] = facts.metrics[name]
        try:
            value = self._expression.eval(data=data)
            if value.type() == cel.Type.BOOL:
                answer = value.value()
                if answer is True:
                    return "true"
                if answer is False:
                    return "false"
        except Exception:  # Every library error (budget, conversion) must give the same code in the hashed entry.
            return "ERROR"
        return "ERROR"


class _Scan:
    """Finds the variables and patterns in an expression's tokens. Raises ValueError (`reason; suggestion`)."""

    def __init__(self, source: str) -> None:
        self.tokens = _tokens(source)
        self.fixed: frozenset[str] = frozenset()
        self.top: frozenset[str] = frozenset()
        self.selected: frozenset[str] = frozenset()
        self.optional: frozenset[str] = frozenset()
        self.patterns: list[str] = []
        self._read()

    def _read(self) -> None:
        fixed: set[str] = set()
        top: set[str] = set()
        selected: set[str] = set()
        optional: set[str] = set()
        for at, token in enumerate(self.tokens):
            before = self._text(at - 1)
            after = self._text(at + 1)
            if token.text == "." and not (self._kind(at - 1) in ("word", "text") or before in (")", "]")):
                raise ValueError(f"has a name that starts with a dot at character {token.at + 1}; remove the dot")
            if token.text in ("/", "%") and not (self._kind(at + 1) == "number" and float(after) != 0):
                raise ValueError("divides by what may be zero; multiply the other side, or divide by a number")
            if token.kind != "word" or token.text in _WORDS:
                continue
            if after == "(":
                self._function(at, before)
            elif before == ".":
                continue
            elif token.text in _FIXED:
                fixed.add(token.text)
                if token.text == "metrics":
                    name = self._selection(at)
                    (optional if self._text(at - 2) == "has" and before == "(" else selected).add(name)
            else:
                top.add(token.text)
        self.fixed, self.top = frozenset(fixed), frozenset(top)
        self.selected, self.optional = frozenset(selected), frozenset(optional)

    def _text(self, at: int) -> str:
        return self.tokens[at].text if 0 <= at < len(self.tokens) else ""

    def _kind(self, at: int) -> str:
        return self.tokens[at].kind if 0 <= at < len(self.tokens) else ""

    def _function(self, at: int, before: str) -> None:
        name = self._text(at)
        if name in _LOOPS and before == ".":
            raise ValueError(f"uses the comprehension {name}(); write the cases out")
        if name not in _FUNCTIONS:
            close = get_close_matches(name[:64], sorted(_FUNCTIONS), 1)
            hint = f"did you mean {close[0]!r}?" if close else f"use one of {', '.join(sorted(_FUNCTIONS))}"
            raise ValueError(f"uses the function {name[:64]}(), which is not available; {hint}")
        if name == "matches":
            if before != "." or self._kind(at + 2) != "text" or self._text(at + 3) != ")":
                raise ValueError("uses matches() without a literal pattern; write TEXT.matches('PATTERN')")
            self.patterns.append(self._text(at + 2))

    def _selection(self, at: int) -> str:
        """Return the name of the metric that the `metrics` token at index `at` selects."""
        if self._text(at + 1) == "." and self._kind(at + 2) == "word" and self._text(at + 3) != "(":
            return self._text(at + 2)
        literal = self._text(at + 2)
        if self._text(at + 1) == "[" and self._kind(at + 2) == "text" and self._text(at + 3) == "]":
            name = literal[1:-1]
            if literal[0] in "\"'" and "\\" not in name:
                return name
        raise ValueError("uses metrics as a whole; write metrics.NAME or metrics['NAME']")

    def doubts(self) -> tuple[tuple[str, str], ...]:
        """Return warnings about metric names that look like misspelled built-in variables."""
        found = []
        for name in sorted(self.top):
            close = get_close_matches(name[:64], sorted(_FIXED), 1, 0.8)
            if close:
                found.append((f"treats {name[:64]!r} as a metric", f"did you mean {close[0]!r}?"))
        return tuple(found)

    def doubled(self) -> tuple[str, list[int]]:
        """Return the expression on one line with integer literals as doubles, and each character's position in the
        source.
        """
        text = ""
        origin = []
        for token in self.tokens:
            piece = f"{token.text}.0 " if token.kind == "number" and token.text.isdecimal() else f"{token.text} "
            text += piece
            origin += [token.at + min(step, len(token.text) - 1) for step in range(len(piece))]
        return text, origin


def _tokens(source: str) -> list[_Token]:
    found: list[_Token] = []
    at = 0
    while at < len(source):
        match = _TOKEN.match(source, at)
        if match is None or not match.lastgroup or _fused(match, source):
            shown = source[at : at + 8].split("\n", maxsplit=1)[0]
            raise ValueError(
                f"cannot be read at character {at + 1} ({shown!r}); maps, bytes, hexadecimal and unsigned numbers, "
                "triple quotes and back-quotes are not available"
            )
        if match.lastgroup != "space":
            found.append(_Token(match.lastgroup, match[0], at))
            if len(found) > MAX_TOKENS:
                raise ValueError(f"has more than {MAX_TOKENS} tokens; split it into several predicates")
            if match.lastgroup == "number" and len(match[0]) > 15:
                raise ValueError(f"has a number of more than 15 digits at character {at + 1}; use targetState.metrics")
        at = match.end()
    return found


def _fused(match: re.Match[str], source: str) -> bool:
    """Whether CEL would read a longer token here, as it does for triple quotes and b''."""
    following = source[match.end() : match.end() + 1]
    if match.lastgroup == "text":
        return match[0][-2:] in ('""', "''") and following == match[0][-1]
    return match.lastgroup == "word" and following in ('"', "'")


def _environment(names: frozenset[str], has_patterns: bool = False) -> Any:
    kinds = cel.Type
    variables: dict[str, Any] = dict.fromkeys(_TEXTS, kinds.STRING)
    variables.update(dict.fromkeys(_NUMBERS, kinds.DOUBLE))
    variables.update(dict.fromkeys(names, kinds.DOUBLE))
    variables["fenced"] = kinds.BOOL
    variables["labels"] = kinds.Map(kinds.STRING, kinds.STRING)
    variables["metrics"] = kinds.Map(kinds.STRING, kinds.DOUBLE)
    return _with_patterns(variables) if has_patterns else cel.NewEnv(variables=variables)


def _with_patterns(variables: Mapping[str, Any], *extensions: Any) -> Any:
    kinds = cel.Type
    overload = cel.Overload(_CACHED, return_type=kinds.BOOL, parameters=[kinds.STRING, kinds.STRING], is_member=True)
    functions = [cel.FunctionDecl(_CACHED, [overload])]
    return cel.NewEnv(
        variables=variables, extensions=extensions, functions=functions, function_impls={_CACHED: _matches}
    )


def compile_predicate(source: str) -> Predicate:
    """Compile a predicate. Raises ValueError with a one-line message of the form `reason; suggestion`."""
    if len(source) > MAX_SOURCE:
        raise ValueError(f"is {len(source)} characters long; use at most {MAX_SOURCE}")
    if not source.strip():
        raise ValueError("is empty; write a condition such as 'rows_out > 0'")
    scan = _Scan(source)
    try:
        environment = _environment(scan.top, bool(scan.patterns))
    except Exception as error:
        raise ValueError(_one_line(error)) from None
    for pattern in scan.patterns:
        _check_pattern(pattern)
    text, origin = scan.doubled()
    try:
        expression = environment.compile(text)
    except Exception as error:
        try:
            text = source
            expression = environment.compile(source)
        except Exception:
            raise ValueError(_one_line(error, origin)) from None
    if expression.return_type() != cel.Type.BOOL:
        kind = expression.return_type().name().lower()
        raise ValueError(f"returns {kind}, not true or false; compare it with something")
    if scan.patterns and all(compiled_pattern(_text_of(literal)) is not None for literal in scan.patterns):
        expression = environment.compile(_with_cached_patterns(text))
    return Predicate(source, expression, scan)


def compile_value(source: str, names_in: Callable[[list[str]], list[str]]) -> Callable[[Any], tuple[Any, str]]:
    """Compile an expression of a Source document into a function that maps variables to (value, error).

    `names_in` validates the tokens and returns the variable names. Raises ValueError.
    """
    from cel_expr_python.ext import ext_strings

    variables = dict.fromkeys(names_in([token.text for token in _tokens(source)]), cel.Type.DYN)
    try:
        expression = _with_patterns(variables, ext_strings.ExtStrings()).compile(_with_cached_patterns(source))
    except Exception as error:
        raise ValueError(_one_line(error).replace("condition", "expression")) from None

    def evaluate(data: Any) -> tuple[Any, str]:
        try:
            value = expression.eval(data=data)
            return (None, str(value.value())) if value.type() == cel.Type.ERROR else (value.plain_value(), "")
        except Exception as error:
            return None, str(error) or "unknown error"

    return evaluate


def searches_of(source: str) -> list[tuple[str, int]]:
    """Return the regular expressions that a CEL expression matches against, without compiling them.

    Each is paired with an upper bound on the number of strings that are concatenated into the text that it searches.
    The list is empty if the expression cannot be parsed.
    """
    try:
        scan = _Scan(source[: MAX_SOURCE + 1])
        sums = sum(token.text == "+" for token in scan.tokens)
        calls = [at for at, token in enumerate(scan.tokens) if token.text == "matches"]
        joined = any(scan.tokens[at - 2].text in (")", "]") for at in calls if at >= 2)
        return [(_text_of(literal), 1 + sums if joined else 1) for literal in scan.patterns]
    except ValueError, RuntimeError:
        return []


@lru_cache(_PATTERNS)
def compiled_pattern(pattern: str) -> Any:
    """The compiled pattern, or None if RE2 rejects it."""
    import re2  # Most installations have no patterns, and start faster without it.

    options = re2.Options()
    options.log_errors = False
    options.never_capture = True
    try:
        return re2.compile(pattern.encode(), options)
    except re2.error:
        return None


def _matches(text: str, pattern: str) -> bool:
    """Whether a valid pattern matches any part of the text."""
    return compiled_pattern(pattern).search(text.encode()) is not None


def _with_cached_patterns(text: str) -> str:
    def renamed(token: re.Match[str]) -> str:
        if token[0] != "matches":
            return token[0]
        following = (one[0] for one in _TOKEN.finditer(text, token.end()) if one.lastgroup != "space")
        return _CACHED if next(following, "") == "(" else token[0]

    return _TOKEN.sub(renamed, text)


@lru_cache(4_096)
def _text_of(literal: str) -> str:
    """The value of a string literal."""
    return str(cel.NewEnv().compile(literal).eval(data={}).value())


@lru_cache(4_096)
def _check_pattern(pattern: str) -> None:
    try:
        value = cel.NewEnv().compile(f"''.matches({pattern})").eval(data={})
        sound = value.type() == cel.Type.BOOL
    except Exception:
        sound = False
    if not sound:
        raise ValueError(f"has a pattern that is not a valid regular expression (RE2): {pattern[:40]}; correct it")


def _one_line(error: Exception, origin: list[int] | None = None) -> str:
    """Format the library's first error as one line, without its source excerpt. The library counts columns from 1."""
    text = str(error)
    first = text.split("ERROR: <input>:")[-1 if text.count("ERROR: <input>:") < 2 else 1]
    reason = first.split("\n")[0].strip().replace("; ", ", ")
    line, _, rest = reason.partition(":")
    column, _, complaint = rest.partition(": ")
    head = "is not a valid condition"
    if not (line == "1" and column.isdecimal() and origin):
        return f"{head}: {reason[:200]}; write a simpler one"
    place = origin[min(int(column), len(origin)) - 1] + 1
    hint = "write a condition such as 'rows_out > 0'"
    if "overload" in complaint:
        hint = "compare numbers with numbers and strings with strings"
    return f"{head}: {complaint[:200]} (character {place}); {hint}"
