"""Builds the projector, which derives the output topics from the certified log."""

from __future__ import annotations

from functools import partial

from finality.clock import SystemClock
from finality.core.interfaces import NoStepHook, StepHook
from finality.core.log.input_loss import InputLoss
from finality.core.log.read_entries import LogStart, LogView
from finality.core.partition_slots import slot_of
from finality.kafka.client.concurrent_calls import call_in_background
from finality.kafka.client.transaction import KafkaTransactionSink
from finality.kafka.load_state import plain_tails
from finality.kafka.log_start import last_commit, resume_log
from finality.kafka.output_resume import InputRecords, emptied_outputs, plain_tail
from finality.kafka.send_command import read_control
from finality.kafka.setup.topic_plan import write_limit
from finality.redis.remove_keys import remove_job_table
from finality.runtime.read_batching import OUTPUT_BEAT_S, gathering
from finality.runtime.report_progress import ProgressReports
from finality.runtime.run_loop import CombinedLoop, Loop
from finality.runtime.service_log import tell_troubles
from finality.runtime.start_check import require_start
from finality.runtime.telemetry.health import publish_work
from finality.site.open_site import OpenSite, redis_options, vote_store_names
from finality.workers.projector import Projector

_AHEAD = 100  # batches that an output topic's sink accepts while a transaction is in progress
_REST_S = 30.0  # A sink that writes nothing for this long closes its producer.


def projector_of(site: OpenSite, slot: str, probe: StepHook | None = None) -> Loop:
    """Build the projector's loop. It also removes the job table that an earlier release has left in Redis."""
    plain = plain_projector_of(site, slot, probe)
    options = redis_options(site.context, site.name)
    for url in site.redis.all[:1]:
        call_in_background(
            partial(remove_job_table, url, options, vote_store_names(site), site.name, site.genesis.partitions)
        )
    return CombinedLoop(plain, ProgressReports(site, plain))


def plain_projector_of(site: OpenSite, slot: str, probe: StepHook | None = None) -> Projector:
    """Build the loop that writes the output topics, with the real drivers."""
    require_start(site, "projector")
    clock = SystemClock()
    kafka = site.kafka
    names = site.names
    partitions = slot_of(slot, site.genesis.partitions)
    topics = site.context.outputs.topics
    tails = plain_tails(kafka, names, partitions, topics)
    for row in emptied_outputs(kafka, names, partitions, topics):
        tails[row.partition][row.kind] = row.resume_after()
    starts = {partition: _start_of(site, partition, tails[partition]) for partition in partitions}
    late = [
        (topic, partition)
        for partition, start in starts.items()
        for topic, index in tails[partition].items()
        if start is not None and not index
    ]

    def open_sink(topic: str, partition: int) -> KafkaTransactionSink:
        name = names.topic(topic)
        sink = KafkaTransactionSink(
            kafka,
            name,
            partition,
            names.transactional_id("projector", topic, partition),
            lambda: plain_tail(kafka, name, partition, names),
            max_bytes=write_limit(topic),
            ahead=_AHEAD,
            rest_s=_REST_S,
        )
        tell_troubles("topic_not_written", f"{name}/{partition}", sink, topic=name, partition=partition)
        return sink

    log = site.reader("log", {partition: start.first if start else 0 for partition, start in starts.items()})
    tell_troubles("kafka_away", site.name, log, site=site.name)

    inputs = InputRecords(
        kafka, names.topic("input"), partial(_accepted_loss, site), partial(last_commit, kafka, names)
    )
    projector = Projector(
        {partition: LogView(site.genesis_value, partition, site.home, start) for partition, start in starts.items()},
        gathering(log, OUTPUT_BEAT_S),
        open_sink,
        inputs.find,
        clock,
        probe if probe is not None else NoStepHook(),
        late=late,
        topics=topics,
    )
    publish_work(projector.work, log.work)
    return projector


def _accepted_loss(site: OpenSite, partition: int) -> InputLoss | None:
    return read_control(site.kafka, site.names).input_loss(site.home, partition)


def _start_of(site: OpenSite, partition: int, tails: dict[str, int]) -> LogStart | None:
    """Return where to start reading the log. A mirrored site starts at its first record, to count positions."""
    if site.is_mirrored:
        return None
    return resume_log(site.kafka, site.names, site.genesis_value, site.home, partition, tails.values())
