"""Forwards Celery's task events to Finality's HTTP intake, for the `celery` preset.

Celery publishes events only to its own broker. Run this beside the workers, in an environment that has the Celery
application, with FINALITY_URL and FINALITY_TOKEN set:

    python -m finality.client.celery_relay --app proj

Arguments, results and tracebacks are not forwarded. While Finality is unreachable, events wait in memory.
"""

from __future__ import annotations

import logging
import signal
import sys
from collections.abc import Mapping, Sequence
from functools import partial
from importlib import import_module
from typing import Any

from finality.client.relaying import MAX_TEXT, EventBuffer, poster, relay_parser
from finality.core.errors import UsageError

__all__ = ["Relay", "main"]

_LOG = logging.getLogger("finality.celery_relay")
_PRIVATE = ("args", "kwargs", "result", "traceback")
_WRAPPER = "ExceptionWithTraceback("  # all that Celery reports for a hard time limit or a lost worker process
_QUEUE_TTL_S = 3_600  # By default, RabbitMQ would discard an event after five seconds, such as during a slow request.


class Relay(EventBuffer):
    """Buffers Celery's task events and sends them in batches."""

    def take(self, event: Mapping[str, Any]) -> None:
        """Buffer a Celery task event without its private fields. If the buffer is full, the oldest event is dropped."""
        if str(event.get("type")).startswith("task-"):
            kept = {name: _clipped(value) for name, value in event.items() if name not in _PRIVATE}
            if str(kept.get("exception")).startswith(_WRAPPER):
                kept["exception"] = _clipped(_unwrapped(str(event.get("traceback"))))
            self.add(kept)


def _clipped(value: Any) -> Any:
    return value[:MAX_TEXT] if isinstance(value, str) else value


def _unwrapped(traceback: str) -> str:
    """The exception in the last line of a traceback, in the form that Celery gives to other exceptions."""
    name, _, text = traceback.strip().rpartition("\n")[2].partition(": ")
    return f"{name.rpartition('.')[2]}({text!r})"


def _application(name: str) -> Any:
    sys.path.insert(0, "")
    try:
        return import_module("celery.app.utils").find_app(name)
    except (ImportError, AttributeError) as error:
        raise UsageError(f"cannot load the Celery application {name}: {error}; run this where a worker runs") from None


def _receive(app: Any, relay: Relay) -> None:
    """Pass Celery's events to the relay until SIGTERM or SIGINT.

    The receiver reconnects to the broker automatically.
    """
    with app.connection_for_read() as connection:
        receiver = app.events.Receiver(connection, handlers={"*": relay.take}, queue_ttl=_QUEUE_TTL_S)
        # Timestamps are already UTC. The receiver would shift them if the worker has another time zone.
        receiver.event_from_message = partial(receiver.event_from_message, localize=False)
        receiver.on_iteration = relay.send_if_due
        receiver.on_consume_ready = lambda *_, **__: _LOG.info("receiving events from %s", connection.as_uri())
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: setattr(receiver, "should_stop", True))
        receiver.run()


def main(words: Sequence[str] | None = None) -> int:
    """Run the relay. The exit status is 1 if events were left unsent, and 2 for a wrong invocation."""
    parser = relay_parser("celery")
    parser.add_argument("-A", "--app", required=True, help="the Celery application, as for the command celery")
    chosen = parser.parse_args(words)
    try:
        relay = Relay(poster(chosen))
        app = _application(chosen.app)
    except UsageError as error:
        parser.exit(2, f"{error}\n")
    _receive(app, relay)
    return 0 if relay.send() else 1


if __name__ == "__main__":
    sys.exit(main())
