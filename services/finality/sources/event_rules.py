"""Internal. What happens to every event after its source has mapped it: redaction, the URL template, and size limits.

Ingest, `finality sources check` and dry runs all map records through `with_rules`, so they see the same events.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any, NamedTuple
from urllib.parse import quote

from msgspec.structs import replace

from finality.core.cel import compiled_pattern
from finality.core.contracts.glob import Glob
from finality.core.errors import UsageError
from finality.core.event import MAX_MESSAGE, MAX_SERIES, MAX_URL, ORDER_LABEL, TRIGGER, UNSCHEDULED, Event
from finality.core.job_key import is_job_key, parse_job_key
from finality.options import RedactOptions, SourceOptions
from finality.sources.base import Headers, Mapped, Source
from finality.sources.canonical import Canonical
from finality.sources.google_borg import GoogleBorg
from finality.sources.reading.rerun_marks import MARK_LABELS, MARK_PREFIX, has_mark, with_repairs
from finality.sources.unrevised import as_folded

__all__ = ["MASK", "EventRules", "RuleSettings", "is_link", "with_rules"]

MASK = "***"
_LINK = re.compile(r"https?://[^/?#\s\\]\S*", re.IGNORECASE)
_PLACEHOLDER = re.compile(r"\{([^{}]*)\}")
_KEY_PARTS = ("tenant", "instance", "kind", "id")
_PLACEHOLDERS = (*_KEY_PARTS, "name", "series", "attempt", "parent_id")
_TRIGGERS = ("scheduled", *UNSCHEDULED)


class RuleSettings(NamedTuple):
    """The configuration's tables `redact` and `sources`."""

    redact: RedactOptions = RedactOptions()
    sources: Mapping[str, SourceOptions] = {}


class EventRules:
    """The rules for one source. Raises `UsageError` for an invalid pattern or template."""

    def __init__(self, source: str, settings: RuleSettings, has_urls: bool = True) -> None:
        own = settings.sources.get(source, SourceOptions())
        tables = {"redact": settings.redact, f"sources.{source}.redact": own.redact}
        self._drop = [Glob(pattern) for table in tables.values() for pattern in table.drop_labels]
        self._mask = [Glob(pattern) for table in tables.values() for pattern in table.mask_labels]
        self._drops_messages = any(table.drop_messages for table in tables.values())
        self._secrets = [_compiled(place, text) for place, table in tables.items() for text in table.mask_messages]
        _check_template(source, own.url_template)
        self._template = own.url_template if has_urls else ""
        self._action_for = lru_cache(4_096)(self._find_action)
        self.keeps_messages = not (self._drops_messages or self._secrets)
        self.is_configured = bool(self._drop or self._mask or self._template)  # They concern every event.

    def apply(self, event: Event) -> Event:
        """The event as it may enter the input log."""
        if event.ends_children:
            return event
        labels = self._labels(event.labels) if self._drop or self._mask else event.labels
        message = self._message(event.message) if event.message else ""
        url = event.url if is_link(event.url) else self._filled(event, labels) if self._template else ""
        if (labels, message, url) == (event.labels, event.message, event.url) and len(event.series) <= MAX_SERIES:
            return event
        return replace(event, labels=labels, message=message, series=event.series[:MAX_SERIES], url=url)

    def _find_action(self, label: str) -> str:
        if any(pattern.matches(label) for pattern in self._drop):
            return "drop"
        return "mask" if any(pattern.matches(label) for pattern in self._mask) else ""

    def _labels(self, labels: dict[str, str]) -> dict[str, str]:
        """The known values of `trigger` always stay, because a backfill would otherwise count as a scheduled run."""
        kept = {}
        for name, value in labels.items():
            action = "" if name == ORDER_LABEL or (name == TRIGGER and value in _TRIGGERS) else self._action_for(name)
            if action != "drop":
                kept[name] = MASK if action else value
        return kept

    def _message(self, message: str) -> str:
        """All patterns see the original text, so that masking one match cannot hide another."""
        if self._drops_messages:
            return ""
        if not self._secrets:
            return message[:MAX_MESSAGE]
        text, end = message.encode(), 0
        pieces: list[bytes] = []
        for begin, stop in sorted(found.span() for secret in self._secrets for found in secret.finditer(text)):
            if stop > max(begin, end):
                if begin > end or not pieces:
                    pieces += (text[end:begin], MASK.encode())
                end = stop
        return b"".join((*pieces, text[end:])).decode(errors="replace")[:MAX_MESSAGE]

    def _filled(self, event: Event, labels: Mapping[str, str]) -> str:
        """The template's URL, or "" if the event lacks one of its values."""
        if not is_job_key(event.job):
            return ""
        key = parse_job_key(event.job)
        known = {
            **{part: getattr(key, part) for part in _KEY_PARTS},
            **{f"labels.{name}": value for name, value in labels.items() if value != MASK},
            "name": event.name,
            "series": event.series,
            "attempt": str(event.attempt or ""),
            "parent_id": parse_job_key(event.parent).id if is_job_key(event.parent) else "",
        }
        if any(known.get(name, "") in ("", ".", "..") for name in _PLACEHOLDER.findall(self._template)):
            return ""
        url = _PLACEHOLDER.sub(lambda found: quote(known[found[1]], safe=""), self._template)
        return url if is_link(url) else ""


class Kernel(NamedTuple):
    """What the accelerator needs to map a source's usual records; see `ingest.rs`."""

    borg_prefixes: tuple[str, str] | None
    keeps_messages: bool
    rerun_labels: tuple[str, ...] = MARK_LABELS
    rerun_prefix: str = MARK_PREFIX


class _Ruled:
    """A source whose events follow the rules. kernel: set if the accelerator can map it, with these rules."""

    def __init__(self, source: Source, rules: EventRules, has_reruns: bool = False) -> None:
        self._has_reruns = has_reruns
        self._map = source.map
        self._rules = rules
        self.name = source.name
        prefixes = source.prefixes if type(source) is GoogleBorg else None
        is_known = prefixes is not None or type(source) is Canonical
        self.kernel = Kernel(prefixes, rules.keeps_messages) if is_known and not rules.is_configured else None

    def map(self, value: bytes, headers: Headers) -> Mapped:
        """See `Source`."""
        found, rules = self._map(value, headers), self._rules
        if self._has_reruns and any(map(has_mark, found.events)):
            found = Mapped(tuple(with_repairs(found.events, self.name)), found.unknown)
        for event in found.events:
            if rules.is_configured or event.url or event.message or len(event.series) > MAX_SERIES:
                return Mapped(tuple(map(rules.apply, found.events)), found.unknown)
        return found


def with_rules(source: Source, settings: RuleSettings, fold: int = 3) -> Source:
    """The source as ingest maps it at a site with this fold version. Only `name` and `map` are available."""
    folded = as_folded(source, fold)
    assert folded is not None
    return _Ruled(folded, EventRules(source.name, settings, has_urls=fold >= 3), fold >= 3)  # type: ignore[return-value]


def is_link(url: str) -> bool:
    """Whether a URL is an http or https URL without spaces or control characters, and short enough for an event."""
    return len(url) <= MAX_URL and _LINK.fullmatch(url) is not None and url.isprintable()


def _compiled(place: str, pattern: str) -> Any:
    found = compiled_pattern(pattern)
    if found is None:
        raise UsageError(f"{place}.mask_messages: {pattern[:60]!r} is not a valid regular expression (RE2); correct it")
    return found


def _check_template(source: str, template: str) -> None:
    place = f"sources.{source}.url_template"
    for name in _PLACEHOLDER.findall(template):
        if name not in _PLACEHOLDERS and not (name.startswith("labels.") and name != "labels."):
            known = ", ".join(_PLACEHOLDERS)
            raise UsageError(f"{place}: {name[:40]!r} is not a known placeholder; use {known} or labels.NAME")
    rest = _PLACEHOLDER.sub("x", template)
    if template and (not is_link(rest) or "{" in rest or "}" in rest):
        raise UsageError(f"{place} is not an http or https URL; write it like https://ci.example.com/runs/{{id}}")
