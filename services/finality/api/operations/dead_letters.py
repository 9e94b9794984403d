"""Lists, shows and replays dead letters."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime

from finality.api.backend.backend import Backend
from finality.api.backend.freshness import Freshness
from finality.api.backend.status import DeadLetterTopics
from finality.api.declarations import dead_letters as declared
from finality.api.declarations.dead_letters import (
    Correction,
    DeadLetters,
    ListedDeadLetter,
    RecordPosition,
    ReplayedRecord,
    ShownDeadLetter,
)
from finality.api.operations.caller import Caller, implements
from finality.clock import MS_PER_S
from finality.core.errors import NotFound, UsageError
from finality.core.results.dead_letter import (
    Letter,
    codes_of,
    is_event,
    named_jobs,
    place_of,
    raw_headers,
    remedy,
    ways_out,
)
from finality.site.audit.stored_changes import record_change
from finality.sources.registry import NAMED, source_by_name


def visible_dead_letters(
    caller: Caller, backend: Backend, freshness: Freshness, partition: int | None = None
) -> tuple[Iterator[Letter], DeadLetterTopics]:
    """Return the caller's dead letters and their topics.

    A record belongs to the tenants whose Sources read its topic, or else to those of the jobs that it names, or else to
    the site. The caller must have all of these tenants.
    """
    caller.require_role("operator")
    letters, topics = backend.status.dead_letters(freshness, partition)

    def is_visible(letter: Letter) -> bool:
        owners = topics.owners.get(letter.origin.topic_id) if letter.origin else None
        if owners or caller.tenants is None:
            return all(map(caller.sees, owners or ()))
        named = jobs_of(letter, topics) if owners is None else [letter.job]  # A user's topic has no keys of ours.
        return all(map(caller.principal.sees_job, named or [""]))

    return filter(is_visible, letters), topics


def topic_name(letter: Letter, topics: DeadLetterTopics) -> str:
    """Return the topic that held a dead letter's record, or "" if it had none or the topic was deleted."""
    return "" if letter.origin is None else topics.names.get(letter.origin.topic_id, "")


def source_name(letter: Letter, topics: DeadLetterTopics) -> str:
    """Return the source that the record's header names, or else its topic without Finality's prefix."""
    named = dict(raw_headers(letter.headers)).get(NAMED)
    return named.decode("utf-8", "replace") if named else topic_name(letter, topics).removeprefix(topics.prefix)


def jobs_of(letter: Letter, topics: DeadLetterTopics) -> list[str]:
    """Return the job keys that a dead letter names."""
    return named_jobs(letter, source_name(letter, topics) == "canonical")


@implements(declared.list_dead_letters)
def list_dead_letters(
    caller: Caller, backend: Backend, code: str = "", topic: str = "", limit: int = 50
) -> DeadLetters:
    """Return the first matching dead letters, and the number of all matches."""
    letters, topics = visible_dead_letters(caller, backend, Freshness.CURRENT)
    found = _matching(list(letters), code, topic, topics)
    return DeadLetters([_summary(letter, topics) for letter in found[: limit or None]], len(found))


@implements(declared.show_dead_letter)
def show_dead_letter(caller: Caller, backend: Backend, place: str) -> ShownDeadLetter:
    """Return one dead letter with its record."""
    letter, topics = _find(caller, backend, place)
    return {
        **_summary(letter, topics),
        "entry": letter.entry,
        "remedy": remedy(letter),
        "commands": list(ways_out(letter)),
        "correction": _correction(backend, letter, topics),
        "value": base64.b64encode(letter.value).decode(),
        "headers": [[name, (value or b"").decode("utf-8", "replace")] for name, value in raw_headers(letter.headers)],
    }


@implements(declared.replay_dead_letters)
def replay_dead_letters(
    caller: Caller,
    backend: Backend,
    places: tuple[str, ...] = (),
    code: str = "",
    topic: str = "",
    every: bool = False,
    to: str = "",
    source: str = "",
    again: bool = False,
) -> list[ReplayedRecord]:
    """Replay the records of dead letters.

    Records from a user's existing topic are mapped with its current Source instead.
    """
    if not (places or code or topic or every):
        raise UsageError("specify which dead letters to replay: PARTITION:INDEX, --code, --topic or --all")
    if to or source:
        caller.require_all_tenants("replaying records to another topic or as another source")
    letters, topics = visible_dead_letters(caller, backend, Freshness.CURRENT)
    target = _replay_target(to, topics)
    chosen = _at_places(backend, letters, places) if places else list(letters)
    found = _matching(chosen, code, topic, topics)
    headers = [(NAMED, source_by_name(source).name.encode())] if source else []
    existing = backend.status.existing_topics()
    mapped = [] if to or source else [letter for letter in found if existing.has(letter)]
    raw = [letter for letter in found if not (mapped and existing.has(letter))]
    results = backend.status.resend(raw, target, again, headers) + (existing.replay(mapped, again) if mapped else [])
    if sent := [place for row in results if not row.why for place in row.letters]:
        audited = {"count": len(sent), "letters": " ".join(sent), "to": to, "source": source}
        notes = backend.notes
        for tenant in sorted(caller.tenants or [""]):
            record_change(notes.records, "replay", "dead-letters", None, audited, tenant=tenant, via=notes.write)
    return [
        ReplayedRecord(
            letters=list(row.letters), topic=row.topic, partition=row.partition, why=row.why, sent=not row.why
        )
        for row in results
    ]


def _correction(backend: Backend, letter: Letter, topics: DeadLetterTopics) -> Correction | None:
    """The fold's dead letters hold an event that was derived from a valid record, so there is nothing to correct."""
    if letter.job and is_event(letter.value):
        return None
    if letter.origin is None or letter.origin.topic_id not in topics.owners:
        return Correction(source=source_name(letter, topics), tenant="")
    tenant, source = backend.status.existing_topics().source_of(letter.origin.topic_id)
    return Correction(source=source, tenant=tenant)


def _replay_target(to: str, topics: DeadLetterTopics) -> str:
    own = {name for name in topics.names.values() if name.startswith(topics.prefix)}
    target = to if not to or to.startswith(topics.prefix) else topics.prefix + to
    if target and target not in own:
        raise UsageError(f"source topic {target} does not exist; use one of {', '.join(sorted(own))}")
    return target


def _matching(letters: list[Letter], code: str, topic: str, topics: DeadLetterTopics) -> list[Letter]:
    """Filter dead letters by error code and by `topic`, which is the name of a topic or of a source."""
    if code and letters and code not in codes_of(letters):
        raise UsageError(f"no dead letter has the code {code}; codes found: {', '.join(codes_of(letters))}")
    if topic and topic not in topics.names.values() and not topic.startswith(topics.prefix):
        topic = topics.prefix + topic
    return [letter for letter in letters if code in ("", letter.code) and topic in ("", topic_name(letter, topics))]


def _find(caller: Caller, backend: Backend, text: str) -> tuple[Letter, DeadLetterTopics]:
    letters, topics = visible_dead_letters(caller, backend, Freshness.CURRENT, _position(backend, text)[0])
    return _at_places(backend, letters, [text])[0], topics


def _at_places(backend: Backend, letters: Iterable[Letter], places: Sequence[str]) -> list[Letter]:
    wanted = {text: _position(backend, text) for text in places}
    positions = set(wanted.values())
    found = {position: letter for letter in letters if (position := (letter.partition, letter.number)) in positions}
    for text, position in wanted.items():
        if position not in found:
            raise NotFound(f"there is no dead letter at {text}; run 'finality dead-letters list' to list them")
    return [found[wanted[text]] for text in places]


def _position(backend: Backend, text: str) -> tuple[int, int]:
    position = place_of(text)
    if position is None or position[0] >= backend.commands.partitions:
        raise UsageError(f"{text!r} is not a valid dead letter position; use PARTITION:INDEX, such as 0:17")
    return position


def _summary(letter: Letter, topics: DeadLetterTopics) -> ListedDeadLetter:
    origin = "no source topic"
    source = None
    if letter.origin is not None:
        topic = topic_name(letter, topics)
        source = RecordPosition(topic=topic, partition=letter.origin.partition, offset=letter.origin.offset)
        shown_topic = topic or f"a deleted topic ({letter.origin.topic_id})"
        origin = f"{shown_topic} {letter.origin.partition}@{letter.origin.offset}"
    published = datetime.fromtimestamp(letter.at / MS_PER_S, UTC) if letter.at >= 0 else None
    fault = letter.fault
    return ListedDeadLetter(
        place=letter.place,
        code=letter.code,
        detail=fault["detail"],
        field=fault["field"],
        found=fault["found"],
        wanted=fault["wanted"],
        job=next(iter(jobs_of(letter, topics)), ""),
        length=len(letter.value),
        position=letter.entry.get("position", 0),
        published=published.strftime("%Y-%m-%d %H:%M:%SZ") if published else "",
        origin=origin,
        source=source,
    )
