"""The faults that a layout can offer. Each is a context manager that injects it and ends it again."""

import subprocess
import time
from collections.abc import Callable
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewPartitions

from support.servers.faulty_link import OBSERVER, FaultKind, LinkFault

EVERYTHING = "everything"  # the part of a fault that overlaps with no other


class Fault(NamedTuple):
    """`causes` are those that a system alert may name for it (see `judge.py`). Without any, no alert may open.

    Faults of the same `part` never overlap. A `brief` one ends after a few seconds.
    """

    name: str
    part: str
    causes: tuple[str, ...]
    inject: Callable
    brief: bool = False


def freeze(name, part, causes, *processes):
    @contextmanager
    def inject():
        for process in processes:
            process.pause()
        try:
            yield
        finally:
            for process in processes:
                process.resume()

    return Fault(f"freeze {name}", part, (*causes, "stall"), inject)


def link_fault(name, links, causes, fault: LinkFault):
    @contextmanager
    def inject():
        for link in links:
            link.fail(fault)
        try:
            yield
        finally:
            for link in links:
                link.fail(None)

    delay = f" of {fault.delay_s * 2_000:.0f} ms" if fault.delay_s else ""
    client = f" for {fault.client}" if fault.client else ""
    return Fault(f"{fault.trouble}{delay} to {name}{client}", name, causes, inject)


def link_faults(name, links, causes, tolerated_s):
    """Every kind of trouble for all clients. A round trip of `tolerated_s` must raise no alert."""
    causes = (*causes, "stall")
    return [
        link_fault(name, links, (), LinkFault(FaultKind.DELAY, delay_s=tolerated_s / 2)),
        link_fault(name, links, causes, LinkFault(FaultKind.DELAY, delay_s=1.5)),
        *(link_fault(name, links, causes, LinkFault(one)) for one in FaultKind if one is not FaultKind.DELAY),
    ]


def client_faults(name, links, clients):
    """Troubles for the connections of single Kafka clients. `clients` has parts of their IDs."""
    return [
        link_fault(name, links, ("stall", "kafka"), LinkFault(trouble, client))
        for client in clients
        for trouble in (FaultKind.BLACK_HOLE, FaultKind.HALF_OPEN)
    ]


def wrong_clock(service, offset_s):
    @contextmanager
    def inject():
        service.set_clock(offset_s)
        try:
            yield
        finally:
            service.set_clock(0)

    return Fault(f"clock of {service.name} off by {offset_s} s", service.name, ("clock", "stall"), inject)


@contextmanager
def small_disk(folder: Path):
    """Mount a file system that can be filled. This needs root."""
    folder.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def full_disk(service, disk: Path):
    @contextmanager
    def inject():
        with suppress(OSError), (disk / "filler").open("wb", buffering=0) as filler:
            while True:
                filler.write(bytes(4_096))
        try:
            yield
        finally:
            (disk / "filler").unlink()

    return Fault(f"full disk under the index of {service.name}", service.name, ("disk", "stall"), inject)


def damaged_index(service, index: Path, how):
    @contextmanager
    def inject():
        service.stop()
        with index.open("r+b") as file:
            size = file.seek(0, 2)
            if how == "truncated":
                file.truncate(size // 2)
            else:
                file.seek(size // 8_192 * 4_096)
                file.write(bytes(size // 4))
        service.start()
        yield

    return Fault(f"{how} index of {service.name}", service.name, ("damage",), inject, brief=True)


def _admin(bootstrap):
    return AdminClient({"bootstrap.servers": bootstrap, "client.id": OBSERVER, "log_level": 0})


def added_partitions(bootstrap, topic):
    @contextmanager
    def inject():
        admin = _admin(bootstrap)
        count = len(admin.list_topics(topic, timeout=60).topics[topic].partitions)
        admin.create_partitions([NewPartitions(topic, count + 3)])[topic].result(60)
        yield

    return Fault(f"partitions added to {topic}", "kafka", (), inject, brief=True)


def deleted_group(service, bootstrap, group):
    @contextmanager
    def inject():
        service.stop()
        admin = _admin(bootstrap)
        for _ in range(30):  # The group is not empty until its member has left or timed out.
            with suppress(KafkaException):
                admin.delete_consumer_groups([group])[group].result(60)
                break
            time.sleep(1)
        else:
            raise AssertionError(f"the group {group} could not be deleted")
        service.start()
        yield

    return Fault(f"group {group} deleted while {service.name} is stopped", "kafka", (), inject, brief=True)


def started_twice(name, start):
    @contextmanager
    def inject():
        with closing(start()):
            yield

    return Fault(f"{name} started twice", name, ("duplicate", "stall"), inject)
