"""Somebody changes the copy on its way: each change is named with its partition, its index and what was done.

The copy is written by the test itself, as a copier would, and then spoiled; so nothing of the copier can heal it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from msgspec.structs import replace

from finality.core.log.partition_copy import Copy
from finality.core.records import EVENT, KIND, Out
from finality.kafka.client.appender import KafkaAppender
from finality.kafka.setup.topic_plan import copy_limit
from support.cases.site_case import KINDS, SiteCase
from support.cases.workload import Workload, borg_rows
from support.command import finality
from support.waiting import until

Spoil = Callable[[list[Out]], list[Out]]
AT = 3  # the record of a partition that is spoiled
ROUNDS = 6  # blocks that each partition has at least


def flipped(copy: list[Out]) -> list[Out]:
    value = bytearray(copy[AT].value or b"")
    value[value.find(b'"job"') + 8] ^= 1
    return [*copy[:AT], replace(copy[AT], value=bytes(value)), *copy[AT + 1 :]]


def lost(copy: list[Out]) -> list[Out]:
    return [*copy[:AT], *copy[AT + 1 :]]


def swapped(copy: list[Out]) -> list[Out]:
    return [*copy[:AT], copy[AT + 1], copy[AT], *copy[AT + 2 :]]


def repeated(copy: list[Out]) -> list[Out]:
    return [*copy[:AT], *copy[AT - 3 : AT], *copy[AT:]]


def settled(here: SiteCase) -> None:
    """Publish a history at the first site, in several blocks, and stop everything."""
    work = Workload(borg_rows(400))
    here.launch("reconciler", "--lease-ms", "1000")
    load = here.feed_load(work, each=len(work.rows) // ROUNDS)

    def marks() -> list[int]:
        here.watch.read()
        return [view.tip.index for view in here.watch.views.values()]

    for _ in range(ROUNDS):
        before = marks()
        load.step()
        until(lambda: all(now > then for now, then in zip(marks(), before, strict=True)), "a block everywhere")  # noqa: B023
    here.await_outcomes(work, load)
    here.judge(work)


def write_copy(here: SiteCase, spoil: Mapping[tuple[str, int], Spoil]) -> None:
    """Fill the second site. spoil: what is done to the copy of a topic's partition."""
    for kind in KINDS:
        appender = KafkaAppender(here.dr.kafka, here.dr.names.topic(kind), max_bytes=copy_limit(kind))
        for partition in range(here.site.genesis.partitions):
            copy = Copy(kind, here.site.tail(kind, partition), here.dr.tail(kind, partition))
            outs = [out for out in map(copy.read, here.site.records(kind, partition)) if out is not None]
            for out in spoil.get((kind, partition), list)(outs):
                appender.append(partition, out.key, out.value, out.headers, out.timestamp)
        until(lambda: appender.flush(1.0) == 0, "the copy")  # noqa: B023
        assert all(not report.error for report in appender.poll())
        appender.close()


def test_verify_classifies_tampering_with_the_copied_log(sites: Callable[..., SiteCase]) -> None:
    here = sites(partitions=4)
    settled(here)
    write_copy(here, {("log", 0): flipped, ("log", 1): lost, ("log", 2): swapped, ("log", 3): repeated})
    done = finality("--config", here.config, "verify", "--against", "dr", "--json", folder=here.folder)
    assert done.code == 4
    verdicts = done.document["partitions"]
    found = [row["difference"] and row["difference"]["class"] for row in verdicts]
    assert found == ["FLIPPED", "LOST", "SWAPPED", None]
    assert all(row["difference"]["index"] == row["index"] + 1 for row in verdicts[:3])
    assert f"partition 0 index {verdicts[0]['index'] + 1}" in done.err
    assert all(row["reads"] <= 12 for row in verdicts), verdicts


def test_standby_distinguishes_changed_input_from_a_fold_fault(sites: Callable[..., SiteCase]) -> None:
    """The log's copy is sound; only one event of the copied input was changed."""
    here = sites(partitions=2)
    settled(here)

    def change(copy: list[Out]) -> list[Out]:
        place = next(at for at in range(AT, len(copy)) if (KIND, EVENT) in copy[at].headers)
        value = (copy[place].value or b"").replace(b'"phase":"', b'"phase":"X', 1)
        assert value != copy[place].value
        return [*copy[:place], replace(copy[place], value=value), *copy[place + 1 :]]

    write_copy(here, {("input", 1): change})
    standby = here.launch("reconciler", "--site", "dr")
    done = finality("--config", here.config, "verify", "--site", "dr", "--json", folder=here.folder)
    assert done.code == 4, done.err
    sound, spoiled = done.document["partitions"]
    assert sound["difference"] is None
    assert spoiled["difference"]["class"] == "INPUT"
    assert finality("--config", here.config, "verify", "--against", "dr", folder=here.folder).code == 0
    standby.wait_for_line("QUARANTINED: dr partition 1")
    assert "(INPUT)" in standby.output
