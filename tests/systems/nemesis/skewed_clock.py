"""The `finality` command on a machine whose wall clock is off by the seconds in the file that `CLOCK_FILE` names.

It stands in for setting the system's clock, which would affect the servers too. The Kafka client dates a record in C
code, so the producers get the wrong time as an argument.
"""

import os
import sys
import threading
import time
from pathlib import Path

import confluent_kafka

offset_ns = 0
true_ns = time.time_ns


def follow(file: Path):
    global offset_ns
    while True:
        offset_ns = int(file.read_text() or 0) * 10**9
        time.sleep(0.5)


class Producer(confluent_kafka.Producer):
    def produce(self, topic, *arguments, **options):
        names = ("value", "key", "partition", "callback", "on_delivery", "timestamp", "headers")
        options |= {name: value for name, value in zip(names, arguments, strict=False) if value is not None}
        options["timestamp"] = options.get("timestamp") or time.time_ns() // 10**6
        super().produce(topic, **options)


if __name__ == "__main__":
    sys.path.pop(0)
    time.time_ns = lambda: true_ns() + offset_ns
    time.time = lambda: time.time_ns() / 1e9
    confluent_kafka.Producer = Producer
    threading.Thread(target=follow, args=(Path(os.environ["CLOCK_FILE"]),), daemon=True).start()

    from finality.cli.main import run

    run()
