"""Writes a Source document for sample records. Every guess that could be wrong gets a `CHECK` comment."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Any, NamedTuple

import orjson
from msgspec.structs import replace

from finality.core.errors import Rejected, UsageError
from finality.core.event import ENDED, Event, is_time
from finality.sources.base import Reading
from finality.sources.declared.csv_tables import Table
from finality.sources.declared.decoded_to_json import as_json
from finality.sources.declared.mapping import read_export, unframed
from finality.sources.declared.paths import MEMBER_NAME
from finality.sources.declared.presets import preset_text
from finality.sources.declared.schema import Csv, Spec
from finality.sources.reading.payload import json_value
from finality.sources.reading.unsupported_formats import shown_path
from finality.sources.registry import SOURCES, build, detect
from finality.sources.suggesting.columns import columns_of, keyed_in, lists_in, quoted
from finality.sources.suggesting.guess_fields import Guess
from finality.sources.suggesting.id_uniqueness import RunIdentity
from finality.sources.suggesting.matching_preset import preset_for
from finality.sources.suggesting.trial_run import results_of, status_table, trial_warnings

MAX_SAMPLES = 1_000
_MAX_BYTES = 16 << 20
_MAX_PARTS = 4  # the maximum number of columns in a composite ID
# This share of IDs must be reused before a time is added to the ID, because a few reuses are just restarts.
_OFTEN = 0.2


def name_from(text: str) -> str:
    """A valid source name made from the name of a file or a topic."""
    name = re.sub(r"[^a-z0-9]+", "-", text.lower())[:50].strip("-") or "my-jobs"
    return f"my-{name}" if any(kind.name == name for kind in SOURCES) else name


def suggest_for_file(path: Path, name: str = "", tenant: str = "default", encoding: str = "") -> str:
    """The document for the first records of a JSON or CSV file. Raises `UsageError` or `DependencyError`."""
    try:
        table = Table(Spec(csv=Csv(encoding=encoding)))
    except ValueError as error:
        raise UsageError(f"--encoding {error}") from None
    readings: list[Reading] = []
    size = 0
    for reading in islice(read_export(path, table), MAX_SAMPLES):
        readings.append(reading)
        size += len(reading.value)
        if size > _MAX_BYTES:
            break
    is_csv = any(reading.headers for reading in readings)
    records: list[object] = []
    problem = ""
    for reading in readings:
        try:
            records += table.records(reading.value, reading.headers) if is_csv else [json_value(reading.value)]
        except Rejected as error:
            if error.code == "NOT_UTF8" and is_csv:
                raise UsageError(
                    f"{shown_path(path)} is not UTF-8; name its encoding, such as --encoding cp1252"
                ) from None
            problem = problem or f" ({reading.where[-60:]}: {error.detail})"
    name = name or name_from(path.name.partition(".")[0])
    try:
        text = suggest_source(records, name, tenant, record_format="csv" if is_csv else "json")
    except NoSuggestion as error:
        raise UsageError(f"{shown_path(path)}: {error}{problem}"[:300]) from None
    if encoding and is_csv:
        text = text.replace('# csv: {decimal: ","}  # CHECK: uncomment this line', '# CHECK: add decimal: "," to csv')
        text += f"  csv: {{encoding: {quoted(encoding)}}}\n"
    return text


class NoSuggestion(UsageError):
    """The samples do not look like job events."""


type _Draft = tuple[list[str], list[str]]  # the YAML lines of a spec, and the comments that show its statuses


def suggest_source(
    records: Iterable[object],
    name: str = "my-jobs",
    tenant: str = "default",
    topics: Sequence[str] = (),
    record_format: str = "json",
    cluster: str = "",
    registry: str = "",
) -> str:
    """Return a valid Source document as YAML. Raises `UsageError` if no field looks like an ID.

    `records` are JSON bytes or decoded values. At most `MAX_SAMPLES` are used, and tombstones and malformed records are
    skipped.
    """
    samples = _objects(records)
    if not samples:
        raise NoSuggestion("no sample is a JSON object or a CSV row; provide records that describe job runs")
    identity = f"metadata: {{name: {quoted(name)}, tenant: {quoted(tenant)}}}"
    reading = [f"topics: [{', '.join(map(quoted, topics))}]" if topics else "topics: []  # Add the topics to read."]
    reading.append(f"format: {record_format}")
    reading += [f"{key}: {quoted(value)}" for key, value in (("cluster", cluster), ("registry", registry)) if value]
    if preset := preset_for(samples):
        text = re.sub(r"(?m)^metadata: .*$", lambda _: identity, preset_text(preset))
        text = re.sub(r"(?m)^  topics: .*$", lambda _: "\n".join(f"  {line}" for line in reading), text)
        text = "\n".join([f"# The samples match the preset {preset}.", *status_table(text, samples), text])
    else:
        lines, table = _builtin_for(samples, identity) or _inferred(samples, record_format == "csv")
        head = ["# Inferred from samples. Review the lines marked CHECK.", *table]
        text = "\n".join([*head, _document([*reading, *lines], identity)])
    warnings = trial_warnings(text, samples)
    return text.replace("\napiVersion:", "\n".join(["", *warnings, "apiVersion:"]), 1)


def _objects(records: Iterable[object]) -> list[dict[str, Any]]:
    found: list[dict[str, Any]] = []
    for record in islice(records, MAX_SAMPLES):
        try:
            value = json_value(unframed(record)) if isinstance(record, bytes) else as_json(record)
        except Rejected:
            continue
        found += [one for one in (value if type(value) is list else [value]) if type(one) is dict]
    return found[:MAX_SAMPLES]


def _builtin_for(samples: list[dict[str, Any]], identity: str) -> _Draft | None:
    sources = build().values()
    known = Counter[str]()
    for sample in samples:
        with suppress(orjson.JSONEncodeError):
            if source := detect(orjson.dumps(sample), (), sources):
                known[source.name] += 1
    lines = [f"builtin: {name}" for name, count in known.items() if count * 2 > len(samples)]
    return (lines, status_table(_document(lines, identity), samples)) if lines else None


def _inferred(samples: list[dict[str, Any]], is_csv: bool) -> _Draft:
    lines = []
    if all(one.keys() == {"schema", "payload"} for one in samples):
        samples = [one["payload"] for one in samples if type(one["payload"]) is dict] or samples
        lines.append("unwrap: payload")
    if all(one.keys() >= {"op", "after", "source"} for one in samples):
        samples = [{"after": one["after"], "ts_ms": one.get("ts_ms")} for one in samples if one["after"]] or samples
        lines.append("where: {op: [c, u, r]}  # Debezium's inserts, updates and snapshot rows.")
    guess = Guess(samples)
    keyed = keyed_in(samples)
    is_nested = guess.id is not None and any(
        "." in guess.id.path and len(items) > len(samples) for items in keyed.values()
    )
    if guess.id is None or guess.status is None or is_nested:
        lists = {path: items[:MAX_SAMPLES] for path, items in lists_in(samples).items()}
        lists |= {path: items[:MAX_SAMPLES] for path, items in keyed.items() if _are_ids(items, samples)}
        guesses = {path: Guess(items) for path, items in lists.items()}
        for path, inner in sorted(guesses.items(), key=lambda pair: pair[1].status is None):
            if inner.id is not None and (inner.status is not None or guess.id is None):
                return _draft([*lines, f"each: {quoted(path)}"], inner, lists[path], is_csv)
    if guess.id is None:
        names = ", ".join(column.path[:30] for column in columns_of(samples)[:4]) or "none"
        raise NoSuggestion(f"no field looks like a run's id (found: {names}); see docs/sources/MAPPING.md to write one")
    if not lines and guess.status is not None:
        others = set(range(len(samples))) - guess.id.values.keys()
        if others and all(map(guess.status.is_blank, others)):
            lines.append(f'where: {{{quoted(guess.id.path)}: "*"}}  # CHECK: records without this field are skipped.')
            samples = [sample for row, sample in enumerate(samples) if row not in others]
            guess = Guess(samples)
    return _draft(lines, guess, samples, is_csv)


def _draft(envelope: list[str], guess: Guess, samples: Sequence[dict[str, Any]], is_csv: bool) -> _Draft:
    """Complete the lines that lead to the samples with those of the fields."""
    best = _best_id(guess, samples, is_csv)
    chosen = guess.with_id(best.paths)
    document = _document(chosen.status_lines())  # An ambiguous time cannot reject a sample here.
    table = status_table(document, samples, bool(guess.status and guess.status.has_unread_failure))
    return envelope + chosen.lines(is_csv, best.merged), table


def _are_ids(members: list[dict[str, Any]], samples: list[dict[str, Any]]) -> bool:
    """Whether an object's keys look like run IDs. Those that all records repeat, like `old` and `new`, are fields."""
    names = {member[MEMBER_NAME] for member in members}
    has_digits = any(char.isdigit() for name in names for char in name)
    return len(names) * len(samples) > len(members) or has_digits or len(names) > 2


def _document(lines: list[str], identity: str = "metadata: {name: draft}") -> str:
    head = ["apiVersion: finality.dev/v1alpha1", "kind: Source", identity, "spec:"]
    return "\n".join([*head, *(f"  {line}" for line in lines), ""])


class _Trial(NamedTuple):
    paths: tuple[str, ...]
    merged: int
    jobs: int
    split: int
    rejected: int


def _best_id(guess: Guess, samples: Sequence[dict[str, Any]], is_csv: bool) -> _Trial:
    """Run drafts of the mapping on the samples, to find the ID that gives one job for each run."""
    first_id = guess.id
    assert first_id is not None

    def tried(paths: tuple[str, ...]) -> _Trial:
        identity = RunIdentity()
        groups = defaultdict[str, list[tuple[Event, bool]]](list)
        rejected = 0
        for row, (mapped, code) in enumerate(results_of(_document(guess.with_id(paths).lines(is_csv)), samples)):
            rejected += bool(code)
            for event in mapped.events:
                phase = "SUCCEEDED" if guess.has_unread_ending(row, event.phase) else event.phase
                assumed = replace(event, phase=phase, series=guess.subject_of(row))
                identity.take(assumed)
                groups[first_id.text(row)].append((assumed, row in guess.ended))
        return _Trial(paths, len(identity.merged()), identity.jobs, sum(map(_split, groups.values())), rejected)

    best = first = tried((first_id.path,))

    def best_of(options: list[tuple[str, ...]]) -> _Trial | None:
        """Pick the best finer ID. It must separate runs, but not one run's records."""
        found = []
        for trial in map(tried, options):
            is_whole = trial.split <= max(1, (trial.jobs - first.jobs) // 4)
            if is_whole and trial.rejected <= first.rejected and trial.jobs > best.jobs:
                if not trial.merged:
                    return trial
                found.append(trial)
        return min(found, key=lambda one: one.merged / one.jobs, default=None)

    others, subjects, qualifiers, times = guess.alternatives()
    while best.merged and len(best.paths) < _MAX_PARTS:
        is_often = best.merged >= _OFTEN * best.jobs
        options: list[tuple[str, ...]] = [(path,) for path in others if best is first]
        options += [(path, *best.paths) for path in subjects if path not in best.paths]
        options += [(*best.paths, path) for path in (*qualifiers, *times) if is_often and path not in best.paths]
        better = best_of(options)
        if better is None or (better.merged and better.paths[-1] in qualifiers):
            break
        best = better
    return best


def _split(group: list[tuple[Event, bool]]) -> int:
    """Count the jobs that stay open although their run may have ended under another of the finer IDs.

    `group` has the events of one coarser ID, each with whether its record has an end time.
    """
    endings = [event for event, _ in group if event.phase in ENDED]
    opened = [(event, has_end_time) for event, has_end_time in group if event.phase not in ENDED]
    split = {event.job for event, has_end in opened if any(has_end or _may_end(one, event) for one in endings)}
    return len(split - {event.job for event in endings})


def _may_end(ending: Event, opened: Event) -> bool:
    """Whether the times allow an ending to belong to the run of an open event."""
    beginnings = ((ending.created, opened.created), (ending.start, opened.start))
    known = [one == other for one, other in beginnings if one and other]
    if known:
        return any(known)
    end = ending.end or ending.at
    return not (is_time(end) and is_time(opened.at)) or int(end) >= int(opened.at)
