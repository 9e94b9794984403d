"""Kafka Streams beside us: applications of `peer/`, each in a JVM of its own that lives as long as the bench.

A service runs for days, so a round counts once the JVM has compiled what it runs, as our own loops are measured without
their start. CPU seconds are all that its process uses in that round, compiler and garbage collector included. Each
round is a new application with empty stores.

They are compiled on the spot, which needs a JDK on the path.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from confluent_kafka.admin import NewTopic

from bench.bench_site import PARTITIONS, Spent
from finality.core.errors import Failed
from finality.kafka.client.connection import KafkaSettings, open_admin
from support.servers.kafka_programs import jars_of, java_command

_SOURCES = Path(__file__).parent
_JVM = ("-Xmx1g", "-XX:+UseG1GC")


class Folded(NamedTuple):
    """One round. since_start: CPU seconds of the process since it began. compiling_s: the compiler's time."""

    spent: Spent
    since_start: float
    compiling_s: float


def compile_peers(folder: Path) -> Path | None:
    """The folder of their classes; None without a compiler, which is said."""
    compiler = shutil.which("javac")
    if compiler is None:
        print("Kafka Streams is not measured: there is no javac on the path", file=sys.stderr)
        return None
    classes = folder / "classes"
    path = os.pathsep.join(map(str, jars_of("streams")))
    words = [compiler, "--release", "25", "-proc:none", "-cp", path, "-d", str(classes)]
    subprocess.run([*words, *map(str, sorted(_SOURCES.glob("*.java")))], check=True)
    return classes


def new_topic(kafka: KafkaSettings, name: str) -> str:
    """A topic of its own."""
    admin = open_admin(kafka, "bench")  # held until it has answered
    for made in admin.create_topics([NewTopic(name, PARTITIONS, 1)]).values():
        made.result()
    return name


class StreamsPeer:
    """One application. name: its class. rounds: how many it was told to do."""

    def __init__(self, name: str, classes: Path, kafka: KafkaSettings) -> None:
        self.name = name
        self._kafka = kafka
        self.rounds = 0
        scratch = classes.with_name(name)
        scratch.mkdir()
        self._log = scratch / "output"
        words = (kafka.servers, name, str(scratch / "state"))
        command = java_command([*jars_of("streams"), classes], scratch, "Rounds", *words, jvm=_JVM)
        with self._log.open("wb") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
            )

    def begin(self, topic: str, events: int, *more: str) -> str:
        """Have it fold a topic with so many events; the topic that it writes to."""
        self.rounds += 1
        into = new_topic(self._kafka, f"{self.name}-{self.rounds}")
        if self.name == "WholePipeline":
            new_topic(self._kafka, f"{into}-deltas")
        assert self._process.stdin is not None
        self._process.stdin.write(" ".join([topic, into, str(events), *more]) + "\n")
        self._process.stdin.flush()
        return into

    def end(self) -> Folded:
        """Wait until it has. Raises `Failed` where it cannot; it gives up by itself after two minutes."""
        assert self._process.stdout is not None
        for line in self._process.stdout:
            if line.startswith("spent "):
                cpu, wall, since_start, compiling_s = [int(figure) / 1e9 for figure in line.split()[1:]]
                return Folded(Spent(cpu, wall), since_start, compiling_s)
        raise Failed(f"bench: {self.name} ended with {self._process.wait()}: {self._log.read_text()[-500:]}")

    def close(self) -> None:
        """End it."""
        self._process.kill()
        self._process.wait()
