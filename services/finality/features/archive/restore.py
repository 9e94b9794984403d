"""Restores the last active site from an archive into an empty Kafka cluster.

Each partition gets the archived log, the newest snapshot as its checkpoint, and the input from that snapshot on,
followed by the commands of a new epoch. The control topic is written last, so no service starts on a site that is only
partly restored. A second run continues an interrupted one.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any, NamedTuple

from msgspec.structs import replace

from finality.core.errors import Failed, IntegrityFault, UsageError
from finality.core.log.control_topic import RESTORED, ControlLog
from finality.core.names import Names
from finality.core.notes import Notes
from finality.core.quorum.snapshot import Snapshot, Unreadable
from finality.core.records import KIND, Record
from finality.features.archive.check import input_spans, require_streams
from finality.features.archive.layout import Span, Stream, Track, control_of
from finality.features.archive.new_epoch import NewEpoch
from finality.features.archive.store import Store
from finality.kafka.client.connection import KafkaSettings
from finality.kafka.client.connection_check import greet
from finality.kafka.client.read_to_end import describe
from finality.kafka.load_state import verified_state
from finality.kafka.setup.refill_topics import Refill
from finality.settings import Context
from finality.site.setup import source_names


class _Plan(NamedTuple):
    """What one partition is restored from. `snapshot` is the file's index in its track, or None for the genesis."""

    tracks: dict[str, Track]
    log: Span
    input: Span
    snapshot: int | None


def restore_site(
    context: Context, store: Store, progress: Callable[[int, int], None], notes: Notes | None = None
) -> dict[str, Any]:
    """Restore the site, and return a summary. `progress` gets the finished and the total number of partitions."""
    stream, control = last_active(store)
    if stream.site not in context.sites:
        raise UsageError(
            f"the archive's last active site is {stream.site!r}; add [sites.{stream.site}] with the new cluster to "
            f"{context.path}"
        )
    plans = [_plan(store, stream, control, partition) for partition in range(stream.partitions)]
    settings = KafkaSettings.of(context.site(stream.site).kafka)
    greet(settings)
    target = Refill(settings, Names.of(context.namespace, stream.generation))
    target.create_topics(stream.partitions, source_names(context))
    commands = list(Track(store, stream, "control", 0).records(0))
    target.require_unused(commands)
    epoch = NewEpoch(control, stream.home, describe(settings, target.names.topic("input"))[0])
    rows = []
    for partition, plan in enumerate(plans):
        progress(partition, len(plans))
        rows.append({"partition": partition, **_restore_partition(target, stream, plan, partition, epoch)})
    if notes is not None:
        target.write_notes(notes.lacking(stream.site, time.time_ns()))
    restored = Record(0, 0, None, b"{}", [(KIND, RESTORED)])
    target.append("control", 0, [*commands, restored, *epoch.control_records(commands)])
    return {"site": stream.site, "generation": stream.generation, "stream": stream.name, "partitions": rows}


def last_active(store: Store) -> tuple[Stream, ControlLog]:
    """Return the archived stream of the last active site, with its control log.

    That is the newest stream whose own control topic shows it as active in the highest epoch.
    """
    found = [(stream, control_of(store, stream)) for stream in require_streams(store)]
    epoch = max(control.last[0] for _, control in found)
    active = [row for row in found if row[1].active == row[0].home and row[1].last[0] == epoch]
    if not active:
        raise Failed(f"archive {store.location} does not yet hold the site that is active in epoch {epoch}")
    return active[-1]


def _plan(store: Store, stream: Stream, control: ControlLog, partition: int) -> _Plan:
    tracks = {kind: Track(store, stream, kind, partition) for kind in ("snapshots", "log", "input")}
    log = (tracks["log"].spans() or [Span(0, 0)])[-1]
    files = tracks["snapshots"].files
    nothing = Span(files[-1].first, files[-1].first) if files else Span(-1, -1)  # All input may have expired.
    inputs = (input_spans(tracks["input"], control, stream) or [nothing])[-1]
    if inputs.end >= (tracks["input"].end or 0) and log.end == (tracks["log"].end or 0):
        if files and inputs.first <= files[-1].first <= inputs.end:
            return _Plan(tracks, log, Span(max(files[-1].first - 1, inputs.first), inputs.end), len(files) - 1)
        if not inputs.first and not log.first:
            return _Plan(tracks, log, inputs, None)
    raise Failed(
        f"archive {store.location} has neither the whole input of partition {partition} of {stream.name} nor a "
        "snapshot that its newest input continues, so nothing was restored"
    )


def _restore_partition(target: Refill, stream: Stream, plan: _Plan, partition: int, epoch: NewEpoch) -> dict[str, int]:
    snapshot = _snapshot_of(plan)
    # Input gets the current time. With its own, retention could delete it before a reconciler has read it.
    archived = (replace(record, timestamp=0) for record in plan.tracks["input"].records(*plan.input))
    inputs = epoch.input_records(archived, snapshot)
    # If the snapshot's own input record is missing, no seed record may remain in its place.
    lacks_record = snapshot is not None and snapshot.marker.offset < plan.input.first
    input_at = target.append("input", partition, inputs, min(plan.input.first, 1) + lacks_record)
    log_at = target.append("log", partition, plan.tracks["log"].records(*plan.log), min(plan.log.first, 1))
    if snapshot is not None:
        marker = snapshot.marker
        offset = marker.offset - plan.input.first + input_at
        block_offset = marker.block_offset - plan.log.first + log_at
        target.write_state(partition, replace(marker, offset=offset, block_offset=block_offset), snapshot)
        found = verified_state(target.settings, target.names, stream.genesis.encode(), stream.home, partition)
        if isinstance(found, str):
            raise IntegrityFault("ARCHIVE_DAMAGED", f"{snapshot.origin} does not fit the archived records ({found})")
    counts = {"input_records": plan.input.end - plan.input.first, "log_records": plan.log.end - plan.log.first}
    return {**counts, "snapshot_index": 0 if snapshot is None else snapshot.marker.index}


def _snapshot_of(plan: _Plan) -> Snapshot | None:
    if plan.snapshot is None:
        return None
    track = plan.tracks["snapshots"]
    snapshot = next(track.snapshots([track.files[plan.snapshot]]))
    if isinstance(snapshot, Unreadable):
        raise IntegrityFault("ARCHIVE_DAMAGED", f"{snapshot.origin} is damaged: {snapshot.reason}")
    return snapshot
