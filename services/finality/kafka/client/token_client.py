"""Opens a client that logs in with a shared token, without the second that confluent-kafka would wait.

With `oauth_cb`, the constructor sets the client up completely, and then sleeps in steps of one second until the
callback has run (`wait_for_oauth_token_set`, up to at least version 2.16). It always sleeps once, because the callback
needs the interpreter's lock. That would stall every loop that replaces a client, and a start would take a minute more.
The constructor therefore runs on a thread of its own, and the caller continues once the client has its token.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping
from queue import SimpleQueue
from typing import Any, TypeVar

from finality.kafka.client.shared_token import SharedToken
from finality.kafka.client.switch_interval import SWITCH_INTERVAL

_Client = TypeVar("_Client")


def open_with_token(kind: type[_Client], config: Mapping[str, Any], logger: object) -> _Client:
    """Create a Kafka client that uses a shared OAuth token.

    Raises the constructor's error, or that of the token fetch.
    """
    token: SharedToken = config["oauth_cb"]
    token.require()
    SWITCH_INTERVAL.expect_token_threads()
    client = kind.__new__(kind)
    results: SimpleQueue[BaseException | None] = SimpleQueue()
    has_token = False

    def give_token(text: str) -> tuple[Any, ...]:
        nonlocal has_token
        if not has_token:  # The call below cannot fail, so the constructor will not destroy the client any more.
            has_token = True
            results.put(None)
        return token(text)

    def construct() -> None:
        try:
            kind.__init__(client, {**config, "oauth_cb": give_token}, logger=logger)  # type: ignore[call-arg]
        except BaseException as error:
            results.put(error)

    threading.Thread(target=construct, name="kafka-open", daemon=False).start()
    if (error := results.get()) is not None:
        raise error
    return client
