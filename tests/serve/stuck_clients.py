"""The `finality` command. When the file `stick` appears, the admin clients that exist then get no more answers."""

import sys
import threading
import time
from concurrent.futures import Future
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException

from finality.cli.main import run
from finality.kafka.client import shared_admin


def timed_out(topics, request_timeout=1.0, **options):
    error = KafkaException(KafkaError(KafkaError._TIMED_OUT, "Failed while waiting for controller"))
    futures = {name: Future() for name in topics.topic_names}
    for future in futures.values():
        threading.Timer(min(request_timeout, 1.0), future.set_exception, (error,)).start()
    return futures


def stick(signal: Path):
    while not signal.exists():
        time.sleep(0.05)
    for client in list(shared_admin._in_use.values()):
        client.describe_topics = timed_out
    signal.unlink()


if __name__ == "__main__":
    sys.path.pop(0)
    threading.Thread(target=stick, args=(Path("stick"),), daemon=True).start()
    run()
