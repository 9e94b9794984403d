"""Lists, shows and replays dead letters."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from datetime import UTC, datetime
from typing import Annotated, Any

import msgspec

from finality.api.operations.definition import operation
from finality.api.operations.scope import Scope
from finality.core.errors import NotFound, UsageError
from finality.core.results.dead_letter import Letter, codes_of, place_of, raw_headers, remedy, ways_out
from finality.features.topics.located import ExistingTopics
from finality.kafka.resend import reoffer, source_topics
from finality.site.audit.notes import record_change
from finality.site.dead_letters import letters_of
from finality.site.open_site import OpenSite
from finality.sources.registry import NAMED, source_by_name

__all__ = ["DeadLetters", "list_dead_letters", "replay_dead_letters", "show_dead_letter"]


class DeadLetters(msgspec.Struct):
    """`total` counts all matches. The `origin` of each dead letter describes its `source` in words."""

    letters: list[dict[str, Any]]
    total: int


@operation("/operations/dead-letters/list", "operator", is_heavy=True)
def list_dead_letters(
    scope: Scope, code: str = "", topic: str = "", limit: Annotated[int, msgspec.Meta(ge=0)] = 50
) -> DeadLetters:
    """Lists dead letters by position. A limit of 0 lists all."""
    site, existing = scope.site, ExistingTopics(scope.site)
    topics = source_topics(site.kafka, site.names.raw("")) | existing.names
    found = _choose(_visible(scope, existing), code, _topic_of(site, topic, topics), topics)
    return DeadLetters([_row(letter, topics) for letter in found[: limit or None]], len(found))


@operation("/operations/dead-letters/show", "operator")
def show_dead_letter(scope: Scope, place: str) -> dict[str, Any]:
    """Returns a dead letter with its raw bytes in Base64, and how to fix it."""
    site, existing = scope.site, ExistingTopics(scope.site)
    letter = _find(scope, existing, place)
    return {
        **_row(letter, source_topics(site.kafka, site.names.raw("")) | existing.names),
        "entry": letter.entry,
        "remedy": remedy(letter),
        "commands": list(ways_out(letter)),
        "value": base64.b64encode(letter.value).decode(),
        "headers": [[name, (value or b"").decode("utf-8", "replace")] for name, value in raw_headers(letter.headers)],
    }


@operation("/operations/dead-letters/replay", "operator", is_heavy=True)
def replay_dead_letters(
    scope: Scope,
    places: Annotated[tuple[str, ...], msgspec.Meta(max_length=1_000)] = (),
    code: str = "",
    topic: str = "",
    every: bool = False,
    to: str = "",
    source: str = "",
    again: bool = False,
) -> list[dict[str, Any]]:
    """Sends the records of dead letters again. The fields `to` and `source` need a token for all tenants."""
    if not (places or code or topic or every):
        raise UsageError("specify which dead letters to replay: PARTITION:INDEX, --code, --topic or --all")
    if to or source:
        scope.require_all_tenants("replaying records to another topic or as another source")
    site = scope.site
    topics = source_topics(site.kafka, site.names.raw(""))
    existing = ExistingTopics(site)
    target = _topic_of(site, to, topics)
    if target and target not in topics.values():
        raise UsageError(f"source topic {target} does not exist; use one of {', '.join(sorted({*topics.values()}))}")
    chosen = [_find(scope, existing, place) for place in places] if places else list(_visible(scope, existing))
    found = _choose(iter(chosen), code, _topic_of(site, topic, existing.names), topics | existing.names)
    more = [(NAMED, source_by_name(source).name.encode())] if source else []
    mapped = [] if to or source else [letter for letter in found if existing.has(letter)]
    rest = [letter for letter in found if not (mapped and existing.has(letter))]
    done = reoffer(site.kafka, rest, topics, target, again, more) + (existing.replay(mapped, again) if mapped else [])
    if sent := [place for row in done if not row.why for place in row.letters]:
        shown = {"count": len(sent), "letters": " ".join(sent), "to": to, "source": source}
        for tenant in sorted(scope.caller.tenants or [""]):
            record_change(scope.notes, "replay", "dead-letters", None, shown, tenant=tenant, via=scope.write)
    return [{**row._asdict(), "letters": list(row.letters), "sent": not row.why} for row in done]


def _visible(scope: Scope, existing: ExistingTopics, partitions: Iterator[int] | None = None) -> Iterator[Letter]:
    """A record belongs to the tenants whose Sources read its topic, or else to that of its job, or else to the site."""
    owners = {topic: existing.tenants_of(topic) for topic in existing.names}
    is_own = {topic: all(map(scope.caller.sees, tenants)) for topic, tenants in owners.items() if tenants}
    for letter in letters_of(scope.site, partitions):
        if is_own.get(letter.origin.topic_id if letter.origin else "", scope.sees_job(letter.job)):
            yield letter


def _choose(letters: Iterator[Letter], code: str, topic: str, topics: dict[str, str]) -> list[Letter]:
    every = list(letters)
    if code and every and code not in codes_of(every):
        raise UsageError(f"no dead letter has the code {code}; codes found: {', '.join(codes_of(every))}")
    return [row for row in every if code in ("", row.code) and topic in ("", _topic_name(row, topics))]


def _find(scope: Scope, existing: ExistingTopics, text: str) -> Letter:
    place = place_of(text)
    if place is None or place[0] >= scope.site.genesis.partitions:
        raise UsageError(f"{text!r} is not a valid dead letter position; use PARTITION:INDEX, such as 0:17")
    for letter in _visible(scope, existing, iter((place[0],))):
        if letter.number == place[1]:
            return letter
    raise NotFound(f"there is no dead letter at {text}; run 'finality dead-letters list' to list them")


def _topic_of(site: OpenSite, word: str, topics: dict[str, str]) -> str:
    """A source topic by its own name or that of its source."""
    return word if not word or word in topics.values() or word.startswith(site.names.raw("")) else site.names.raw(word)


def _topic_name(letter: Letter, topics: dict[str, str]) -> str:
    return "" if letter.origin is None else topics.get(letter.origin.topic_id, "")


def _origin(letter: Letter, topics: dict[str, str]) -> str:
    if letter.origin is None:
        return "no source topic"
    topic = _topic_name(letter, topics) or f"a deleted topic ({letter.origin.topic_id})"
    return f"{topic} {letter.origin.partition}@{letter.origin.offset}"


def _time(letter: Letter) -> str:
    return datetime.fromtimestamp(letter.at / 1000, UTC).strftime("%Y-%m-%d %H:%M:%SZ") if letter.at >= 0 else ""


def _row(letter: Letter, topics: dict[str, str]) -> dict[str, Any]:
    origin = letter.origin
    source = None
    if origin is not None:
        source = {"topic": _topic_name(letter, topics), "partition": origin.partition, "offset": origin.offset}
    return {
        "code": letter.code,
        **letter.fault,
        "job": letter.job,
        "length": len(letter.value),
        "origin": _origin(letter, topics),
        "place": letter.place,
        "position": letter.entry.get("position", 0),
        "published": _time(letter),
        "source": source,
    }
